package apiserver

import (
	"context"
	"strconv"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/apis/example"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/cacher"
	"k8s.io/apiserver/pkg/storage/etcd3"
	upstream "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/utils/clock"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// The upstream tests assume these prefixes of keys and stored values.
const keyPrefix, valuePrefix = "/pods/", "test!"

var pods = schema.GroupResource{Resource: "pods"}

func newPod() runtime.Object     { return new(example.Pod) }
func newPodList() runtime.Object { return new(example.PodList) }

// A fixture is the API server's storage layer on a new coxswain server.
type fixture struct {
	storage.Interface
	*transformer
	codec  *codec
	client *kubernetes.Client
	lists  *upstream.KubernetesRecorder
}

func newFixture(t *testing.T) *fixture {
	addr := ports.One(t)
	cluster, err := process.Start(t.Context(), binaries.Path(t, "coxswain"), t.TempDir(), 1, "--etcd-addr", addr)
	check(t, err)
	t.Cleanup(func() { cluster.Close() })
	client, err := kubernetes.New(clientv3.Config{Endpoints: []string{addr}, Logger: zap.NewNop()})
	check(t, err)
	t.Cleanup(func() { client.Close() })

	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, metav1.SchemeGroupVersion)
	check(t, example.AddToScheme(scheme))
	check(t, examplev1.AddToScheme(scheme))
	f := &fixture{
		transformer: newTransformer(),
		codec:       &codec{Codec: serializer.NewCodecFactory(scheme).LegacyCodec(examplev1.SchemeGroupVersion)},
		client:      client,
		lists:       upstream.NewKubernetesRecorder(client.Kubernetes),
	}
	client.Kubernetes = f.lists

	compactor := etcd3.NewCompactor(client.Client, 0, clock.RealClock{}, nil)
	t.Cleanup(compactor.Stop)
	leases := etcd3.NewDefaultLeaseManagerConfig()
	leases.ReuseDurationSeconds = 1 // as in the upstream TTL tests
	versioner := storage.APIObjectVersioner{}
	store, err := etcd3.New(client, compactor, f.codec, newPod, newPodList, "", keyPrefix, pods,
		f.transformer, leases, etcd3.NewDefaultDecoder(f.codec, versioner), versioner)
	check(t, err)
	t.Cleanup(store.Close)
	f.Interface = store
	return f
}

// cached returns the storage behind the API server's watch cache.
func (f *fixture) cached(t *testing.T) storage.Interface {
	cache, err := cacher.NewCacherFromConfig(cacher.Config{
		Storage: f.Interface, Versioner: f.Versioner(), Codec: f.codec,
		GroupResource: pods, ResourcePrefix: keyPrefix, NewFunc: newPod, NewListFunc: newPodList,
		EventsHistoryWindow: cacher.DefaultEventFreshDuration,
		GetAttrsFunc:        storage.DefaultNamespaceScopedAttr,
		KeyFunc:             func(pod runtime.Object) (string, error) { return storage.NamespaceKeyFunc(keyPrefix, pod) },
	})
	check(t, err)
	t.Cleanup(cache.Stop)
	check(t, cache.Wait(t.Context()))
	delegator := cacher.NewCacheDelegator(cache, f.Interface)
	t.Cleanup(delegator.Stop)
	return delegator
}

// advance writes an unrelated key and returns the new revision.
func (f *fixture) advance(ctx context.Context, t *testing.T) int64 {
	response, err := f.client.Put(ctx, "unrelated", "")
	check(t, err)
	return response.Header.Revision
}

// compact compacts as another API server would, and waits until this one has noticed.
func (f *fixture) compact(ctx context.Context, t *testing.T, resourceVersion string) {
	revision, err := strconv.ParseInt(resourceVersion, 10, 64)
	check(t, err)
	for version, compacted := int64(0), int64(-1); compacted != revision; {
		version, _, compacted, err = etcd3.Compact(ctx, f.client.Client, version, revision)
		check(t, err)
	}
	testkit.Eventually(t, "the storage sees the compaction", func() bool { return f.CompactRevision() == revision })
}

// checkStored requires that the server holds a pod under key.
func (f *fixture) checkStored(ctx context.Context, t *testing.T, key string) {
	response, err := f.client.KV.Get(ctx, key)
	check(t, err)
	if len(response.Kvs) != 1 {
		t.Fatalf("%s is not stored", key)
	}
	check(t, runtime.DecodeInto(f.codec, response.Kvs[0].Value[len(valuePrefix):], newPod()))
}

// checkReads requires that a list has decoded the expected number of objects.
func (f *fixture) checkReads(t *testing.T, _, want uint64) {
	if got := f.original.GetReadsAndReset(); got != want {
		t.Errorf("the list read %d objects, want %d", got, want)
	}
}

func (f *fixture) keys(ctx context.Context) (keys []string, err error) {
	response, err := f.client.KV.Get(ctx, keyPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	for _, pair := range response.Kvs {
		keys = append(keys, string(pair.Key))
	}
	return keys, nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
