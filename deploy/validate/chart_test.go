package validate

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

const (
	everything = "backup.enabled=true,networkPolicy.enabled=true,superUser.secretName=root,tls.certManager.enabled=true," +
		"monitoring.podMonitor=true,monitoring.queues=true,monitoring.rules=true,monitoring.dashboard=true,antiAffinity=preferred,image.pullSecrets={registry}," +
		"mirrors.app.path=/app,mirrors.app.from=source:7181,mirrors.app.secretName=source," +
		"nodeSelector.disk=ssd,tolerations[0].operator=Exists,priorityClassName=high,storage.className=fast,extraEnv[0].name=OTEL_SDK_DISABLED"
	restoring = "stopped=true,restore.file="
)

// helm runs a Helm command whose last argument is the chart.
func helm(t *testing.T, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	if _, err := exec.LookPath("helm"); err != nil {
		t.Fatal(err)
	}
	chart := deployed(t, "chart")
	err = filepath.WalkDir(chart, func(path string, _ fs.DirEntry, err error) error {
		deployed(t, path[strings.LastIndex(path, "/chart"):]) // for the test cache
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	var messages strings.Builder
	cmd := exec.Command("helm", append(args, chart)...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	return string(out), messages.String(), err
}

// objects holds decoded objects by "Kind/name".
type objects map[string]any

// decode rejects unknown fields in all kinds that are built into Kubernetes.
func decode(t *testing.T, manifest string) objects {
	t.Helper()
	all := objects{}
	for _, document := range regexp.MustCompile(`(?m)^---$`).Split(manifest, -1) {
		var header struct {
			Kind     string
			Metadata struct{ Name string }
		}
		if err := yaml.Unmarshal([]byte(document), &header); err != nil {
			t.Fatal(err)
		}
		if header.Kind == "" {
			continue
		}
		object, builtIn := map[string]any{
			"ConfigMap": new(corev1.ConfigMap), "PersistentVolumeClaim": new(corev1.PersistentVolumeClaim), "Pod": new(corev1.Pod),
			"Service": new(corev1.Service), "ServiceAccount": new(corev1.ServiceAccount), "Deployment": new(appsv1.Deployment),
			"StatefulSet": new(appsv1.StatefulSet), "NetworkPolicy": new(networkingv1.NetworkPolicy), "Role": new(rbacv1.Role),
			"RoleBinding": new(rbacv1.RoleBinding), "PodDisruptionBudget": new(policyv1.PodDisruptionBudget),
		}[header.Kind]
		if !builtIn {
			object = new(map[string]any)
		}
		if err := yaml.UnmarshalStrict([]byte(document), object); err != nil {
			t.Fatalf("%s %s: %v", header.Kind, header.Metadata.Name, err)
		}
		key := header.Kind + "/" + header.Metadata.Name
		if all[key] != nil {
			t.Errorf("%s is rendered twice", key)
		}
		all[key] = object
	}
	return all
}

func render(t *testing.T, values string) objects {
	t.Helper()
	manifest, stderr, err := helm(t, "template", "coxswain", "--set", values)
	if err != nil {
		t.Fatalf("%s: %v\n%s", values, err, stderr)
	}
	return decode(t, manifest)
}

func TestClientServicePrefersItsZoneOnRequest(t *testing.T) {
	const prefer = " --set=service.trafficDistribution=PreferClose"
	for args, want := range map[string]bool{"--kube-version=1.31.0" + prefer: true, "--kube-version=1.28.0" + prefer: false, "--kube-version=1.31.0": false} {
		manifest, stderr, err := helm(t, strings.Fields("template coxswain "+args)...)
		if got := strings.Contains(manifest, "trafficDistribution: PreferClose"); err != nil || got != want {
			t.Errorf("%s: trafficDistribution set = %t, want %t: %v\n%s", args, got, want, err, stderr)
		}
	}
}

func (all objects) servers() *appsv1.StatefulSet {
	return all["StatefulSet/coxswain"].(*appsv1.StatefulSet)
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(deployed(t, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestChartPassesLint(t *testing.T) {
	if stdout, stderr, err := helm(t, "lint", "--strict", "--set", everything); err != nil {
		t.Errorf("%v\n%s%s", err, stdout, stderr)
	}
}

func TestManifestsMatchChart(t *testing.T) {
	if !reflect.DeepEqual(decode(t, read(t, "kubernetes.yaml")), render(t, "")) {
		t.Error("deploy/kubernetes.yaml differs from the chart; run make kubernetes")
	}
	const name = "Pod/coxswain-restore-1"
	documented := regexp.MustCompile("(?s)```yaml\n(apiVersion.*?)```").FindStringSubmatch(read(t, "../docs/kubernetes.md"))
	if documented == nil || !reflect.DeepEqual(decode(t, documented[1])[name], render(t, restoring+"-")[name]) {
		t.Error("the restore pod in docs/kubernetes.md differs from the chart's")
	}
}

// Kubernetes rejects a manifest that changes these fields of the StatefulSet of release 921a926.
func TestManifestKeepsImmutableFields(t *testing.T) {
	var released appsv1.StatefulSetSpec
	err := yaml.UnmarshalStrict([]byte(`
serviceName: coxswain
podManagementPolicy: Parallel
ordinals: {start: 1}
selector: {matchLabels: {app.kubernetes.io/name: coxswain}}
volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}}]
updateStrategy: {type: OnDelete}`), &released)
	spec := decode(t, read(t, "kubernetes.yaml")).servers().Spec
	spec.Replicas, spec.Template = nil, corev1.PodTemplateSpec{}
	if err != nil || !reflect.DeepEqual(spec, released) {
		t.Errorf("got %+v, want %+v: %v", spec, released, err)
	}
}

func TestScalingRestartsNoServer(t *testing.T) {
	if !reflect.DeepEqual(render(t, everything).servers().Spec.Template, render(t, everything+",replicas=7").servers().Spec.Template) {
		t.Error("the pod template depends on replicas")
	}
}

func TestPodsAreConsistentAndRestricted(t *testing.T) {
	for _, values := range []string{restoring + "latest,backup.enabled=true", everything + ",stopped=true,restore.survivor=2"} {
		all := render(t, values)
		selector := labels.SelectorFromSet(all.servers().Spec.Selector.MatchLabels)
		for name, object := range all {
			var pod corev1.PodTemplateSpec
			switch o := object.(type) {
			case *appsv1.StatefulSet:
				pod = o.Spec.Template
				pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: o.Spec.VolumeClaimTemplates[0].Name})
			case *appsv1.Deployment:
				pod = o.Spec.Template
			case *corev1.Pod:
				pod = corev1.PodTemplateSpec{ObjectMeta: o.ObjectMeta, Spec: o.Spec}
			case *corev1.Service:
				for _, port := range o.Spec.Ports {
					same := func(p corev1.ContainerPort) bool { return p.Name == port.Name && p.ContainerPort == port.Port }
					if !slices.ContainsFunc(all.servers().Spec.Template.Spec.Containers[0].Ports, same) {
						t.Errorf("%s: the servers have no port %v", name, port)
					}
				}
				continue
			default:
				continue
			}
			if selector.Matches(labels.Set(pod.Labels)) != strings.HasPrefix(name, "StatefulSet") {
				t.Errorf("%s has the labels %v, and the servers' selector is %v", name, pod.Labels, selector)
			}
			container := pod.Spec.Containers[0]
			p, c := pod.Spec.SecurityContext, container.SecurityContext
			if !*p.RunAsNonRoot || p.SeccompProfile.Type != "RuntimeDefault" || *c.AllowPrivilegeEscalation || c.Capabilities.Drop[0] != "ALL" {
				t.Errorf("%s is not restricted: %v, %v", name, p, c)
			}
			for _, mount := range container.VolumeMounts {
				if !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name }) {
					t.Errorf("%s has no volume %s", name, mount.Name)
				}
			}
		}
	}
}

func TestChartPassesSettingsVerbatim(t *testing.T) {
	values := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(values, []byte(`settings: {max-watches: 10000000, audit-required: true, zookeeper-kerberos-rules: 'RULE:[1:$1](a"$(POD))'}`), 0o600); err != nil {
		t.Fatal(err)
	}
	manifest, stderr, err := helm(t, "template", "coxswain", "--values", values)
	if err != nil {
		t.Fatal(err, stderr)
	}
	env := decode(t, manifest).servers().Spec.Template.Spec.Containers[0].Env
	for name, value := range map[string]string{"MAX_WATCHES": "10000000", "AUDIT_REQUIRED": "true", "ZOOKEEPER_KERBEROS_RULES": `RULE:[1:$$1](a"$$(POD))`} {
		if !slices.Contains(env, corev1.EnvVar{Name: "COXSWAIN_" + name, Value: value}) {
			t.Errorf("%s is not %s: %v", name, value, env)
		}
	}
}

// --set makes an integer of a tag, and --reuse-values a floating-point number.
func TestChartAcceptsNumericTags(t *testing.T) {
	for flag, tag := range map[string]string{"--set": "1", "--set-json": "20261226"} {
		manifest, stderr, err := helm(t, "template", "coxswain", flag, "image.tag="+tag)
		if err != nil || !strings.Contains(manifest, "image: coxswain:"+tag+"\n") {
			t.Errorf("%s image.tag=%s: %v\n%s", flag, tag, err, stderr)
		}
	}
}

func TestRolesNameTheirResources(t *testing.T) {
	for name, object := range render(t, everything) {
		if role, ok := object.(*rbacv1.Role); ok && slices.ContainsFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return r.ResourceNames == nil }) {
			t.Errorf("%s covers the whole namespace: %v", name, role.Rules)
		}
	}
}

