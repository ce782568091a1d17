package server

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/audit"
	"github.com/balsa-raft/balsa/server/concurrencypb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// auditNote is what the audit entry of a unary call needs beyond its request and response.
type auditNote struct {
	user       string            // if the member learned who it is only after the call had started
	key        []byte            // replaces the key of the request
	operations []audit.Operation // the keys that a lease revocation deletes
}

// auditNoteKey is the key of the *auditNote in a call's context.
type auditNoteKey struct{}

// auditNoteOf returns a note that nobody reads if the context is not that of a unary call.
func auditNoteOf(ctx context.Context) *auditNote {
	if n, ok := ctx.Value(auditNoteKey{}).(*auditNote); ok {
		return n
	}
	return &auditNote{}
}

func (n *auditNote) complete(e *audit.Entry) {
	e.User = cmp.Or(e.User, n.user)
	if n.key != nil {
		e.Key = n.key
	}
	e.Operations = append(e.Operations, n.operations...)
}

// noteQueueKey notes the key that a lock or election call writes. The client chooses name, key and lease ID freely, so
// only the store can tell whether it is the key of a lock, and only before the call.
func (s *queues) noteQueueKey(ctx context.Context, request any) {
	key := queueKeyOf(request)
	if s.config.audit == nil || key == nil {
		return
	}
	note := auditNoteOf(ctx)
	note.key = key
	name, id, ok := splitLockKey(key)
	if !ok {
		return
	}
	if _, exists := s.store.Lease(id); !exists && s.ready(ctx, false) != nil { // it may have been granted just now
		return
	}
	if _, exists := s.store.Lease(id); !exists {
		return
	}
	got, err := s.store.Range(kv.RangeRequest{Key: key})
	if err == nil && (len(got.KVs) == 0 || got.KVs[0].Lease == id) {
		note.key = name
	}
}

// queueKeyOf returns the key that a request writes, or nil if it writes none or one with a new random lease ID.
func queueKeyOf(request any) []byte {
	var name []byte
	var lease int64
	switch r := request.(type) {
	case *concurrencypb.UnlockRequest:
		return r.Key
	case *concurrencypb.ProclaimRequest:
		return r.Leader.GetKey()
	case *concurrencypb.ResignRequest:
		return r.Leader.GetKey()
	case *concurrencypb.LockRequest:
		name, lease = r.Name, r.Lease
	case *concurrencypb.CampaignRequest:
		name, lease = r.Name, r.Lease
	}
	if lease == 0 {
		return nil
	}
	return fmt.Appendf(nil, "%s/%x", name, lease)
}

// secretIDDigits is the length from which a lease ID is kept out of the log. Shorter ones can be guessed anyway, and
// would let a client create /users/42 as the lock /users.
const secretIDDigits = 6

// splitLockKey splits NAME/ID, where ID is a lease ID in hexadecimal that is worth hiding.
func splitLockKey(key []byte) (name []byte, id int64, ok bool) {
	slash := bytes.LastIndexByte(key, '/')
	digits := string(key[slash+1:])
	id, err := strconv.ParseInt(digits, 16, 64)
	if err != nil || slash <= 0 || len(digits) < secretIDDigits || digits != strconv.FormatInt(id, 16) {
		return nil, 0, false
	}
	return key[:slash], id, true
}

// auditKeyBytes is what a key of a revoked lease takes in a note besides its bytes.
const auditKeyBytes = 160

// noteLeaseKeys notes the keys that revoking a lease deletes.
func (s *leaseService) noteLeaseKeys(ctx context.Context, id int64) error {
	if s.config.audit == nil || !s.config.audit.wants(pb.Lease_LeaseRevoke_FullMethodName, nil, audit.OK) {
		return nil
	}
	if err := s.ready(ctx, false); err != nil { // a member that lags would miss keys
		return err
	}
	note := auditNoteOf(ctx)
	var err error
	s.store.VisitLeaseKeys(id, func(text string) bool {
		if err = memory.Of(ctx).Take(int64(auditKeyBytes + len(text))); err != nil {
			return false
		}
		key := []byte(text)
		o := audit.Operation{Name: "delete", Range: audit.Range{Key: key}}
		if name, of, ok := splitLockKey(key); ok && of == id {
			o.Name, o.Key = "unlock", name
		}
		note.operations = append(note.operations, o)
		return true
	})
	return err
}
