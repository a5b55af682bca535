//go:build engines

package engines

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
)

var kubernetesPrograms = []string{
	"containerd", "coredns", "iptables", "kube-apiserver", "kube-controller-manager", "kube-proxy",
	"kube-scheduler", "kubectl", "kubelet", "openssl", "/usr/lib/cni/bridge",
}

// bootKubernetes starts a cluster in the current sandbox. Without store URLs it also starts an etcd.
func bootKubernetes(t *testing.T, store ...string) {
	t.Helper()
	t.Setenv("KUBECONFIG", os.Getenv("HOME")+"/kubeconfig")
	t.Cleanup(func() {
		if t.Failed() {
			state, _ := try(context.Background(), `set +e; tail -n 5 /var/log/*.log; kubectl get pods --all-namespaces -o wide
				kubectl get events | tail -n 30; tail -n 25 /var/log/pods/*/*/*.log | cut -c 40-400; true`)
			t.Log(state)
		}
	})
	sh(t, "testdata/kubernetes.sh $"+artifactsVariable+" "+strings.Join(store, ","))
}

// startKubernetes is like sandboxed, and starts a cluster. kubectl and helm default to the namespace
// coxswain, which enforces the restricted Pod Security Standard.
func startKubernetes(t *testing.T) bool {
	t.Helper()
	if !sandboxed(t, append(kubernetesPrograms, "etcd", "helm")...) {
		return false
	}
	bootKubernetes(t)
	sh(t, `kubectl create namespace coxswain
		kubectl label namespace coxswain pod-security.kubernetes.io/enforce=restricted
		kubectl config set-context --current --namespace coxswain`)
	sh(t, documented(t, "kubernetes.md", "secret generic coxswain-tls"))
	return true
}

// smallNode holds the values that fit the chart on one small node.
const smallNode = " --set antiAffinity=preferred --set resources.requests.cpu=50m --set resources.requests.memory=128Mi"

func upgrade(t *testing.T, flags string) {
	t.Helper()
	sh(t, "helm upgrade coxswain deploy/chart --reuse-values --timeout 10m "+flags)
}

// awaitVoters waits until the members are exactly the given voters.
func awaitVoters(t *testing.T, ids string) {
	t.Helper()
	await(t, `kubectl exec coxswain-2 -- coxswain members list | awk 'NR > 1 { print $1 ($3 ~ /leader|voter/ ? "" : "?") }' | xargs`, ids)
}

// holderPod runs testdata/holder.py with the host's Python.
const holderPod = `
apiVersion: v1
kind: Pod
metadata: {name: holder}
spec:
  restartPolicy: Never
  containers:
    - name: holder
      image: host
      imagePullPolicy: Never
      command: [/usr/bin/python3, /app/holder.py, "coxswain-client.coxswain.svc:2181", /app]
      volumeMounts: [{name: usr, mountPath: /usr, readOnly: true}, {name: app, mountPath: /app}]
  volumes: [{name: usr, hostPath: {path: /usr}}, {name: app, secret: {secretName: app}}]
`

// startHolder takes a lock with kazoo from another namespace. step runs a part of the test, and
// then requires that the same session still holds the lock and writes.
func startHolder(t *testing.T) (step func(name string, do func())) {
	t.Helper()
	write(t, "holder.yaml", holderPod)
	// An upgraded cluster is open and has no administrator. It admits any client certificate.
	sh(t, `if kubectl exec coxswain-1 -- cox --json whoami | grep -q '"login_required": *true'; then
			kubectl exec coxswain-1 -- cox user add app admin --no-password
		fi
		coxswain tls client certs app
		kubectl -n default create secret generic app --from-file testdata/holder.py --from-file certs/ca.pem \
			--from-file certs/client-app.pem --from-file certs/client-app.key
		kubectl -n default create -f holder.yaml`)
	const log = "kubectl -n default logs holder"
	await(t, log+" | grep wrote >/dev/null", "")
	var seen int
	return func(name string, do func()) {
		t.Helper()
		began := time.Now()
		do()
		writes := sh(t, log+" | grep -c wrote")
		await(t, "[ $("+log+" | grep -c wrote) -gt "+writes+" ] || "+log+" | grep -E 'LOST|lost|Traceback' >/dev/null", "")
		all := sh(t, log)
		recent := all[seen:]
		seen = len(all)
		if regexp.MustCompile("LOST|lost|Traceback").MatchString(recent) {
			t.Fatalf("%s: the holder lost its lock:\n%s", name, recent)
		}
		var pause float64
		for _, found := range regexp.MustCompile(`wrote after (\S+)`).FindAllStringSubmatch(recent, -1) {
			seconds, _ := strconv.ParseFloat(found[1], 64)
			pause = max(pause, seconds)
		}
		fmt.Printf("    %s: %v, lock kept, %d reconnects, longest interval between writes %.1fs\n",
			name, time.Since(began).Round(time.Second), strings.Count(recent, "SUSPENDED"), pause)
	}
}

