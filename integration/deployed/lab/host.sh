#!/usr/bin/env bash
# host.sh N LAB_IP is process 1 of the Kubernetes node host-N: containerd, the kubelet and kube-proxy. It runs in a
# sandbox and in the lab's directory, and writes its logs to host-N there.
set -euo pipefail
(($$ == 1)) || { echo 'host.sh changes mounts: run it in sandbox.sh' >&2 && exit 1; }
n=$1 lab=$2
hostname "host-$n"
mkdir -p "host-$n"
mount --bind "host-$n" /var/log
mount -t tmpfs tmpfs /var/lib
mount -t tmpfs tmpfs /run
mount --bind /dev/null /dev/kmsg # the kubelet would read the machine's kernel log

# The kubelet requires these kernel settings, and they apply to the whole machine. Show it files instead.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
	kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
	file=$(mktemp -p /run)
	echo "${setting#*=}" >"$file"
	mount --bind "$file" "/proc/sys/${setting%=*}"
done
mount --make-rshared / # within this host only: its mounts are private copies

mkdir /run/cni
cat >/run/cni/lab.conflist <<END
{"cniVersion": "1.0.0", "name": "lab", "plugins": [{"type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.79.$n.0/24"}}]}
END
for registry in _default docker.io ghcr.io; do # older releases of containerd ignore _default
	mkdir -p /run/registries/$registry
	printf 'server = "http://%s:5000"\n[host."http://%s:5000"]\n' "$lab" "$lab" >/run/registries/$registry/hosts.toml
done
cat >/run/containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause:lab"
disable_apparmor = true       # a profile would be loaded for the whole machine
restrict_oom_score_adj = true # pods get no precedence over the machine's other processes
registry.config_path = "/run/registries"
cni = {bin_dir = "$(dirname "$(command -v host-local)")", conf_dir = "/run/cni"}
END
cat >/run/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: $PWD/kube-ca.pem}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
tlsCertFile: $PWD/kube.pem
tlsPrivateKeyFile: $PWD/kube.key
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [$lab]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /var/lib/kubelet/volume-plugins
protectKernelDefaults: true
oomScoreAdj: 0
failSwapOn: false
failCgroupV1: false
localStorageCapacityIsolation: false
evictionHard: {memory.available: 100Mi}
END

containerd --config /run/containerd.toml &>/var/log/containerd.log &
until [[ -S /run/containerd/containerd.sock ]]; do sleep 0.1; done
kubelet --config /run/kubelet.yaml --kubeconfig .kube/config --node-labels "topology.kubernetes.io/zone=zone-$n" \
	--housekeeping-interval 1m &>/var/log/kubelet.log &
kube-proxy --kubeconfig .kube/config --cluster-cidr 10.79.0.0/16 --oom-score-adj 0 --conntrack-max-per-core 0 \
	--iptables-min-sync-period 0 &>/var/log/kube-proxy.log &
wait -n
