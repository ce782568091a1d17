package rpc

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/audit"
	"github.com/balsa-raft/balsa/server/internal/auditing"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// wantsNote reports whether the audit log of the member that the client has called needs the call's auditing.Note.
func wantsNote(ctx context.Context, local *auditing.Auditor) bool {
	if origin, ok := rpcinfo.OriginOf(ctx); ok {
		return origin.WantsNote
	}
	method, _ := grpc.Method(ctx)
	isCostly := method == pb.Lease_LeaseRevoke_FullMethodName
	return local != nil && (!isCostly || local.Wants(method, nil, audit.OK))
}

// noteQueueKey notes the key that a lock or election call writes. The client chooses name, key and lease ID freely, so
// only the store can tell whether it is the key of a lock, and only before the call.
func (s *queues) noteQueueKey(ctx context.Context, request any) {
	key := auditing.QueueKeyOf(request)
	if key == nil || !wantsNote(ctx, s.Config.Audit) {
		return
	}
	note := auditing.NoteOf(ctx)
	note.Key = key
	name, id, ok := auditing.SplitLockKey(key)
	if !ok {
		return
	}
	// it may have been granted just now
	if _, exists := s.Store.Lease(id); !exists && s.AwaitReadable(ctx, false) != nil {
		return
	}
	if _, exists := s.Store.Lease(id); !exists {
		return
	}
	got, err := s.Store.Range(kv.RangeRequest{Key: key})
	if err == nil && (len(got.KVs) == 0 || got.KVs[0].Lease == id) {
		note.Key = name
	}
}

// auditKeyBytes is the per-key memory overhead in the audit note of a lease revocation.
const auditKeyBytes = 160

// noteLeaseKeys notes the keys that revoking a lease deletes.
func (s *LeaseService) noteLeaseKeys(ctx context.Context, id int64) error {
	if !wantsNote(ctx, s.Config.Audit) {
		return nil
	}
	if err := s.AwaitReadable(ctx, false); err != nil { // a member that lags would miss keys
		return err
	}
	note := auditing.NoteOf(ctx)
	var err error
	s.Store.VisitLeaseKeys(id, func(text string) bool {
		if err = memory.Of(ctx).Take(int64(auditKeyBytes + len(text))); err != nil {
			return false
		}
		key := []byte(text)
		o := audit.Operation{Name: "delete", Range: audit.Range{Key: key}}
		if name, of, ok := auditing.SplitLockKey(key); ok && of == id {
			o.Name, o.Key = "unlock", name
		}
		note.Operations = append(note.Operations, o)
		return true
	})
	return err
}
