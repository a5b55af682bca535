package apiserver

import (
	"context"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage/etcd3"
	upstream "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/util/feature"
	gates "k8s.io/component-base/featuregate/testing"

	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

func TestMain(m *testing.M) {
	// Progress notifications come every minute. Upstream shortens etcd's interval instead.
	wait.ForeverTestTimeout = 90 * time.Second
	binaries.Prebuild("cmd/coxswain")
	defer binaries.Remove()
	m.Run()
}

func TestStorage(t *testing.T) {
	for _, test := range storageTests {
		t.Run(test.name, func(t *testing.T) {
			if failure, ok := expectedFailures[test.name]; ok && !*strict {
				failure.verify(t)
				return
			}
			test.run(t.Context(), t, newFixture(t))
		})
	}
}

type storageTest func(context.Context, *testing.T, *fixture)

// plain adapts a test that needs only a storage interface.
func plain[Storage any](run func(context.Context, *testing.T, Storage)) storageTest {
	return func(ctx context.Context, t *testing.T, f *fixture) { run(ctx, t, any(f).(Storage)) }
}

// storageTests lists every test that the upstream package exports.
var storageTests = []struct {
	name string
	run  storageTest
}{
	{"SendInitialEventsBackwardCompatibility", plain(upstream.RunSendInitialEventsBackwardCompatibility)},
	{"ClusterScopedWatch", plain(upstream.RunTestClusterScopedWatch)},
	{"ConditionalDelete", plain(upstream.RunTestConditionalDelete)},
	{"CreateWithKeyExist", plain(upstream.RunTestCreateWithKeyExist)},
	{"CreateWithTTL", plain(upstream.RunTestCreateWithTTL)},
	{"DelayedWatchDelivery", plain(upstream.RunTestDelayedWatchDelivery)},
	{"DeleteTriggerWatch", plain(upstream.RunTestDeleteTriggerWatch)},
	{"DeleteWithConflict", plain(upstream.RunTestDeleteWithConflict)},
	{"DeleteWithSuggestion", plain(upstream.RunTestDeleteWithSuggestion)},
	{"DeleteWithSuggestionAndConflict", plain(upstream.RunTestDeleteWithSuggestionAndConflict)},
	{"DeleteWithSuggestionOfDeletedObject", plain(upstream.RunTestDeleteWithSuggestionOfDeletedObject)},
	{"Get", plain(upstream.RunTestGet)},
	{"GetListRecursivePrefix", plain(upstream.RunTestGetListRecursivePrefix)},
	{"GuaranteedUpdateChecksStoredData", plain(upstream.RunTestGuaranteedUpdateChecksStoredData)},
	{"GuaranteedUpdateWithConflict", plain(upstream.RunTestGuaranteedUpdateWithConflict)},
	{"GuaranteedUpdateWithSuggestionAndConflict", plain(upstream.RunTestGuaranteedUpdateWithSuggestionAndConflict)},
	{"GuaranteedUpdateWithTTL", plain(upstream.RunTestGuaranteedUpdateWithTTL)},
	{"KeySchema", plain(upstream.RunTestKeySchema)},
	{"ListPaging", plain(upstream.RunTestListPaging)},
	{"ListResourceVersionMatch", plain(upstream.RunTestListResourceVersionMatch)},
	{"NamespaceScopedList", plain(upstream.RunTestNamespaceScopedList)},
	{"NamespaceScopedWatch", plain(upstream.RunTestNamespaceScopedWatch)},
	{"PreconditionalDeleteWithOnlySuggestionPass", plain(upstream.RunTestPreconditionalDeleteWithOnlySuggestionPass)},
	{"PreconditionalDeleteWithSuggestion", plain(upstream.RunTestPreconditionalDeleteWithSuggestion)},
	{"TransformationFailure", plain(upstream.RunTestTransformationFailure)},
	{"UnconditionalDelete", plain(upstream.RunTestUnconditionalDelete)},
	{"ValidateDeletionWithOnlySuggestionValid", plain(upstream.RunTestValidateDeletionWithOnlySuggestionValid)},
	{"ValidateDeletionWithSuggestion", plain(upstream.RunTestValidateDeletionWithSuggestion)},
	{"Watch", plain(upstream.RunTestWatch)},
	{"WatchContextCancel", plain(upstream.RunTestWatchContextCancel)},
	{"WatchDeleteEventObjectHaveLatestRV", plain(upstream.RunTestWatchDeleteEventObjectHaveLatestRV)},
	{"WatchError", plain(upstream.RunTestWatchError)},
	{"WatchFromNonZero", plain(upstream.RunTestWatchFromNonZero)},
	{"WatchInitializationSignal", plain(upstream.RunTestWatchInitializationSignal)},
	{"WatcherTimeout", plain(upstream.RunTestWatcherTimeout)},
	{"WatchErrorIsBlockingFurtherEvents", plain(upstream.RunWatchErrorIsBlockingFurtherEvents)},
	{"WatchListMatchSingle", plain(upstream.RunWatchListMatchSingle)},
	{"WatchSemanticInitialEventsExtended", plain(upstream.RunWatchSemanticInitialEventsExtended)},
	{"WatchSemantics", plain(upstream.RunWatchSemantics)},

	{"ProgressNotify", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunOptionalTestProgressNotify(ctx, t, f, f.advance)
	}},
	{"CompactRevision", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestCompactRevision(ctx, t, f, f.advance, f.compact)
	}},
	{"ConsistentList", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestConsistentList(ctx, t, f, f.advance, false, true, false)
	}},
	{"Create", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestCreate(ctx, t, f, f.checkStored)
	}},
	{"DeleteExpectedTransformOrDecodeError", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestDeleteExpectedTransformOrDecodeError(ctx, t, f, f.codec.corrupt.Store)
	}},
	{"DeleteWithConflictAndMissingExpectedTransformOrDecodeError", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestDeleteWithConflictAndMissingExpectedTransformOrDecodeError(ctx, t, f, f.codec.corrupt.Store)
	}},
	{"DeleteWithSuggestionAndMissingExpectedTransformOrDecodeError", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestDeleteWithSuggestionAndMissingExpectedTransformOrDecodeError(ctx, t, f)
	}},
	{"GetListNonRecursive", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestGetListNonRecursive(ctx, t, f.advance, f)
	}},
	{"GetListWithErrorAggregation", func(ctx context.Context, t *testing.T, f *fixture) {
		f.Interface = etcd3.NewStoreWithUnsafeCorruptObjectDeletion(f.Interface, pods)
		upstream.RunTestGetListWithErrorAggregation(ctx, t, f, corruptObjectError(ctx))
	}},
	{"GetListWithoutErrorAggregation", func(ctx context.Context, t *testing.T, _ *fixture) {
		gates.SetFeatureGateDuringTest(t, feature.DefaultFeatureGate, features.AllowUnsafeMalformedObjectDeletion, false)
		f := newFixture(t) // the storage reads the gate when it is created
		upstream.RunTestGetListWithoutErrorAggregation(ctx, t, f, corruptObjectError(ctx))
	}},
	{"GuaranteedUpdate", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestGuaranteedUpdate(ctx, t, f, f.checkStored)
	}},
	{"List", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestList(ctx, t, f, f.compact, false, f.lists)
	}},
	{"ListContinuation", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestListContinuation(ctx, t, f, f.checkReads)
	}},
	{"ListContinuationWithFilter", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestListContinuationWithFilter(ctx, t, f, f.checkReads)
	}},
	{"ListInconsistentContinuation", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestListInconsistentContinuation(ctx, t, f, f.compact)
	}},
	{"ListPaginationRareObject", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestListPaginationRareObject(ctx, t, f, f.checkReads)
	}},
	{"OptionalWatchBookmarksWithCorrectResourceVersion", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestOptionalWatchBookmarksWithCorrectResourceVersion(ctx, t, f.cached(t))
	}},
	{"Stats", func(ctx context.Context, t *testing.T, f *fixture) {
		check(t, f.EnableResourceSizeEstimation(f.keys))
		upstream.RunTestStats(ctx, t, f, f.codec, f.transformer, true)
	}},
	{"WatchDispatchBookmarkEvents", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestWatchDispatchBookmarkEvents(ctx, t, f, false)
	}},
	{"WatchFromZero", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestWatchFromZero(ctx, t, f, f.compact)
	}},
	{"WatchWithUnsafeDelete", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestWatchWithUnsafeDelete(ctx, t, f, corruptObjectError(ctx))
	}},
}
