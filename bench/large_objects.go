package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	podBytes, nodeLeaseBytes = 20_000, 500
	nodeLeasesPrefix         = registryPrefix + "leases/"
	nodeLeaseInterval        = 10 * time.Second
)

// errWrongResult always fails the run.
var errWrongResult = errors.New("wrong result")

func nodeLeaseKey(node int) []byte {
	return fmt.Appendf(nil, "%skube-node-lease/node-%08d", nodeLeasesPrefix, node)
}

// resource is the objects of one kind. As in kube-apiserver, it has its own connection to each member, which its
// writes, lists and watch share.
type resource struct {
	name, prefix string
	key          func(object int) []byte
	size         int     // of a value
	text         []byte  // the source of values
	rate         float64 // updates per second
	next         func() (object int)
	client       *storeClient
	objects      []objectState

	versions atomic.Int64 // how many were written
	failed   atomic.Int64 // updates with an unknown outcome
	writes   timings
	watches  []*resourceWatch
}

// objectState is locked during a write, so that only the compare of a retry can fail.
type objectState struct {
	sync.Mutex
	revision, version int64
}

// partlyRandomText returns objectText with a percentage of it replaced by random bytes.
func partlyRandomText(percent int) []byte {
	text, random := slices.Clone(objectText()), rand.NewChaCha8([32]byte{})
	for chunk := range slices.Chunk(text, nodeLeaseBytes) {
		random.Read(chunk[:len(chunk)*percent/100])
	}
	return text
}

// value depends only on its arguments, so that the values of a reused store can be verified.
func (s *resource) value(object int, version int64) []byte {
	at := rand.NewPCG(uint64(object), uint64(version)).Uint64() % uint64(len(s.text)-s.size)
	return s.text[at:][:s.size]
}

func (s *resource) objectOf(key []byte) (int, error) {
	object, err := strconv.Atoi(string(key[bytes.LastIndexByte(key, '-')+1:]))
	if err != nil || object >= len(s.objects) {
		return 0, fmt.Errorf("%w: unknown key %q", errWrongResult, key)
	}
	return object, nil
}

// verify checks that kv is the given version of an object.
func (s *resource) verify(kv *mvccpb.KeyValue, object int, version int64) error {
	if kv.GetVersion() != version {
		return fmt.Errorf("%w: %s has version %d, want %d", errWrongResult, s.key(object), kv.GetVersion(), version)
	}
	if !bytes.Equal(kv.GetValue(), s.value(object, version)) {
		return fmt.Errorf("%w: version %d of %s has another value", errWrongResult, version, s.key(object))
	}
	return nil
}

// readStates reads the revision and version of each object.
func (s *resource) readStates(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	request := &pb.RangeRequest{Key: []byte(s.prefix), RangeEnd: prefixEnd(s.prefix), Limit: 10_000, KeysOnly: true}
	for {
		page, err := retry(ctx, s.client.kv().Range, request)
		if err != nil {
			return fmt.Errorf("list the keys of %s: %w", s.name, err)
		}
		for _, kv := range page.Kvs {
			object, err := s.objectOf(kv.Key)
			if err != nil {
				return err
			}
			s.objects[object].revision, s.objects[object].version = kv.ModRevision, kv.Version
		}
		if !page.More || len(page.Kvs) == 0 {
			return nil
		}
		request.Key = append(page.Kvs[len(page.Kvs)-1].Key, 0)
	}
}

// update writes the next version of the objects in one compare-and-swap, and returns its revision. It retries until ctx
// ends. The objects must be sorted, or two calls could deadlock.
func (s *resource) update(ctx context.Context, objects ...int) (revision int64, _ error) {
	for _, object := range objects {
		s.objects[object].Lock()
		defer s.objects[object].Unlock()
	}
	for isRetry := false; ; isRetry = true {
		response, err := s.client.kv().Txn(ctx, s.updateRequest(objects))
		switch {
		case err != nil:
			s.failed.Add(1)
			if sleep(ctx, largePollInterval); ctx.Err() != nil {
				return 0, fmt.Errorf("update %s: %w", s.name, err)
			}
		case response.Succeeded:
			s.advance(objects, response.Header.Revision)
			return response.Header.Revision, nil
		case !isRetry || len(response.Responses[0].GetResponseRange().GetKvs()) != 1:
			return 0, fmt.Errorf("%w: unexpected conflict on %s", errWrongResult, s.key(objects[0]))
		default: // an earlier attempt was applied
			revision = response.Responses[0].GetResponseRange().Kvs[0].ModRevision
			s.advance(objects, revision)
			return revision, nil
		}
	}
}

func (s *resource) updateRequest(objects []int) *pb.TxnRequest {
	var request *pb.TxnRequest
	for _, object := range objects {
		state := &s.objects[object]
		put := &pb.PutRequest{Key: s.key(object), Value: s.value(object, state.version+1)}
		if request == nil {
			request = swapRequest(put, state.revision)
		} else {
			request.Success = append(request.Success, putOp(put)...)
		}
	}
	return request
}

func (s *resource) advance(objects []int, revision int64) {
	for _, object := range objects {
		state := &s.objects[object]
		state.revision, state.version = revision, state.version+1
	}
	s.versions.Add(int64(len(objects)))
}
