//go:build engines

package engines

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"flag"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

var (
	storeNames  = flag.String("engines.stores", "coxswain", "stores that TestControlPlane runs side by side: coxswain, etcd or coxswain,etcd")
	churnFor    = flag.Duration("engines.for", 4*time.Minute, "duration of TestControlPlane's load and faults")
	objectCount = flag.Int("engines.objects", 10000, "number of ConfigMaps in TestControlPlane")
)

// faultEvery leaves time for a rolling restart and a rollout between faults.
const faultEvery = time.Minute

// TestControlPlane runs Kubernetes on three servers through leader kills and rolling restarts. No
// controller may lose its leadership, and a watch must see every write.
func TestControlPlane(t *testing.T) {
	names := strings.Split(*storeNames, ",")
	if slices.Contains(names, "etcd") && os.Getenv(artifactsVariable) == "" {
		// Debian's etcd is too old for consistent lists from the API server's cache.
		run(t, "go", "-C", checkout(t)+"/bench/peers/etcd", "build", "-o", checkout(t)+"/bin/peers-etcd", "tool")
	}
	for _, name := range names {
		if storeCommands[name] == "" {
			t.Fatalf("unknown store %q; use coxswain or etcd", name)
		}
		t.Run(name, func(t *testing.T) {
			if os.Getenv(artifactsVariable) == "" {
				t.Parallel()
			}
			if sandboxed(t, kubernetesPrograms...) {
				t.Setenv("PATH", os.Getenv("PATH")+":"+filepath.Join(checkout(t), "bin"))
				testControlPlane(t, startStore(t, name))
			}
		})
	}
}

func testControlPlane(t *testing.T, s *store) {
	bootKubernetes(t, storeURLs...)
	write(t, "idle.yaml", idleDeployment)
	sh(t, "kubectl create secret generic large; kubectl create -f idle.yaml")
	awaitRollout(t)
	checkLeaders := recordLeaders(t)
	api := newAPIClient(t)
	load := newChurn(t, api)
	objects, revision, err := api.list(t.Context(), configMaps)
	check(t, err)
	watcher := &informer{objects: objects, revision: revision, seen: map[change]bool{}}
	initialLists := cacheInitializations(t)

	watchCtx, cancelWatch := context.WithCancel(t.Context())
	defer cancelWatch()
	loadCtx, stopLoad := context.WithCancel(t.Context())
	defer stopLoad()
	var background errgroup.Group
	background.Go(func() error { return watcher.watch(watchCtx, api) })
	background.Go(func() error {
		load.run(t.Context(), loadCtx.Done())
		time.AfterFunc(time.Minute, cancelWatch)
		_, err := api.do(t.Context(), http.MethodPost, configMaps, configMap(lastObject))
		return err
	})

	began, faults := time.Now(), 0
	for tick := time.Tick(faultEvery); time.Since(began) < *churnFor; <-tick {
		sh(t, "kubectl rollout restart deployment/idle")
		injectFault(t, s, faults)
		faults++
		checkLeaders()
		replaceLargeSecret(t, api)
		listed := time.Now()
		_, _, err := api.list(t.Context(), configMaps)
		load.record("list of all objects", listed, err)
	}
	stopLoad()
	if err := background.Wait(); err != nil {
		t.Error(err)
	}
	checkLeaders()

	load.report(t)
	s.measure()
	t.Logf("%s: %v, %d objects, %d faults, %d watch events, %d relists, peak server memory %d MiB", t.Name(),
		time.Since(began).Round(time.Second), len(watcher.objects), faults, len(watcher.seen), cacheInitializations(t)-initialLists, s.peakBytes>>20)
	missed := slices.DeleteFunc(load.acknowledged, func(c change) bool { return watcher.seen[c] })
	if len(missed) > 0 {
		t.Errorf("the watch missed %d writes, starting with %+v", len(missed), missed[0])
	}
	for i := range s.servers {
		if !maps.Equal(watcher.objects, s.revisions(i, "/registry/configmaps/default/")) {
			t.Errorf("the watch's objects differ from those of %s", storeURLs[i])
		}
	}
}

// injectFault alternates between a leader kill and a rolling restart, and waits for the current
// rollout. A killed leader stays down until then.
func injectFault(t *testing.T, s *store, n int) {
	fault := "rolling restart"
	began := time.Now()
	if n%2 == 0 {
		fault = "leader kill"
		leader := s.leader()
		s.stop(leader, syscall.SIGKILL)
		awaitRollout(t)
		s.start(leader)
	} else {
		for i := range s.servers {
			s.stop(i, syscall.SIGTERM)
			s.start(i)
		}
		awaitRollout(t)
	}
	t.Logf("%s: %s %s and rollout took %v", t.Name(), began.Format(time.TimeOnly), fault, time.Since(began).Round(time.Second))
}

const idleDeployment = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: idle}
spec:
  replicas: 3
  selector: {matchLabels: {app: idle}}
  template:
    metadata: {labels: {app: idle}}
    spec:
      containers: [{name: idle, image: host, imagePullPolicy: Never}]
`

// awaitRollout waits for new pods to run, which takes the controllers, the scheduler and the kubelet.
func awaitRollout(t *testing.T) {
	t.Helper()
	await(t, "kubectl rollout status deployment/idle --timeout 1m >/dev/null", "")
}

// recordLeaders returns a function that requires the current leaders to renew their leases again.
// A controller exits when it loses its leadership, and nothing restarts it.
func recordLeaders(t *testing.T) (checkLeaders func()) {
	const leases = `kubectl -n kube-system get lease kube-controller-manager kube-scheduler --no-headers -o custom-columns=`
	const terms, renewals = leases + ":.spec.holderIdentity,:.spec.acquireTime", leases + ":.spec.renewTime"
	want := sh(t, terms)
	return func() {
		t.Helper()
		await(t, renewals+" | grep -cvF '"+sh(t, renewals)+"'", "2")
		if got := sh(t, terms); got != want {
			t.Fatalf("the leaders are\n%s\nwant\n%s", got, want)
		}
	}
}

// replaceLargeSecret writes and reads the largest Secret that Kubernetes allows.
func replaceLargeSecret(t *testing.T, api *apiClient) {
	t.Helper()
	const path = defaultNamespace + "/secrets/large"
	want := &object{Metadata: metadata{Name: "large"}, Data: map[string]string{"data": randomBase64(1 << 20)}}
	_, err := api.do(t.Context(), http.MethodPut, path, want)
	check(t, err)
	got, err := api.do(t.Context(), http.MethodGet, path, nil)
	check(t, err)
	if !maps.Equal(got.Data, want.Data) {
		t.Fatal("the Secret differs from what was written")
	}
}

func randomBase64(bytes int) string {
	data := make([]byte, bytes)
	rand.Read(data)
	return base64.StdEncoding.EncodeToString(data)
}

// cacheInitializations returns how often the API server has listed a resource to fill a watch cache.
func cacheInitializations(t *testing.T) int {
	t.Helper()
	n, err := strconv.Atoi(sh(t, "kubectl get --raw /metrics | awk '/^apiserver_watch_cache_initializations_total/ { n += $2 } END { print n }'"))
	check(t, err)
	return n
}