// keepDown stops a pod and keeps it from being scheduled until the returned function is called.
func keepDown(t *testing.T, pod string) (resume func()) {
	t.Helper()
	sh(t, "kubectl cordon localhost; kubectl delete pod "+pod)
	return func() { sh(t, "kubectl uncordon localhost") }
}

const images = `kubectl get pods -l app.kubernetes.io/name=coxswain -o jsonpath='{.items[*].spec.containers[0].image}'`

// TestChart upgrades, grows, shrinks and repairs a release under a lock holder, and then restores a
// scheduled backup and recovers from one survivor.
func TestChart(t *testing.T) {
	if !startKubernetes(t) {
		return
	}
	sh(t, documented(t, "kubernetes.md", "secret generic coxswain-super-user"))
	sh(t, "helm install coxswain deploy/chart --wait --timeout 10m"+smallNode+
		" --set backup.enabled=true,backup.every=20s,networkPolicy.enabled=true,superUser.secretName=coxswain-super-user")
	await(t, "kubectl exec -i coxswain-1 -- cox --user root --password-file /dev/stdin whoami <password | grep -o root | head -n 1", "root")
	step := startHolder(t)

	step("helm upgrade", func() {
		upgrade(t, "--wait --set image.tag=next")
		if got := sh(t, images); got != "coxswain:next coxswain:next coxswain:next" {
			t.Fatalf("helm upgrade --wait returned while the pods run %s", got)
		}
	})
	step("grow to five", func() {
		upgrade(t, "--wait --set replicas=5")
		awaitVoters(t, "1 2 3 4 5")
	})
	step("shrink to three, led by pod 5", func() {
		sh(t, "kubectl exec coxswain-1 -- coxswain members transfer 5")
		upgrade(t, "--wait --set replicas=3")
		awaitVoters(t, "1 2 3")
	})
	step("roll back to five, on the old volumes", func() {
		sh(t, "helm rollback coxswain --wait --timeout 10m")
		awaitVoters(t, "1 2 3 14 15")
	})
	step("roll back to three with pod 1 down", func() {
		defer keepDown(t, "coxswain-1")()
		sh(t, "helm rollback coxswain")
		awaitVoters(t, "1 2 3")
		sh(t, "kubectl wait --for delete pod/coxswain-{4,5} --timeout 2m; kubectl exec coxswain-2 -- cox put /shrunk yes")
	})
	step("replace a lost volume", func() {
		sh(t, "kubectl rollout status deployment/coxswain-rollout --timeout 5m")
		sh(t, documented(t, "kubernetes.md", "delete pvc"))
		awaitVoters(t, "1 2 13")
	})
	step("revert a setting that keeps servers from starting", func() {
		upgrade(t, "--set settings.max-connections=many")
		await(t, `kubectl get pods -l app.kubernetes.io/name=coxswain -o jsonpath='{..lastState.terminated.exitCode}' | grep -ow 2`, "2")
		sh(t, "helm rollback coxswain --wait --timeout 10m")
	})

	sh(t, "kubectl exec coxswain-1 -- cox put /app saved")
	const newest = `"$(ls /var/lib/cluster/shared/*.backup | tail -n 1)"`
	await(t, "coxswain backup extract "+newest+" /app | grep -c saved", "1")
	backup := sh(t, "basename "+newest)
	sh(t, "kubectl exec coxswain-1 -- cox put /app damaged")
	sh(t, strings.Replace(documented(t, "kubernetes.md", "restore.file=latest"), "latest", backup, 1))
	awaitVoters(t, "1 2 3")
	await(t, "kubectl exec coxswain-3 -- cox get /app", "saved")
	fmt.Printf("    restored %s\n", backup)

	recovery := strings.Replace(documented(t, "kubernetes.md", "restore.file=latest"), "restore.file=latest", "restore.survivor=2", 1)
	sh(t, strings.Replace(recovery, "kubectl delete pod", "kubectl delete pvc data-coxswain-{1,3}; kubectl delete pod", 1))
	awaitVoters(t, "2 11 13")
	await(t, "kubectl exec coxswain-1 -- cox get /app", "saved")

	sh(t, "helm uninstall coxswain; kubectl wait --for delete pod/coxswain-{1,2,3} --timeout 2m")
}