func TestNetworkPolicyWithoutClientsAdmitsNone(t *testing.T) {
	for _, rule := range render(t, "networkPolicy.enabled=true,networkPolicy.clients=null")["NetworkPolicy/coxswain"].(*networkingv1.NetworkPolicy).Spec.Ingress {
		if len(rule.From) == 0 {
			t.Errorf("%v admits everyone", rule)
		}
	}
}

func TestChartOpensEtcdPortOnRequest(t *testing.T) {
	for _, on := range []bool{false, true} {
		all := render(t, fmt.Sprintf("networkPolicy.enabled=true,etcd=%t", on))
		for _, name := range []string{"StatefulSet/coxswain", "Service/coxswain", "Service/coxswain-client", "NetworkPolicy/coxswain"} {
			if text, err := yaml.Marshal(all[name]); err != nil || strings.Contains(string(text), "2379") != on {
				t.Errorf("with etcd=%t, %s is (%v):\n%s", on, name, err, text)
			}
		}
	}
}

func TestChartRejectsUnsafeValues(t *testing.T) {
	for flags, want := range map[string]string{
		"--set replicas=2":                           "replicas",
		"--set mirrors.app.path=/app":                "from",
		"--set terminationGracePeriodSeconds=5":      "terminationGracePeriodSeconds",
		"--set replicaCount=5":                       "replicaCount",
		"--set settings.data-dir=/tmp":               "data-dir",
		"--set storage.dataDir=/tmp/data":            "dataDir",
		"--set restore.file=latest":                  "stop the servers",
		"--is-upgrade --set " + restoring + "latest": "not part of a release",
	} {
		if _, stderr, err := helm(t, append([]string{"template", "coxswain"}, strings.Fields(flags)...)...); err == nil || !strings.Contains(stderr, want) {
			t.Errorf("%s: %v\n%s", flags, err, stderr)
		}
	}
}

