#!/bin/sh
# The procedures of docs/deploy/kubernetes.md on running pods, with TLS from a private CA. Needs root, and the programs of
# `.ci/install nightly`. IMAGE names an archive of `make image` to test instead of a new build.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
. test/compat/api-server.sh
. test/compat/kubernetes-node.sh
export GZIP_LEVEL=1 PATH="$PATH:/usr/sbin:/sbin"
. packaging/common.sh
for program in helm kubectl kubelet kube-apiserver etcd containerd dnsmasq iptables openssl curl; do needs "$program"; done
needs /usr/lib/cni/bridge containernetworking-plugins

if [ "${1:-}" != inside ]; then
  [ -n "${IMAGE:-}" ] || built image
  export IMAGE="${IMAGE:-dist/sherd-$version-image-$(dpkg --print-architecture).tar}"
  # With cgroups version 2, a cgroup that has processes cannot have pods below it.
  [ -e /sys/fs/cgroup/cgroup.controllers ] || set -- --cgroup
  exec unshare --mount --net --pid --kill-child --mount-proc "$@" sh test/compat/kubelet.sh inside
fi

unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
export HOME="$WORK" KUBECONFIG="$WORK/kubeconfig"

start_cluster() {
  isolate_node && start_api_server && start_containerd && import_images "$IMAGE" && start_kubelet && start_dns &&
    create_volumes 5
}

new_certificate() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 "$@"; }

# issue_secret NAME: a secret with a new certificate from the test's CA.
issue_secret() (
  cd "$WORK" || exit
  [ -e ca.crt ] || new_certificate -subj /CN=authority -keyout ca.key -out ca.crt
  new_certificate -subj /CN=store -CA ca.crt -CAkey ca.key -keyout private.key -out public.crt \
    -addext basicConstraints=CA:FALSE -addext 'subjectAltName=DNS:store-minio,DNS:*.store-minio-svc.default.svc'
  kubectl create secret generic "$1" --from-file=public.crt --from-file=private.key --from-file=ca.crt
)

upgrade() { helm upgrade store packaging/chart --reuse-values "$@"; }
rolled_out() { kubectl rollout status statefulset/store-minio; }

# s3 PATH CURL_ARGUMENT…: one request through the service, on a new connection and without retries.
s3() {
  path=$1
  shift
  curl --silent --show-error --fail --cacert "$WORK/ca.crt" --resolve store-minio:9000:10.96.0.90 \
    --aws-sigv4 aws:amz:us-east-1:s3 --user admin:change-me-now --header x-amz-content-sha256:UNSIGNED-PAYLOAD \
    "$@" "https://store-minio:9000/$path"
}

install_with_bad_tag() {
  issue_secret store-tls &&
    helm install store packaging/chart --set replicas=4,persistence.size=100Gi,tls.enabled=true,tls.certSecret=store-tls \
      --set rootUser=admin,rootPassword=change-me-now,service.clusterIP=10.96.0.90,image.tag=wrong &&
    eventually kubectl get pod store-minio-3
}

recover() {
  upgrade --set "image.tag=$version" && kubectl delete pod -l app=minio,release=store && rolled_out
}

store_object() {
  noise "$WORK/object" 2000000
  eventually s3 "" && s3 first -X PUT && s3 first/object --upload-file "$WORK/object"
}

# The new pods have another certificate than the old pods, so the update ends only if all pods trust ca.crt.
update_under_load() {
  issue_secret renewed-tls || return
  until [ -e "$WORK/updated" ]; do
    s3 first/load --upload-file "$WORK/ca.crt" && echo stored
    sleep 0.2
  done > "$WORK/load.log" 2>&1 &
  load=$!

  upgrade --set tls.certSecret=renewed-tls > /dev/null && rolled_out > /dev/null
  status=$?
  touch "$WORK/updated"
  wait "$load"
  [ "$status" = 0 ] && grep -c stored "$WORK/load.log" && ! grep -v stored "$WORK/load.log"
}

replace_volume() {
  kubectl exec store-minio-2 -- touch /export/.old-volume &&
    kubectl delete pvc export-store-minio-2 --wait=false &&
    kubectl delete pod store-minio-2 &&
    eventually kubectl wait pod/store-minio-2 --for condition=Ready &&
    kubectl exec store-minio-2 -- sh -c '[ ! -e /export/.old-volume ] && ls /export/first/object/*/part.1'
}

has_object() { s3 first/object --output "$WORK/read" && same "$WORK/object" "$WORK/read"; }

check "a Kubernetes node starts, and imports the image" start_cluster
[ "$failed" = 0 ] || { finish; exit; }

check "a cluster is installed with a bad value" install_with_bad_tag
check "the guide's steps recover the cluster, with the chart's default image name" recover
check "the cluster stores an object" store_object
check "sherd status works in a pod" says '"state"' kubectl exec store-minio-0 -- sh -c 'sherd status --json || true'
check "a rolling update to another certificate fails no request" update_under_load
check "sherd upgrade finish works in a pod" kubectl exec statefulset/store-minio -- sherd upgrade finish
check "a lost volume is replaced and rebuilt" replace_volume
check "the object is intact" has_object
finish
