package rpc

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// noteQueueKey notes the key that a lock or election call writes. The client chooses name, key and lease ID freely, so
// only the store can tell whether it is the key of a lock, and only before the call.
func (s *queues) noteQueueKey(ctx context.Context, request any) {
	note, key := audit.NoteOf(ctx), audit.QueueKeyOf(request)
	note.Key = audit.KeyOf(request) // a proxy may have an audit log, even if this member has none
	if key == nil || !forward.WantsNote(ctx, s.config.Audit) {
		return
	}
	note.Key = key
	name, id, ok := audit.SplitLockKey(key)
	if !ok {
		return
	}
	isLock, _ := forward.Step[bool]{
		Local:   func(ctx context.Context) (bool, error) { return s.isLockKey(ctx, key, id) },
		AtProxy: func(ctx context.Context, p forward.Client) (bool, error) { return isLockKeyAt(ctx, p, key, id) },
	}.Run(ctx, s.forwarder)
	if isLock || ctx.Err() != nil {
		note.Key = name
	}
}

// isLockKey reports whether a lease exists, and the key is new or attached to it.
func (s *queues) isLockKey(ctx context.Context, key []byte, id int64) (bool, error) {
	if _, exists := s.store.Lease(id); !exists { // it may have been granted just now
		if err := s.reads.AwaitReadable(ctx, false); err != nil {
			return false, err
		}
	}
	if _, exists := s.store.Lease(id); !exists {
		return false, nil
	}
	got, err := s.store.Range(kv.RangeRequest{Key: key})
	return err == nil && (len(got.KVs) == 0 || got.KVs[0].Lease == id), err
}

func isLockKeyAt(ctx context.Context, p forward.Client, key []byte, id int64) (bool, error) {
	r := p.Call(ctx, pb.Lease_LeaseTimeToLive_FullMethodName, &pb.LeaseTimeToLiveRequest{ID: id})
	lease, err := forward.DecodeReply(ctx, p.Forwarder, r, &pb.LeaseTimeToLiveResponse{})
	if err != nil || lease.TTL < 0 {
		return err != nil, err // in doubt, the lease stays secret
	}
	r = p.Call(ctx, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: key})
	got, err := forward.DecodeReply(ctx, p.Forwarder, r, &pb.RangeResponse{})
	return len(got.Kvs) == 0 || got.Kvs[0].Lease == id, err
}

// auditKeyBytes is the per-key memory overhead in the audit note of a lease revocation.
const auditKeyBytes = 160

// noteLeaseKeys notes the keys that revoking a lease deletes.
func (s *LeaseService) noteLeaseKeys(ctx context.Context, id int64) error {
	if !forward.WantsNote(ctx, s.config.Audit) || callctx.IsApplied(ctx) {
		return nil
	}
	if err := s.reads.AwaitReadable(ctx, false); err != nil { // a member that lags would miss keys
		return err
	}
	note := audit.NoteOf(ctx)
	var err error
	s.store.VisitLeaseKeys(id, func(text string) bool {
		if err = budget.Of(ctx).Take(int64(auditKeyBytes + len(text))); err != nil {
			return false
		}
		key := []byte(text)
		o := audit.Operation{Name: "delete", Range: audit.Range{Key: key}}
		if name, of, ok := audit.SplitLockKey(key); ok && of == id {
			o.Name, o.Key = "unlock", name
		}
		note.Operations = append(note.Operations, o)
		return true
	})
	return err
}
