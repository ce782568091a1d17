package kubernetes

import (
	"context"
	"flag"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/apis/example"
	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	etcdfeature "k8s.io/apiserver/pkg/storage/feature"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
)

// storeTests are Kubernetes' generic storage tests. They keep their original names, and are called as its etcd3 store's
// tests call them.
var storeTests = []struct {
	name string
	run  func(context.Context, *testing.T, *store)
}{
	{"Create", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestCreate(ctx, t, s, s.storedWell)
	}},
	{"CreateWithTTL", plain(storagetesting.RunTestCreateWithTTL)},
	{"CreateWithKeyExist", plain(storagetesting.RunTestCreateWithKeyExist)},
	{"Get", plain(storagetesting.RunTestGet)},
	{"UnconditionalDelete", plain(storagetesting.RunTestUnconditionalDelete)},
	{"ConditionalDelete", plain(storagetesting.RunTestConditionalDelete)},
	{"DeleteWithSuggestion", plain(storagetesting.RunTestDeleteWithSuggestion)},
	{"DeleteWithSuggestionAndConflict", plain(storagetesting.RunTestDeleteWithSuggestionAndConflict)},
	{"DeleteWithSuggestionOfDeletedObject", plain(storagetesting.RunTestDeleteWithSuggestionOfDeletedObject)},
	{"ValidateDeletionWithSuggestion", plain(storagetesting.RunTestValidateDeletionWithSuggestion)},
	{"ValidateDeletionWithOnlySuggestionValid", plain(storagetesting.RunTestValidateDeletionWithOnlySuggestionValid)},
	{"DeleteWithConflict", plain(storagetesting.RunTestDeleteWithConflict)},
	{"PreconditionalDeleteWithSuggestion", plain(storagetesting.RunTestPreconditionalDeleteWithSuggestion)},
	{"PreconditionalDeleteWithOnlySuggestionPass",
		plain(storagetesting.RunTestPreconditionalDeleteWithOnlySuggestionPass)},

	{"ListPaging", plain(storagetesting.RunTestListPaging)},
	{"GetListNonRecursive", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestGetListNonRecursive(ctx, t, s.increaseRevision, s)
	}},
	{"GetListRecursivePrefix", plain(storagetesting.RunTestGetListRecursivePrefix)},
	{"KeySchema", plain(storagetesting.RunTestKeySchema)},
	{"ConsistentList", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestConsistentList(ctx, t, s, s.increaseRevision, false, true, false)
	}},
	{"ListContinuation", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestListContinuation(ctx, t, s, anyCalls)
	}},
	{"ListPaginationRareObject", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestListPaginationRareObject(ctx, t, s, anyCalls)
	}},
	{"ListContinuationWithFilter", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestListContinuationWithFilter(ctx, t, s, anyCalls)
	}},
	{"ListResourceVersionMatch", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestListResourceVersionMatch(ctx, t, s)
	}},
	{"NamespaceScopedList", plain(storagetesting.RunTestNamespaceScopedList)},
	{"Stats", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestStats(ctx, t, s, codec, s.transformer, false)
	}},

	{"GuaranteedUpdate", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestGuaranteedUpdate(ctx, t, s, s.storedWell)
	}},
	{"GuaranteedUpdateWithTTL", plain(storagetesting.RunTestGuaranteedUpdateWithTTL)},
	{"GuaranteedUpdateChecksStoredData", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestGuaranteedUpdateChecksStoredData(ctx, t, s)
	}},
	{"GuaranteedUpdateWithConflict", plain(storagetesting.RunTestGuaranteedUpdateWithConflict)},
	{"GuaranteedUpdateWithSuggestionAndConflict",
		plain(storagetesting.RunTestGuaranteedUpdateWithSuggestionAndConflict)},
	{"TransformationFailure", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestTransformationFailure(ctx, t, s)
	}},

	{"Watch", plain(storagetesting.RunTestWatch)},
	{"ClusterScopedWatch", plain(storagetesting.RunTestClusterScopedWatch)},
	{"NamespaceScopedWatch", plain(storagetesting.RunTestNamespaceScopedWatch)},
	{"DeleteTriggerWatch", plain(storagetesting.RunTestDeleteTriggerWatch)},
	{"WatchFromNonZero", plain(storagetesting.RunTestWatchFromNonZero)},
	{"DelayedWatchDelivery", plain(storagetesting.RunTestDelayedWatchDelivery)},
	{"WatchError", func(ctx context.Context, t *testing.T, s *store) { storagetesting.RunTestWatchError(ctx, t, s) }},
	{"WatchContextCancel", plain(storagetesting.RunTestWatchContextCancel)},
	{"WatcherTimeout", plain(storagetesting.RunTestWatcherTimeout)},
	{"WatchDeleteEventObjectHaveLatestRV", plain(storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV)},
	{"WatchInitializationSignal", plain(storagetesting.RunTestWatchInitializationSignal)},
	{"ProgressNotify", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunOptionalTestProgressNotify(ctx, t, s, s.increaseRevision)
	}},
	{"WatchDispatchBookmarkEvents", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestWatchDispatchBookmarkEvents(ctx, t, s, false)
	}},
	{"SendInitialEventsBackwardCompatibility", plain(storagetesting.RunSendInitialEventsBackwardCompatibility)},
	{"WatchSemantics", plain(storagetesting.RunWatchSemantics)},
	{"WatchSemanticInitialEventsExtended", plain(storagetesting.RunWatchSemanticInitialEventsExtended)},
	{"WatchListMatchSingle", plain(storagetesting.RunWatchListMatchSingle)},
	{"WatchErrorIsBlockingFurtherEvents", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunWatchErrorIsBlockingFurtherEvents(ctx, t, s)
	}},

	// The last tests compact, and others watch from the first revision.
	{"List", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestList(ctx, t, s, s.compact, false, s.lists)
	}},
	{"CompactRevision", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestCompactRevision(ctx, t, s, s.increaseRevision, s.compact)
	}},
	{"ListInconsistentContinuation", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestListInconsistentContinuation(ctx, t, s, s.compact)
	}},
	{"WatchFromZero", func(ctx context.Context, t *testing.T, s *store) {
		storagetesting.RunTestWatchFromZero(ctx, t, s, s.compact)
	}},
}

