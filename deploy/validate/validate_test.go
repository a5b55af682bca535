package validate

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/linter"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	kyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

func TestDockerfile(t *testing.T) {
	file, err := os.Open(deployed(t, "Dockerfile"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	parsed, err := parser.Parse(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range parsed.Warnings {
		t.Errorf("%s %s", w.Short, w.Detail)
	}
	rules := linter.New(&linter.Config{Warn: func(rule, description, url, message string, _ []parser.Range) {
		t.Errorf("%s: %s (%s)", rule, message, description)
	}})
	stages, _, err := instructions.Parse(parsed.AST, rules)
	if err != nil {
		t.Fatal(err)
	}
	image := stages[len(stages)-1]
	if image.BaseName != "scratch" {
		t.Errorf("the image is based on %s, and the programs are static", image.BaseName)
	}
	if !slices.ContainsFunc(image.Commands, func(c instructions.Command) bool {
		user, ok := c.(*instructions.UserCommand)
		return ok && !strings.HasPrefix(user.User, "0") && user.User != "root"
	}) {
		t.Error("the server would run as root")
	}
}

func TestCompose(t *testing.T) {
	options, err := cli.NewProjectOptions([]string{deployed(t, "compose.yaml")}, cli.WithProfiles([]string{"*"}), cli.WithInterpolation(true))
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	if len(project.Services) != 4 {
		t.Errorf("there are %v", project.ServiceNames())
	}
	for name, service := range project.Services {
		if _, err := os.Stat(filepath.Join(service.Build.Context, service.Build.Dockerfile)); err != nil || !service.ReadOnly {
			t.Errorf("%s: read-only root %v, %v", name, service.ReadOnly, err)
		}
		for _, port := range service.Ports {
			if port.HostIP != "127.0.0.1" {
				t.Errorf("%s: port %s is open to other machines, and has no TLS", name, port.Published)
			}
		}
	}
}

// TestKubernetes: the types know every field, and the objects refer to each other.
func TestKubernetes(t *testing.T) {
	file, err := os.ReadFile(deployed(t, "kubernetes.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var (
		service  corev1.Service
		settings corev1.ConfigMap
		budget   policyv1.PodDisruptionBudget
		set      appsv1.StatefulSet
	)
	kinds := map[string]any{"v1 Service": &service, "v1 ConfigMap": &settings, "policy/v1 PodDisruptionBudget": &budget, "apps/v1 StatefulSet": &set}
	documents := kyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(file)))
	for range kinds {
		document, err := documents.Read()
		if err != nil {
			t.Fatal(err)
		}
		var kind struct{ APIVersion, Kind string }
		if err := yaml.Unmarshal(document, &kind); err != nil {
			t.Fatal(err)
		}
		object := kinds[kind.APIVersion+" "+kind.Kind]
		if object == nil {
			t.Fatalf("%+v is not expected", kind)
		}
		if err := yaml.UnmarshalStrict(document, object); err != nil {
			t.Errorf("%s: %v", kind.Kind, err)
		}
	}
	if _, err := documents.Read(); !errors.Is(err, io.EOF) {
		t.Errorf("there are more objects than are looked at: %v", err)
	}

	pod := set.Spec.Template
	for what, selector := range map[string]map[string]string{"service": service.Spec.Selector, "budget": budget.Spec.Selector.MatchLabels,
		"set": set.Spec.Selector.MatchLabels, "anti-affinity": pod.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].LabelSelector.MatchLabels} {
		if len(selector) == 0 || !labels.SelectorFromSet(selector).Matches(labels.Set(pod.Labels)) {
			t.Errorf("%s selects %v, and the pods have %v", what, selector, pod.Labels)
		}
	}
	if set.Spec.ServiceName != service.Name || service.Spec.ClusterIP != corev1.ClusterIPNone {
		t.Errorf("the pods get no names of their own from service %s", service.Name)
	}
	if set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement && set.Spec.UpdateStrategy.Type != appsv1.OnDeleteStatefulSetStrategyType {
		t.Error("a rolling update of parallel pods can delete one while another is down")
	}
	container := pod.Spec.Containers[0]
	ports := map[string]int32{}
	for _, port := range container.Ports {
		ports[port.Name] = port.ContainerPort
	}
	for _, port := range service.Spec.Ports {
		if ports[port.Name] != port.Port {
			t.Errorf("port %s is %d in the service and %d in the pod", port.Name, port.Port, ports[port.Name])
		}
	}
	for _, probe := range []*corev1.Probe{container.LivenessProbe, container.ReadinessProbe} {
		if ports[probe.HTTPGet.Port.String()] == 0 {
			t.Errorf("the probe of %s asks port %s", probe.HTTPGet.Path, probe.HTTPGet.Port.String())
		}
	}
	volumes := []string{set.Spec.VolumeClaimTemplates[0].Name}
	for _, v := range pod.Spec.Volumes {
		volumes = append(volumes, v.Name)
		if v.ConfigMap != nil && v.ConfigMap.Name != settings.Name {
			t.Errorf("volume %s is of the ConfigMap %s, which is not in the file", v.Name, v.ConfigMap.Name)
		}
	}
	for _, mount := range container.VolumeMounts {
		if !slices.Contains(volumes, mount.Name) {
			t.Errorf("there is no volume %s", mount.Name)
		}
	}
}

// TestUnit needs systemd. The unit is verified with /bin/true for the program, which need not be installed.
func TestUnit(t *testing.T) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("systemd is not installed")
	}
	unit, err := os.ReadFile(deployed(t, "coxswain.service"))
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "coxswain.service")
	if err := os.WriteFile(name, bytes.ReplaceAll(unit, []byte("/usr/bin/coxswain"), []byte("/bin/true")), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("systemd-analyze", "verify", "--man=no", "--recursive-errors=no", name).CombinedOutput()
	if err != nil || bytes.Contains(out, []byte("coxswain.service:")) {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	// 0 is the best exposure, 100 the worst.
	out, err = exec.Command("systemd-analyze", "security", "--offline=yes", "--threshold=20", "--no-pager", name).CombinedOutput()
	if err != nil {
		t.Errorf("systemd-analyze security: %v\n%s", err, out)
	}
}

// deployed returns the path of a file relative to deploy/. go test caches a result regardless of
// files outside this module, unless their path begins with the module's directory.
func deployed(t *testing.T, name string) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	path := dir + "/../" + name
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
	return path
}
