package kubernetes

import (
	"context"
	"fmt"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.uber.org/zap"
	"k8s.io/apimachinery/pkg/api/apitesting"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apiserver/pkg/apis/example"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/utils/clock"
)

// valuePrefix is prepended to every value that Kubernetes' tests store.
const valuePrefix = "test!"

var (
	scheme = runtime.NewScheme()
	codec  = apitesting.TestCodec(serializer.NewCodecFactory(scheme), examplev1.SchemeGroupVersion)
)

func init() {
	metav1.AddToGroupVersion(scheme, metav1.SchemeGroupVersion)
	utilruntime.Must(example.AddToScheme(scheme))
	utilruntime.Must(examplev1.AddToScheme(scheme))
}

// store is Kubernetes' store of pods, over an empty cluster.
type store struct {
	storage.Interface
	compactRevision func() int64
	client          *kubernetes.Client
	requests        *storagetesting.KVRecorder
	lists           *storagetesting.KubernetesRecorder
	transformer     *changeable
	prefix          string // prefix of all its keys
}

// stores counts the stores. Each has its own prefix, because some tests watch from the first revision.
var stores int

func newStore(t *testing.T) *store {
	t.Helper()
	client, err := kubernetes.New(clientv3.Config{Endpoints: endpoints(t), DialTimeout: patience, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if _, err := client.Delete(t.Context(), "\x00", clientv3.WithFromKey()); err != nil {
		t.Fatal(err)
	}
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	requests := storagetesting.NewKVRecorder(client.KV, lists)
	client.Kubernetes, client.KV = lists, requests

	leases := etcd3.NewDefaultLeaseManagerConfig()
	leases.ReuseDurationSeconds = 1 // as in Kubernetes' own tests, which wait for a lease to end
	versioner := storage.APIObjectVersioner{}
	compactor := etcd3.NewCompactor(client.Client, 0, clock.RealClock{}, nil)
	t.Cleanup(compactor.Stop)
	transformer := &changeable{now: storagetesting.NewPrefixTransformer([]byte(valuePrefix), false)}
	stores++
	prefix := fmt.Sprintf("/store%d", stores)
	s, err := etcd3.New(client, compactor, codec,
		func() runtime.Object { return &example.Pod{} }, func() runtime.Object { return &example.PodList{} },
		prefix, "/pods/", schema.GroupResource{Resource: "pods"}, transformer, leases,
		etcd3.NewDefaultDecoder(codec, versioner), versioner)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return &store{s, s.CompactRevision, client, requests, lists, transformer, prefix}
}

// changeable is a transformer that a test can change while the store uses it.
type changeable struct {
	mu  sync.Mutex
	now value.Transformer
}

func (c *changeable) current() value.Transformer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *changeable) set(next value.Transformer) (undo func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.now
	c.now = next
	return func() { c.set(before) }
}

func (c *changeable) TransformFromStorage(ctx context.Context, data []byte, of value.Context) ([]byte, bool, error) {
	return c.current().TransformFromStorage(ctx, data, of)
}

func (c *changeable) TransformToStorage(ctx context.Context, data []byte, of value.Context) ([]byte, error) {
	return c.current().TransformToStorage(ctx, data, of)
}

// UpdatePrefixTransformer lets Kubernetes' tests corrupt stored values.
func (s *store) UpdatePrefixTransformer(modify storagetesting.PrefixTransformerModifier) func() {
	changed := *s.transformer.current().(*storagetesting.PrefixTransformer)
	return s.transformer.set(modify(&changed))
}