// helm upgrade --reuse-values omits the values that the installed chart lacked.
func TestChartDefaultsNewValues(t *testing.T) {
	if !reflect.DeepEqual(render(t, ""), render(t, "fullnameOverride=null,bootstrap=null,terminationGracePeriodSeconds=null,mirrors=null")) {
		t.Error("the templates' defaults differ from values.yaml")
	}
}

func TestBootstrapOffRestartsNoServer(t *testing.T) {
	all := render(t, "bootstrap=false")
	if settings := fmt.Sprint(all["ConfigMap/coxswain"].(*corev1.ConfigMap).Data); strings.Contains(settings, "members") {
		t.Errorf("a server can still bootstrap: %s", settings)
	}
	if !reflect.DeepEqual(all.servers(), render(t, "").servers()) {
		t.Error("the StatefulSet depends on bootstrap")
	}
}

func TestChartKeepsFormedRecord(t *testing.T) {
	const name = "coxswain-formed"
	all := render(t, "")
	if data := all["ConfigMap/"+name].(*corev1.ConfigMap).Data; data != nil {
		t.Errorf("an upgrade would reset the record to %v", data)
	}
	pod := all.servers().Spec.Template.Spec
	i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.ConfigMap != nil && v.ConfigMap.Name == name })
	if i < 0 || !slices.ContainsFunc(pod.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool {
		return m.Name == pod.Volumes[i].Name && m.MountPath == "/formed"
	}) {
		t.Error("the servers do not mount the record")
	}
	if !slices.ContainsFunc(all["Role/coxswain-rollout"].(*rbacv1.Role).Rules, func(r rbacv1.PolicyRule) bool {
		return slices.Equal(r.ResourceNames, []string{name}) && slices.Equal(r.Verbs, []string{"get", "patch"})
	}) {
		t.Error("the rollout pod cannot write the record")
	}
}

