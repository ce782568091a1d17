// Package kube models how Kubernetes' API servers use the store: they update objects by compare-and-swap, list them in
// pages, and watch them with their previous values.
package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// ErrWrongResult marks a response or an event that no correct server sends.
var ErrWrongResult = errors.New("wrong result")

// Kind describes objects.
type Kind struct {
	Name, Prefix string
	Key          func(object int) []byte
	Size         func(object int) int // of a value
}

// Resource is the objects of one kind, which are numbered from zero.
type Resource struct {
	Kind
	Client  *cluster.Client
	Text    []byte // the source of values
	Retries bool   // an update is repeated after an error, until its context ends

	Versions atomic.Int64 // how many were written
	Failed   atomic.Int64 // attempts with an unknown outcome
	Writes   Timings      // the caller adds the updates that Watches must receive
	Watches  []*Watch

	objects []objectState
}

// objectState is locked during an update, so that only the compare of a retry can fail.
type objectState struct {
	sync.Mutex
	revision, version int64
}

// NewResource returns objects that do not exist yet. ReadStates finds those of a reused store.
func NewResource(kind Kind, objects int, client *cluster.Client) *Resource {
	return &Resource{Kind: kind, Client: client, Text: objectText(), objects: make([]objectState, objects)}
}

// Len returns the number of objects.
func (r *Resource) Len() int { return len(r.objects) }

// Exists reports whether an object was created. Call it while the object is not being written.
func (r *Resource) Exists(object int) bool { return r.objects[object].version > 0 }

// Revision returns the revision of the latest write. Call it while no object is being written.
func (r *Resource) Revision() (latest int64) {
	for i := range r.objects {
		latest = max(latest, r.objects[i].revision)
	}
	return latest
}

// value depends only on its arguments, so that the values of a reused store can be verified.
func (r *Resource) value(object int, version int64) []byte {
	size := r.Size(object)
	at := rand.NewPCG(uint64(object), uint64(version)).Uint64() % uint64(len(r.Text)-size)
	return r.Text[at:][:size]
}

func (r *Resource) objectOf(key []byte) (int, error) {
	object, err := strconv.Atoi(string(key[bytes.LastIndexByte(key, '-')+1:]))
	if err != nil || object >= len(r.objects) {
		return 0, fmt.Errorf("%w: unknown key %q", ErrWrongResult, key)
	}
	return object, nil
}

// verify checks that kv is the given version of an object.
func (r *Resource) verify(kv *mvccpb.KeyValue, object int, version int64) error {
	if kv.GetVersion() != version {
		return fmt.Errorf("%w: %s has version %d, want %d", ErrWrongResult, r.Key(object), kv.GetVersion(), version)
	}
	if !bytes.Equal(kv.GetValue(), r.value(object, version)) {
		return fmt.Errorf("%w: version %d of %s has another value", ErrWrongResult, version, r.Key(object))
	}
	return nil
}

// Get reads an object, which must exist.
func (r *Resource) Get(ctx context.Context, object int) error {
	response, err := r.Client.KV().Range(ctx, &pb.RangeRequest{Key: r.Key(object)})
	if err == nil && len(response.Kvs) != 1 {
		return fmt.Errorf("%w: key %s is missing", ErrWrongResult, r.Key(object))
	}
	return err
}

// Update writes the next version of the objects in one compare-and-swap, and returns its revision. The objects must be
// sorted, or two calls could deadlock.
func (r *Resource) Update(ctx context.Context, objects ...int) (revision int64, err error) {
	for _, object := range objects {
		r.objects[object].Lock()
		defer r.objects[object].Unlock()
	}
	revision, err = r.swap(ctx, r.updateRequest(objects))
	if err != nil {
		return 0, fmt.Errorf("update %s: %w", r.Key(objects[0]), err)
	}
	for _, object := range objects {
		r.advance(object, revision)
	}
	return revision, nil
}

func (r *Resource) swap(ctx context.Context, request *pb.TxnRequest) (revision int64, _ error) {
	for isRetry := false; ; isRetry = true {
		response, err := r.Client.KV().Txn(ctx, request)
		if err != nil {
			r.Failed.Add(1)
			if !r.Retries || ctx.Err() != nil {
				return 0, err
			}
			load.Sleep(ctx, cluster.RetryPause)
			continue
		}
		if response.Succeeded {
			return response.Header.Revision, nil
		}
		current := response.Responses[0].GetResponseRange().GetKvs()
		if !isRetry || len(current) != 1 {
			return 0, fmt.Errorf("%w: unexpected conflict", ErrWrongResult)
		}
		return current[0].ModRevision, nil // an earlier attempt was applied
	}
}

func (r *Resource) updateRequest(objects []int) *pb.TxnRequest {
	first := objects[0]
	request := swapRequest(r.Key(first), r.objects[first].revision)
	for _, object := range objects {
		put := &pb.PutRequest{Key: r.Key(object), Value: r.value(object, r.objects[object].version+1)}
		request.Success = append(request.Success, cluster.PutOp(put))
	}
	return request
}

// swapRequest succeeds if the key has the given ModRevision, and otherwise gets the key.
func swapRequest(key []byte, revision int64) *pb.TxnRequest {
	return &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD, Result: pb.Compare_EQUAL,
			TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}},
	}
}

// advance records a write. The caller has locked the object.
func (r *Resource) advance(object int, revision int64) {
	state := &r.objects[object]
	state.revision = max(state.revision, revision)
	state.version++
	r.Versions.Add(1)
}

// WriteSmall gives each object a version of EventBytes, in one transaction without a compare. Such versions fail
// verification, and the objects must not be updated meanwhile.
func (r *Resource) WriteSmall(ctx context.Context, objects []int) error {
	request := &pb.TxnRequest{}
	for _, object := range objects {
		put := &pb.PutRequest{Key: r.Key(object), Value: Value(EventBytes)}
		request.Success = append(request.Success, cluster.PutOp(put))
	}
	response, err := r.Client.KV().Txn(ctx, request)
	if err != nil {
		return err
	}
	for _, object := range objects {
		r.objects[object].Lock()
		r.advance(object, response.Header.Revision)
		r.objects[object].Unlock()
	}
	return nil
}