// TestChartUpgradeSteps upgrades the previous release's open cluster, which has a user, under a lock
// holder. It then raises the level, and secures the cluster.
func TestChartUpgradeSteps(t *testing.T) {
	if !startKubernetes(t) {
		return
	}
	sh(t, documented(t, "kubernetes.md", "secret generic coxswain-super-user"))
	sh(t, "helm install coxswain $"+artifactsVariable+"/released/deploy/chart --wait --timeout 10m"+smallNode+
		" --set image.repository=released,settings.allow-anonymous=true,superUser.secretName=coxswain-super-user")
	const root = "kubectl exec -i coxswain-1 -- cox --user root --password-file /dev/stdin <password "
	await(t, root+"role set jobs all /locks all /progress >/dev/null", "")
	sh(t, root+"user add app jobs --no-password; "+root+"user add operator admin --no-password")
	step := startHolder(t)

	step("upgrade", func() {
		upgrade(t, "--wait --set image.repository=coxswain")
		await(t, images+" | grep -o coxswain | wc -l", "3")
	})
	step("raise the level", func() { sh(t, fmt.Sprint("kubectl exec coxswain-1 -- coxswain members level ", state.LevelNewest)) })
	step("require logins and remove the setting", func() {
		sh(t, root+"access required")
		upgrade(t, "--wait --set settings.allow-anonymous=false")
	})
}

// TestManifest applies the generated manifest over a cluster of the previous release, and uses it
// with kubectl alone.
func TestManifest(t *testing.T) {
	if !startKubernetes(t) {
		return
	}
	const (
		fit     = `sed 's/cpu: 500m/cpu: 50m/; s|topologyKey: kubernetes.io/hostname|topologyKey: unused|'`
		settled = "kubectl rollout status deployment/coxswain-rollout --timeout 10m"
	)
	sh(t, fit+" $"+artifactsVariable+"/released/deploy/kubernetes.yaml | sed 's/image: coxswain/image: released/' | kubectl apply -f -")
	await(t, "kubectl exec coxswain-1 -- cox put /app saved >/dev/null", "")
	sh(t, fit+" deploy/kubernetes.yaml | kubectl apply -f -; "+settled)
	if got := sh(t, images); got != "coxswain coxswain coxswain" {
		t.Fatalf("after the rollout the pods run %s", got)
	}

	step := startHolder(t)
	step("kubectl scale to five", func() {
		sh(t, "kubectl scale statefulset coxswain --replicas 5")
		awaitVoters(t, "1 2 3 4 5")
	})
	step("apply the manifest again, then drain a node", func() {
		sh(t, fit+" deploy/kubernetes.yaml | kubectl apply -f -")
		sh(t, "kubectl wait --for delete pod/coxswain-{4,5} --timeout 2m; kubectl drain localhost --pod-selector statefulset.kubernetes.io/pod-name=coxswain-3")
		sh(t, "kubectl exec coxswain-1 -- cox put /drained yes")
	})
	step("refuse to roll or shrink to one while pod 1 is down", func() {
		sh(t, "kubectl uncordon localhost; kubectl wait --for condition=Ready pod/coxswain-3 --timeout 2m; "+settled)
		resume := keepDown(t, "coxswain-1")
		sh(t, "kubectl rollout restart statefulset/coxswain")
		await(t, "kubectl logs deployment/coxswain-rollout --tail 1 | grep -o 'pod 1 is not ready'", "pod 1 is not ready")
		sh(t, "kubectl scale statefulset coxswain --replicas 1")
		await(t, "kubectl logs coxswain-3 | grep -c 'has shrunk'", "1")
		sh(t, "kubectl exec coxswain-2 -- cox put /terminating yes; kubectl scale statefulset coxswain --replicas 3")
		await(t, "kubectl logs coxswain-2 | grep -c 'has grown again'", "1")
		resume()
		sh(t, settled)
		awaitVoters(t, "1 2 3")
	})

	sh(t, "kubectl exec coxswain-1 -- coxswain backup - >app.backup; kubectl exec coxswain-1 -- cox put /app damaged")
	write(t, "restore.yaml", documented(t, "kubernetes.md", "kind: Pod"))
	sh(t, documented(t, "kubernetes.md", "kubectl attach"))
	await(t, "kubectl exec coxswain-2 -- cox get /app", "saved")
}