func TestTokenOutlastsGracePeriod(t *testing.T) {
	for values, want := range map[string]int64{"": 4 * 3600, "terminationGracePeriodSeconds=60": 60} {
		pod := render(t, values).servers().Spec.Template.Spec
		grace, lifetime := *pod.TerminationGracePeriodSeconds, *pod.Volumes[0].Projected.Sources[0].ServiceAccountToken.ExpirationSeconds
		if grace != want || lifetime/5 < grace || lifetime < 600 { // Kubernetes' minimum
			t.Errorf("%q: the grace period is %d s, and the token lasts %d s", values, grace, lifetime)
		}
	}
}

func TestArgoCDSkipsRestorePods(t *testing.T) {
	for _, values := range []string{restoring + "latest", "stopped=true,restore.survivor=2"} {
		pod, ok := render(t, values)["Pod/coxswain-restore-2"].(*corev1.Pod)
		if !ok || pod.Annotations["argocd.argoproj.io/hook"] != "Skip" {
			t.Errorf("%s: want a pod with a fixed name that Argo CD skips: %v", values, pod)
		}
	}
}

func TestRecoveryCanBeForced(t *testing.T) {
	for values, want := range map[string]string{"": "members recover --yes", ",restore.force=true": "members recover --yes --force"} {
		pod := render(t, "stopped=true,restore.survivor=2"+values)["Pod/coxswain-restore-2"].(*corev1.Pod)
		if got := strings.Join(pod.Spec.Containers[0].Args, " "); got != want {
			t.Errorf("%q: the pod runs %s", values, got)
		}
	}
}

func TestRestoreTakesDecisions(t *testing.T) {
	for values, want := range map[string]string{
		restoring + "-,restore.sequenceGap=0": "restore|--replace|--sequence-gap=0|-",
		restoring + "latest,restore.sequenceGap=1000000,restore.revoke={user web token ci,user bob},restore.revive={all}": "restore|--replace|" +
			"--sequence-gap=1000000|--revoke=user web token ci,user bob|--revive=all|/backups",
		"stopped=true,restore.survivor=2,restore.sequenceGap=7": "members|recover|--sequence-gap=7|--yes",
	} {
		pod := render(t, values)["Pod/coxswain-restore-2"].(*corev1.Pod)
		if got := strings.Join(pod.Spec.Containers[0].Args, "|"); got != want {
			t.Errorf("%q: the pod runs %s", values, got)
		}
	}
}

func TestFullnameOverrideReplacesReleaseName(t *testing.T) {
	values := everything + "," + restoring + "latest"
	manifest, stderr, err := helm(t, "template", "shop", "--set", values+",fullnameOverride=coxswain")
	if err != nil || !reflect.DeepEqual(decode(t, manifest), render(t, values)) {
		t.Errorf("an object depends on the release name: %v\n%s", err, stderr)
	}
}

func TestSubchartNeitherCollidesNorRenames(t *testing.T) {
	parent := filepath.Join(t.TempDir(), "shop")
	if out, err := exec.Command("helm", "create", parent).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if _, stderr, err := helm(t, "package", "--destination", parent+"/charts"); err != nil {
		t.Fatal(err, stderr)
	}
	for _, c := range []struct{ release, values, want string }{
		{"shop", "coxswain.fullnameOverride=shop-coxswain", "shop-coxswain"},
		// The chart of 50da10d9 rendered these.
		{"prod", "", "prod"}, {"shop", "fullnameOverride=web", "shop"}, {"shop-eu", "fullnameOverride=web", "shop-eu"},
	} {
		out, err := exec.Command("helm", "template", c.release, parent, "--set", c.values).CombinedOutput()
		if err != nil || decode(t, string(out))["StatefulSet/"+c.want] == nil {
			t.Errorf("%+v: %v\n%s", c, err, out)
		}
	}
}
