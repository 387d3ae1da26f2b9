# Sourced by kubelet.sh: a Kubernetes node with containerd, controllers, a service proxy and DNS. The caller must be in
# new mount, network, PID and cgroup namespaces, so that the node ends with the caller.

# eventually COMMAND…: repeats the command until it succeeds. The runner's timeout ends a test that hangs.
eventually() {
  until "$@" > /dev/null 2>&1; do sleep 2; done
}

# Keeps the node from changing the machine's folders and kernel settings.
isolate_node() {
  for folder in /run /var/lib /var/log; do mount -t tmpfs tmpfs "$folder" || return; done

  # The kubelet insists on writing these settings, so it gets copies.
  for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys \
    kernel/keys/root_maxbytes; do
    cat "/proc/sys/$setting" > "/run/${setting##*/}"
    mount --bind "/run/${setting##*/}" "/proc/sys/$setting" || return
  done

  # Version 1 hierarchies are mounted again, so that the pods' cgroups lie below the test's cgroup.
  grep '^cgroup ' /proc/mounts > "$WORK/cgroups"
  while read -r _ folder type options _; do
    umount "$folder" && mount -t "$type" -o "$options" cgroup "$folder" || return
  done < "$WORK/cgroups"
  mount --make-rshared /
}

start_containerd() {
  mkdir "$WORK/cni"
  cat > "$WORK/cni/pods.conf" << END
{ "cniVersion": "0.4.0", "name": "pods", "type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "subnet": "10.244.0.0/24" } }
END
  cat > "$WORK/containerd.toml" << END
version = 2
root = "$WORK/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$WORK/cni" }
END
  containerd --config "$WORK/containerd.toml" > "$WORK/containerd.log" 2>&1 &
  eventually ctr version
}

# import_images FILE: imports sherd's image. A copy that only sleeps replaces the pause image, which needs a registry.
import_images() {
  ctr --namespace k8s.io images import "$1" || return

  mkdir "$WORK/pause"
  tar -C "$WORK/pause" -xf "$1" ./blobs ./manifest.json
  (cd "$WORK/pause" && bun -e '
    const [manifest] = await Bun.file("manifest.json").json();
    const image = await Bun.file(manifest.Config).json();
    image.config = { Entrypoint: ["/usr/bin/sleep", "1000000"] };
    await Bun.write("pause.json", JSON.stringify(image));
    await Bun.write("manifest.json", JSON.stringify([{ ...manifest, Config: "pause.json", RepoTags: ["localhost/pause:1"] }]));')
  tar -C "$WORK/pause" -c . | ctr --namespace k8s.io images import -
}

start_kubelet() {
  cat > "$WORK/kubelet.yaml" << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
failCgroupV1: false
evictionHard: { nodefs.available: 0% }
imageGCHighThresholdPercent: 100
clusterDNS: [192.0.2.1]
clusterDomain: cluster.local
resolvConf: ""
END
  kubelet --kubeconfig "$KUBECONFIG" --config "$WORK/kubelet.yaml" --hostname-override node --node-ip 192.0.2.1 \
    > "$WORK/kubelet.log" 2>&1 &
  kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 > "$WORK/scheduler.log" 2>&1 &
  kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 > "$WORK/controllers.log" 2>&1 &

  ip route add 10.96.0.0/16 dev lo src 192.0.2.1
  kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override node --conntrack-max-per-core 0 --masquerade-all \
    > "$WORK/proxy.log" 2>&1 &
  eventually kubectl wait node/node --for condition=Ready
}

# Resolves the names of the pods and services in the namespace `default`, in place of CoreDNS.
start_dns() {
  mkdir /run/hosts
  dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --addn-hosts=/run/hosts \
    > "$WORK/dns.log" 2>&1 &
  dns=$!
  publish_names pods '{.spec.hostname}.{.spec.subdomain} {.status.podIP}' > "$WORK/pod-names.log" 2>&1 &
  publish_names services '{.metadata.name} {.spec.clusterIP}' > "$WORK/service-names.log" 2>&1 &
}

# publish_names KIND JSONPATH: the path prints a name and its address.
publish_names() {
  kubectl get "$1" --watch -o "jsonpath=$2{'\n'}" | while read -r host address; do
    [ "$host" != . ] || continue
    echo "${address:+$address $host.default.svc.cluster.local}" > "/run/hosts/$host"
    kill -HUP "$dns"
  done
}

# create_volumes COUNT: empty volumes for claims, in place of a provisioner.
create_volumes() {
  for number in $(seq "$1"); do
    install -d -o 1000 -g 1000 "$WORK/volume-$number"
    cat << END
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: volume-$number }
spec: { capacity: { storage: 100Gi }, accessModes: [ReadWriteOnce], hostPath: { path: "$WORK/volume-$number" } }
END
  done | kubectl create --validate=false -f -
}
