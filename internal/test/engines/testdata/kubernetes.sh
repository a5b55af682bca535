#!/usr/bin/env bash
# kubernetes.sh IMAGES [STORE] starts a single-node Kubernetes with RBAC, CoreDNS and kube-proxy, and
# writes $KUBECONFIG. It runs inside sandbox.sh, whose exit stops everything. Logs go to /var/log.
#
# STORE lists the URLs of a running store, and turns on leader election. The default is a new etcd.
#
# Cgroups are read-only, so resource limits are not enforced. Neither are NetworkPolicies.
set -euo pipefail
images=$1 store=${2-} elect=true node=10.244.0.1
mkdir -p /var/lib/cluster /etc/cni/net.d
cd /var/lib/cluster

start() { "$@" </dev/null &>"/var/log/$1.log" & }
retry() { timeout 180 bash -c 'until "$@" &>/dev/null; do sleep 1; done' retry "$@" || "$@"; }

findmnt --list --noheadings --types cgroup,cgroup2 --output TARGET | xargs -n1 mount -o remount,bind,ro
# The kubelet writes these host-wide settings unless they appear to have its values.
while read -r setting value; do
	echo "$value" >"${setting##*/}"
	mount --bind "${setting##*/}" "/proc/sys/$setting"
done <<END
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END
mount --make-rshared /
ip link add cni0 type bridge
ip address add $node/24 dev cni0
ip link set cni0 up
ip route add 10.96.0.0/24 dev cni0

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=kubernetes \
	-addext "subjectAltName=IP:$node,IP:10.96.0.1" -keyout api.key -out api.pem 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >tokens.csv
kubectl config set-cluster test --server https://$node:6443 --certificate-authority api.pem --embed-certs
kubectl config set-credentials admin --token "$token"
kubectl config set-context test --cluster test --user admin
kubectl config use-context test

if [ -z "$store" ]; then
	start etcd --data-dir /run/etcd
	store=http://127.0.0.1:2379 elect=false
fi
start kube-apiserver --etcd-servers "$store" --bind-address $node --advertise-address $node \
	--tls-cert-file api.pem --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
	--service-account-issuer https://localhost --service-account-key-file api.pem --service-account-signing-key-file api.key \
	--service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP

cat >/etc/cni/net.d/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true,
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}
END
# In rootless mode runc tolerates read-only cgroups.
printf '#!/bin/sh\nexec %s --rootless=true "$@"\n' "$(command -v runc)" >runc
chmod +x runc
cat >containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "docker.io/library/host:latest"
  disable_apparmor = true
  disable_cgroup = true
  restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
  options.BinaryName = "$PWD/runc"
END
start containerd --config containerd.toml
for image in "$images"/*.tar; do retry ctr --namespace k8s.io images import "$image"; done
ctr --namespace k8s.io images tag docker.io/library/coxswain:{latest,next}

retry kubectl get --raw /readyz
start kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=$elect --secure-port 0 --root-ca-file api.pem
start kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=$elect --secure-port 0
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$node]
clusterDomain: cluster.local
resolvConf: ""
cgroupsPerQOS: false
enforceNodeAllocatable: []
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
END
start kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip $node
# The conntrack limits are host-wide; 0 leaves them alone.
start kube-proxy --kubeconfig "$KUBECONFIG" --masquerade-all --oom-score-adj 0 --conntrack-max-per-core 0 \
	--conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
cat >Corefile <<END
cluster.local {
	bind $node
	kubernetes {
		kubeconfig $KUBECONFIG test
	}
}
END
start coredns

# volume NAME MODE prints a PersistentVolume.
volume() {
	mkdir "$1"
	cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1}
spec:
  capacity: {storage: 100Gi}
  accessModes: [$2]
  local: {path: $PWD/$1}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}
END
}
{
	for n in {1..9}; do volume "data-$n" ReadWriteOnce; done
	volume shared ReadWriteMany
} | kubectl create -f -
retry kubectl wait --for condition=Ready node/localhost
retry kubectl get serviceaccount default
