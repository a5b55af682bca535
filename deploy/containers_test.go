package deploy_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// image is what the Dockerfile says of it.
type image struct {
	user                     string
	environment              map[string]string
	entrypoint, args, health []string
}

func readImage(t *testing.T) (i image) {
	t.Helper()
	file, err := os.ReadFile("Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	_, final, _ := strings.Cut(string(file), "\nFROM scratch\n")
	line := func(pattern string) string {
		found := regexp.MustCompile("(?m)^" + pattern + "$").FindStringSubmatch(final)
		if found == nil {
			t.Fatalf("the Dockerfile has no line %s", pattern)
		}
		return found[1]
	}
	i.user, _, _ = strings.Cut(line("USER (.*)"), ":")
	i.environment = map[string]string{}
	for _, pair := range strings.Fields(line("ENV (.*)")) {
		name, value, _ := strings.Cut(pair, "=")
		i.environment[name] = value
	}
	for text, list := range map[string]*[]string{line("ENTRYPOINT (.*)"): &i.entrypoint, line("CMD (.*)"): &i.args, line("HEALTHCHECK .* CMD (.*)"): &i.health} {
		if err := json.Unmarshal([]byte(text), list); err != nil {
			t.Fatal(err)
		}
	}
	return i
}

// container is one of an image, on machine server-NUMBER.
type container struct {
	image
	number  int
	root    string
	running *exec.Cmd
	log     string
}

// newContainer unpacks the image, and mounts volumes: directories by where the container has them.
func newContainer(t *testing.T, i image, number int, environment, volumes map[string]string) *container {
	t.Helper()
	dir := t.TempDir()
	c := &container{image: i, number: number, root: dir + "/root", log: dir + "/log"}
	c.environment = maps.Clone(i.environment)
	maps.Copy(c.environment, environment)
	for _, program := range []string{"coxswain", "cox"} {
		must(t, exec.Command("install", "-D", filepath.Join(os.Getenv(programs), program), filepath.Join(c.root, "bin", program)))
	}
	write(t, c.root+"/etc/hosts", names, 0o644)
	if err := errors.Join(os.Mkdir(c.root+"/proc", 0o755), os.Mkdir(dir+"/volumes", 0o755), os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	for at, volume := range volumes {
		if err := errors.Join(os.Mkdir(c.root+at, 0o755), os.Symlink(volume, dir+"/volumes"+at)); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		if text, err := os.ReadFile(c.log); t.Failed() && err == nil {
			t.Logf("container %d:\n%s", number, text)
		}
	})
	return c
}

// command is one that runs in the container.
func (c *container) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "ip", slices.Concat([]string{"netns", "exec", "server-" + strconv.Itoa(c.number), "sh", "testdata/container.sh", c.root, c.user}, args)...)
	for name, value := range c.environment {
		if name != "PATH" { // container.sh needs another one
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	return cmd
}

func (c *container) start(ctx context.Context, t *testing.T, args []string) {
	t.Helper()
	log, err := os.OpenFile(c.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	c.running = c.command(ctx, slices.Concat(c.entrypoint, args)...)
	c.running.Stderr = log
	if err := c.running.Start(); err != nil {
		t.Fatal(err)
	}
}

func (c *container) stop(t *testing.T) {
	t.Helper()
	if err := errors.Join(c.running.Process.Signal(syscall.SIGTERM), c.running.Wait()); err != nil {
		t.Fatalf("container %d: %v", c.number, err)
	}
}

// until waits until a probe succeeds.
func until(ctx context.Context, t *testing.T, probe func() error) {
	t.Helper()
	var err error
	if testkit.Wait(ctx, func() bool { err = probe(); return err == nil }) != nil {
		t.Fatal(err)
	}
}

// volume makes an empty directory that belongs to a user and a group.
func volume(t *testing.T, user, group int, mode os.FileMode) string {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(os.Chown(dir, user, group), os.Chmod(dir, mode)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// fromCompose creates the certificates of compose.yaml, and returns its servers. exported holds the
// variables of the shell that runs docker compose.
func fromCompose(ctx context.Context, t *testing.T, exported map[string]string) []*container {
	t.Helper()
	file, err := os.ReadFile("compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var project struct {
		Services map[string]struct {
			Command     []string
			Environment map[string]string
			Volumes     []string
		}
	}
	if err := yaml.Unmarshal(file, &project); err != nil {
		t.Fatal(err)
	}
	image := readImage(t)
	user, err := strconv.Atoi(image.user)
	if err != nil || user == 0 {
		t.Fatalf("the image has user %q: %v", image.user, err)
	}
	volumes := map[string]string{}
	service := func(name string, number int) *container {
		s, mounted := project.Services[name], map[string]string{}
		for _, v := range s.Volumes {
			parts := strings.Split(v, ":")
			if volumes[parts[0]] == "" {
				volumes[parts[0]] = volume(t, user, user, 0o755)
			}
			mounted[parts[1]] = volumes[parts[0]]
		}
		environment := map[string]string{}
		for name, value := range s.Environment {
			environment[name] = os.Expand(value, func(reference string) string {
				variable, _, _ := strings.Cut(reference, ":")
				return exported[variable]
			})
		}
		c := newContainer(t, image, number, environment, mounted)
		if s.Command != nil {
			c.args = s.Command
		}
		return c
	}
	certificates := service("certificates", 1)
	must(t, certificates.command(ctx, slices.Concat(certificates.entrypoint, certificates.args)...))
	return []*container{service("server-1", 1), service("server-2", 2), service("server-3", 3)}
}

// TestCompose runs the services of compose.yaml, as its first lines say, and restarts them one after the other under load.
func TestCompose(t *testing.T) {
	if !atSite(t) {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	servers := fromCompose(ctx, t, map[string]string{"COXSWAIN_ALLOW_ANONYMOUS": "true"})
	healthy := func(c *container) {
		t.Helper()
		until(ctx, t, func() error { return c.command(ctx, c.health...).Run() })
	}
	for _, s := range servers {
		s.start(ctx, t, s.args)
	}
	for _, s := range servers {
		healthy(s)
	}
	if out := must(t, servers[1].command(ctx, "/bin/cox", "create", "/app", "hello")); out != "Created /app\n" {
		t.Errorf("cox in a container: %q", out)
	}
	restartUnderLoad(ctx, t, client.Config{Servers: []string{"server-1:7181", "server-2:7181", "server-3:7181"}}, func(i int) {
		s := servers[i-1]
		s.stop(t)
		s.start(ctx, t, s.args)
		healthy(s)
	})
}

type probe struct {
	HTTPGet struct{ Path, Scheme string } `yaml:"httpGet"`
}

type podProbes struct{ liveness, readiness probe }

func fromManifest(ctx context.Context, t *testing.T, environment map[string]string) []*container {
	servers, _, _ := newPods(ctx, t, environment)
	return servers
}

// newPods returns the servers of kubernetes.yaml with extra variables, and the directory of their CA.
func newPods(ctx context.Context, t *testing.T, extra map[string]string) (servers []*container, certs string, _ podProbes) {
	t.Helper()
	file, err := os.ReadFile("kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	type manifest struct {
		Kind string
		Data map[string]string
		Spec struct {
			Template struct {
				Spec struct {
					SecurityContext struct {
						RunAsUser int `yaml:"runAsUser"`
						FSGroup   int `yaml:"fsGroup"`
					} `yaml:"securityContext"`
					Containers []struct {
						Args []string
						Env  []struct {
							Name, Value string
							ValueFrom   struct {
								FieldRef struct {
									FieldPath string `yaml:"fieldPath"`
								} `yaml:"fieldRef"`
							} `yaml:"valueFrom"`
						}
						LivenessProbe  probe `yaml:"livenessProbe"`
						ReadinessProbe probe `yaml:"readinessProbe"`
					}
				}
			}
		}
	}
	objects := map[string]manifest{}
	for documents := yaml.NewDecoder(bytes.NewReader(file)); ; {
		var m manifest
		if err := documents.Decode(&m); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if m.Kind != "ConfigMap" || m.Data != nil { // coxswain-formed starts empty
			objects[m.Kind] = m
		}
	}
	pod, image := objects["StatefulSet"].Spec.Template.Spec, readImage(t)
	image.user = strconv.Itoa(pod.SecurityContext.RunAsUser)

	dir, bin := t.TempDir(), os.Getenv(programs)
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	commands, _, _ := strings.Cut(documented(t, "kubernetes.md", "secret generic coxswain-tls"), "kubectl")
	secret := exec.CommandContext(ctx, "bash", "-ec", commands)
	secret.Dir = dir
	must(t, secret)
	if files := must(t, exec.CommandContext(ctx, "ls", dir+"/secret")); strings.Contains(files, "ca.key") {
		t.Errorf("the servers get the key of an authority: %s", files)
	}
	must(t, exec.CommandContext(ctx, "chown", "-R", "0:"+strconv.Itoa(pod.SecurityContext.FSGroup), dir+"/secret"))
	must(t, exec.CommandContext(ctx, "sh", "-c", "chmod 750 $0 && chmod 440 $0/*", dir+"/secret"))
	settings := volume(t, 0, 0, 0o755)
	for name, text := range objects["ConfigMap"].Data {
		write(t, filepath.Join(settings, name), text, 0o644)
	}

	spec := pod.Containers[0]
	image.args = spec.Args
	for i := 1; i <= 3; i++ {
		environment := map[string]string{}
		for _, v := range spec.Env {
			if v.ValueFrom.FieldRef.FieldPath == "metadata.labels['apps.kubernetes.io/pod-index']" {
				v.Value = strconv.Itoa(i)
			}
			environment[v.Name] = regexp.MustCompile(`\$\((\w+)\)`).ReplaceAllStringFunc(v.Value, func(name string) string { return environment[name[2:len(name)-1]] })
		}
		maps.Copy(environment, extra)
		data := volume(t, 0, pod.SecurityContext.FSGroup, 0o775|os.ModeSetgid)
		if err := os.Mkdir(data+"/lost+found", 0o700); err != nil {
			t.Fatal(err)
		}
		c := newContainer(t, image, i, environment, map[string]string{"/data": data, "/settings": settings, "/tls": dir + "/secret"})
		servers = append(servers, c)
	}
	return servers, dir + "/certs", podProbes{spec.LivenessProbe, spec.ReadinessProbe}
}

// TestKubernetes runs the container of kubernetes.yaml on three machines, with the names and volumes that its pods get.
// There is no API server, which a cluster must not need to bootstrap or restart.
func TestKubernetes(t *testing.T) {
	if !atSite(t) {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	servers, certs, probes := newPods(ctx, t, nil)
	kubelet := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	ask := func(c *container, p probe) func() error {
		return func() error {
			answer, err := kubelet.Get(strings.ToLower(p.HTTPGet.Scheme) + "://10.99.0." + strconv.Itoa(c.number) + ":7183" + p.HTTPGet.Path)
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			text, err := io.ReadAll(answer.Body)
			if answer.StatusCode != http.StatusOK {
				return errors.Join(err, errors.New(string(text)))
			}
			return err
		}
	}
	for _, s := range servers {
		s.start(ctx, t, s.args)
		until(ctx, t, ask(s, probes.liveness)) // before the others run
	}
	for _, s := range servers {
		until(ctx, t, ask(s, probes.readiness))
	}
	scraper, err := client.LoadTLS(certs+"/ca.pem", certs+"/client-prometheus.pem", certs+"/client-prometheus.key")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Dial(ctx, client.Config{Servers: []string{"coxswain-1.coxswain:7181"}, TLS: scraper}); !errors.Is(err, client.ErrAuthFailed) {
		t.Errorf("login with the prometheus certificate: %v", err)
	}
	metrics, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: scraper}}).Get("https://coxswain-1.coxswain:7183/metrics")
	if err != nil || metrics.StatusCode != http.StatusOK {
		t.Fatalf("scrape with the prometheus certificate: %+v, %v", metrics, err)
	}
	metrics.Body.Close()
	must(t, servers[0].command(ctx, "/bin/cox", "user", "add", "alice", "admin", "--no-password"))
	must(t, exec.CommandContext(ctx, "coxswain", "tls", "client", certs, "alice"))
	secured, err := client.LoadTLS(certs+"/ca.pem", certs+"/client-alice.pem", certs+"/client-alice.key")
	if err != nil {
		t.Fatal(err)
	}
	restartUnderLoad(ctx, t, client.Config{Servers: []string{"coxswain-1.coxswain:7181", "coxswain-2.coxswain:7181", "coxswain-3.coxswain:7181"}, TLS: secured}, func(i int) {
		s := servers[i-1]
		s.stop(t)
		s.start(ctx, t, s.args)
		until(ctx, t, ask(s, probes.readiness))
	})

	if out := must(t, servers[0].command(ctx, "/bin/cox", "get", "/load")); out != "" {
		t.Errorf("cox in a pod: %q", out)
	}
}
