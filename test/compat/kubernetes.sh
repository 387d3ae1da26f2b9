#!/bin/sh
# The Helm chart against a real API server, in a network namespace of its own. No controller and no kubelet run, so the
# test makes pods from the templates, and only their admission is tried. conda-forge has the programs: see .ci/install.
# MINIO_CHART=helm/minio of a checkout of MinIO takes the place of the stand-in for that chart.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/compat/suite.sh
. test/compat/api-server.sh
for program in helm kubectl kube-apiserver etcd openssl ip python3; do needs "$program"; done
if [ "${1:-}" != inside ]; then
  unshare --map-root-user --net true || skip "no network namespace can be made"
  exec unshare --map-root-user --net sh test/compat/kubernetes.sh inside
fi

unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
export HOME="$WORK" KUBECONFIG="$WORK/kubeconfig"
chart=packaging/chart
servers=
# shellcheck disable=SC2086
trap 'kill -KILL $servers; wait' EXIT
trap 'exit 130' INT TERM

# admitted NAMESPACE COUNT: makes a pod of each workload and job, as their controllers would. COUNT must be created.
admitted() {
  kubectl get -n "$1" statefulsets,deployments,jobs -o json | python3 -c '
import json, sys
for one in json.load(sys.stdin)["items"]:
    pod = one["spec"]["template"]
    pod["metadata"]["generateName"] = "pod-"
    for claim in one["spec"].get("volumeClaimTemplates", []):
        name = claim["metadata"]["name"]
        pod["spec"]["volumes"].append({"name": name, "persistentVolumeClaim": {"claimName": name}})
    print(json.dumps({"apiVersion": "v1", "kind": "Pod", **pod}))' | kubectl create -n "$1" -f - > "$WORK/created" &&
    [ "$(grep -c created "$WORK/created")" = "$2" ]
}

# set_has NAMESPACE JSONPATH TEXT
set_has() {
  says "$3" kubectl get -n "$1" statefulset/store-minio -o "jsonpath=$2"
}

# secrets_of NAMESPACE NAME…
secrets_of() {
  kubectl get secret -o 'jsonpath={..rootPassword}{..clusterSecret}' -n "$@"
}

# fails_with TEXT COMMAND…: unlike `refused`, it also takes functions.
fails_with() {
  expected=$1
  shift
  if out=$("$@" 2>&1); then echo "succeeded: $out"; return 1; fi
  says "$expected" echo "$out"
}

check "the API server starts" start_api_server
[ "$failed" = 0 ] || { finish; exit; }
image='{.spec.replicas} {.spec.template.spec.containers[0].image}'

# --- A namespace that enforces the Pod Security Standard `restricted`. One pod that becomes four has every kind of pod.
kubectl create namespace strict > /dev/null
kubectl label namespace strict pod-security.kubernetes.io/enforce=restricted > /dev/null
install_strict() {
  helm install store $chart -n strict --no-hooks --set 'replicas=4,drivesPerNode=2,resizeFrom.mode=standalone,image.tag=a' \
    --set 'tls.enabled=true,networkPolicy.enabled=true,ingress.enabled=true,buckets[0].name=first' &&
    helm get hooks store -n strict | kubectl create -n strict -f -
}
check "the chart is installed" install_strict
check "restricted admits the pods of a cluster, a single pod and the job's" admitted strict 3

before=$(secrets_of strict store-minio store-minio-cluster)
upgrade() { helm upgrade store $chart -n strict --no-hooks --reuse-values "$@"; }
check "an upgrade names its last step" says "sherd upgrade finish" upgrade --set image.tag=b,securityContext.runAsUser=0
check "it changes the image" set_has strict "$image" "4 sherd:b"
check "it keeps the generated secrets" [ "${before:-none}" = "$(secrets_of strict store-minio store-minio-cluster)" ]
check "restricted is enforced: it refuses root" fails_with "violates PodSecurity" admitted strict 3
check "the upgrade is rolled back" helm rollback store 1 -n strict --no-hooks
check "which restores the image" set_has strict "$image" "4 sherd:a"

# --- The takeover of four pods of MinIO.
minio_chart=${MINIO_CHART:-test/compat/minio-stand-in}
cat > "$WORK/old-values.yaml" << END
replicas: 4
image: { repository: registry.example/storage, tag: old }
mcImage: { tag: old }
buckets: [{ name: first }]
END
take_over() {
  helm upgrade store $chart -n old --no-hooks -f "$WORK/old-values.yaml" --set image.repository=sherd,image.tag=a "$@"
}
# pods_are COUNT: what the controller would report.
pods_are() {
  kubectl patch -n old statefulset/store-minio --subresource status --type merge -p "{\"status\": {\"replicas\": $1}}" > /dev/null
}
force=$(helm upgrade --help | grep -om 1 -e --force-conflicts)
user='{.spec.template.spec.securityContext.runAsUser}:{.spec.template.spec.securityContext.fsGroup}'
steps="kubectl scale -n old statefulset/store-minio --replicas 0"

check "MinIO's chart is installed" helm install store "$minio_chart" -n old --create-namespace --no-hooks -f "$WORK/old-values.yaml"
before=$(secrets_of old store-minio)
check "a takeover of running pods fails with the steps" fails_with "$steps" take_over
pods_are 4
$steps > /dev/null
check "and so does one of pods that are still stopping" fails_with "$steps" take_over
pods_are 0
check "without pods it succeeds" take_over ${force:+"$force"}
check "four pods of sherd are wanted" set_has old "$image" "4 sherd:a"
check "as MinIO's user and group" set_has old "$user" 1000:1000
check "with MinIO's password" [ "${before:-none}" = "$(secrets_of old store-minio)" ]

$steps > /dev/null
check "the takeover is rolled back" helm rollback store 1 -n old --no-hooks ${force:+"$force"}
check "four pods of MinIO are wanted" set_has old "$image" "4 registry.example/storage:old"
kubectl set image -n old statefulset/store-minio minio=registry.example/sherd:a > /dev/null
check "pods of MinIO's chart that run sherd's image need not stop" take_over ${force:+"$force"}
finish
