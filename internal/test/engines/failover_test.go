//go:build engines

package engines

import (
	"fmt"
	"strings"
	"testing"
)

// follow runs a procedure like sh, and prints it with its output.
func follow(t *testing.T, script string) string {
	t.Helper()
	fmt.Printf("$ %s\n", strings.TrimSpace(script))
	out := sh(t, script)
	fmt.Println(out)
	return out
}

// TestLostVolumes deletes all data volumes of a secured cluster, whose servers must then wait. It
// starts an empty cluster anyway, lets it write backups, and follows the manual.
func TestLostVolumes(t *testing.T) {
	if !startKubernetes(t) {
		return
	}
	const (
		root    = "kubectl exec -i coxswain-1 <password -- cox --user root --password-file /dev/stdin "
		backups = "/var/lib/cluster/shared"
	)
	sh(t, documented(t, "kubernetes.md", "secret generic coxswain-super-user"))
	sh(t, "helm install coxswain deploy/chart --wait --timeout 10m"+smallNode+
		" --set backup.enabled=true,backup.every=10s,backup.keep=1,superUser.secretName=coxswain-super-user")
	follow(t, root+"create /precious saved")
	await(t, `coxswain backup extract "$(ls `+backups+`/*.backup | tail -n 1)" /precious | grep -c saved`, "1")

	follow(t, "kubectl delete pvc/data-coxswain-{1,2,3} pod/coxswain-{1,2,3}")
	await(t, "kubectl logs coxswain-1 | grep -c 'formed earlier'", "1")
	follow(t, "kubectl patch configmap coxswain-formed --patch 'data: null'")
	await(t, "coxswain backup inspect "+backups+" | wc -l", "2")
	await(t, "{ "+root+"get /precious 2>&1 || true; } | grep -c /precious", "1")

	var file string
	for line := range strings.Lines(follow(t, documented(t, "kubernetes.md", "backup inspect"))) {
		if fields := strings.Fields(line); strings.Contains(line, ".backup") && fields[len(fields)-1] != "0" {
			file = fields[0]
		}
	}
	await(t, "kubectl logs coxswain-1 | grep -c 'waiting to join'", "1")

	restore := documented(t, "kubernetes.md", "restore.file=latest")
	const pods = " -l app.kubernetes.io/name=coxswain-restore"
	attempt, _, _ := strings.Cut(restore, "kubectl wait")
	follow(t, attempt+"kubectl wait --for jsonpath={.status.phase}=Failed --timeout 2m pod"+pods)
	if log := follow(t, "kubectl logs"+pods+"; kubectl delete pod"+pods); file == "" || strings.Count(log, file) != 3 {
		t.Fatalf("the pods that refused to choose do not offer %q", file)
	}

	follow(t, strings.Replace(restore, "latest", file, 1))
	awaitVoters(t, "1 2 3")
	if got := follow(t, root+"get /precious"); got != "saved" {
		t.Errorf("/precious contains %q", got)
	}
	await(t, root+"user list | grep -c operator", "1")
	await(t, "kubectl exec coxswain-1 -- cox status >/dev/null", "")
	follow(t, "kubectl exec coxswain-1 -- cox status")
}

// TestChartStandby upgrades a release of the previous chart to a standby. Its source is a subchart,
// installed as GitOps tools do.
func TestChartStandby(t *testing.T) {
	if !startKubernetes(t) {
		return
	}
	sh(t, `helm create shop; mkdir -p shop/charts; cp -rL deploy/chart shop/charts/coxswain
		coxswain tls init source --stateful-set default/shop-coxswain
		coxswain tls client source operator; coxswain tls client source mirror
		kubectl -n default create secret generic shop-coxswain-tls --from-file source
		helm -n default template shop shop --skip-tests --set replicaCount=0,coxswain.replicas=1,coxswain.settings.allow-anonymous=true,coxswain.fullnameOverride=shop-coxswain`+
		strings.ReplaceAll(smallNode, "--set ", "--set coxswain.")+" | kubectl -n default apply -f -")
	sh(t, "helm install coxswain $"+artifactsVariable+"/released/deploy/chart --wait --timeout 10m --set replicas=1,image.repository=released"+smallNode)
	await(t, "kubectl -n default exec shop-coxswain-1 -- cox put /app mirrored >/dev/null", "")
	const cox = "kubectl exec coxswain-1 -- cox "
	sh(t, cox+"put /local kept")
	upgrade(t, "--wait --set image.repository=coxswain")

	follow(t, strings.Replace(documented(t, "kubernetes.md", "mirrors.app.path"), "source.example.org", "shop-coxswain-client.default.svc", 1))
	await(t, cox+"get /local", "kept")
	await(t, cox+"get /app", "mirrored")

	sh(t, "kubectl -n default scale statefulset shop-coxswain --replicas 0")
	await(t, "{ "+cox+"--json status || true; } | grep -c mirror-stalled", "1")
	upgrade(t, "--wait --set replicas=3,image.tag=next")
	awaitVoters(t, "1 2 3")
	await(t, images, "coxswain:next coxswain:next coxswain:next")
	follow(t, "! "+cox+"status")

	promote := strings.Replace(documented(t, "kubernetes.md", "mirror promote"), "source.example.org", "shop-coxswain-client.default.svc", 1)
	follow(t, "! "+promote) // the status is 1, because the source does not respond
	sh(t, cox+"set /app promoted")
	await(t, cox+"status >/dev/null", "")

	sh(t, "kubectl -n default scale statefulset shop-coxswain --replicas 1")
	await(t, "kubectl -n default exec shop-coxswain-1 -- cox mirror status | grep -c superseded", "1")
}
