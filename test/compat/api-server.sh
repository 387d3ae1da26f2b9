# Sourced by the tests of the Helm chart, which run in their own network namespace.

# Starts etcd and a Kubernetes API server, writes the file KUBECONFIG, and sets `servers` to their process ids.
start_api_server() {
  ip link set lo up
  ip address add 192.0.2.1/32 dev lo # it refuses to advertise loopback
  openssl ecparam -genkey -name prime256v1 -noout -out "$WORK/key"
  echo 'token,admin,1,system:masters' > "$WORK/tokens"

  etcd --data-dir "$WORK/etcd" --unsafe-no-fsync > "$WORK/etcd.log" 2>&1 &
  servers=$!
  kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir="$WORK/certs" --advertise-address=192.0.2.1 \
    --token-auth-file="$WORK/tokens" --service-account-key-file="$WORK/key" --service-account-signing-key-file="$WORK/key" \
    --service-account-issuer=local --service-cluster-ip-range=10.96.0.0/16 --disable-admission-plugins=ServiceAccount \
    --kubelet-preferred-address-types=InternalIP > "$WORK/api.log" 2>&1 &
  api=$!
  servers="$servers $api"

  cat > "$KUBECONFIG" << END
current-context: test
contexts: [{ name: test, context: { cluster: test, user: admin } }]
clusters: [{ name: test, cluster: { server: "https://127.0.0.1:6443", insecure-skip-tls-verify: true } }]
users: [{ name: admin, user: { token: token } }]
END
  for _ in $(seq 300); do
    kubectl get --raw /readyz > /dev/null 2>&1 && return
    kill -0 "$api" || break
    sleep 1
  done
  tail "$WORK/etcd.log" "$WORK/api.log"
  return 1
}