// plain adapts a test that needs only a storage.Interface.
func plain(test func(context.Context, *testing.T, storage.Interface)) func(context.Context, *testing.T, *store) {
	return func(ctx context.Context, t *testing.T, s *store) { test(ctx, t, s) }
}

// TestStore runs all these tests twice: with paginated lists, and with streamed lists.
func TestStore(t *testing.T) {
	etcdfeature.DefaultFeatureSupportChecker = etcdfeature.NewDefaultFeatureSupportChecker()
	streams := uint64(0)
	for _, test := range storeTests {
		for _, stream := range []bool{false, true} {
			t.Run(test.name+map[bool]string{false: "/pages", true: "/stream"}[stream], func(t *testing.T) {
				featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate,
					features.EtcdRangeStream, stream)
				s := newStore(t)
				test.run(t.Context(), t, s)
				streams += s.requests.GetStreamReadsAndReset()
			})
		}
	}
	everyTest := flag.Lookup("test.run").Value.String() == ""
	if everyTest && streams == 0 || !etcdfeature.DefaultFeatureSupportChecker.Supports(storage.RangeStream) {
		t.Errorf("Kubernetes takes the server for one without RangeStream")
	}
}

// storedWell checks an object's stored representation.
func (s *store) storedWell(ctx context.Context, t *testing.T, key string) {
	t.Helper()
	r, err := s.client.KV.Get(ctx, s.prefix+key)
	if err != nil || len(r.Kvs) != 1 {
		t.Fatalf("%s is stored as %v, %v", key, r, err)
	}
	o, err := runtime.Decode(codec, r.Kvs[0].Value[len(valuePrefix):])
	if err != nil {
		t.Fatal(err)
	}
	if pod := o.(*example.Pod); pod.ResourceVersion != "" {
		t.Errorf("%s is stored with a revision: %+v", key, pod.ObjectMeta)
	}
}

// increaseRevision writes a key that is not a pod.
func (s *store) increaseRevision(ctx context.Context, t *testing.T) int64 {
	t.Helper()
	r, err := s.client.KV.Put(ctx, "other", "value")
	if err != nil {
		t.Fatal(err)
	}
	return r.Header.Revision
}

// compact compacts using the protocol of the API servers, and waits until the store has noticed it.
func (s *store) compact(ctx context.Context, t *testing.T, resourceVersion string) {
	t.Helper()
	revision, err := storage.APIObjectVersioner{}.ParseResourceVersion(resourceVersion)
	if err != nil {
		t.Fatal(err)
	}
	version, _, _, err := etcd3.Compact(ctx, s.client.Client, 0, int64(revision))
	if err != nil {
		_, _, _, err = etcd3.Compact(ctx, s.client.Client, version, int64(revision))
	}
	if err != nil {
		t.Fatal(err)
	}
	deadline := time.Now().Add(patience)
	for s.compactRevision() != int64(revision) {
		if time.Now().After(deadline) {
			t.Fatalf("the store takes %d for compacted, and not %d", s.compactRevision(), revision)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// anyCalls accepts any number of requests from the store, which is an implementation detail.
func anyCalls(*testing.T, uint64, uint64) {}
