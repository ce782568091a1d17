package etcddata

import (
	"bytes"
	"errors"
	"fmt"
	"maps"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/store/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// leaseTTLMin is etcd's minimum lease TTL with default settings, in seconds.
const leaseTTLMin = 2

// alarm is an etcd alarm. While it is active, etcd rejects some of the requests in its log.
type alarm struct {
	member uint64
	kind   pb.AlarmType
}

type alarms map[alarm]struct{}

func (a alarms) set(r *pb.AlarmRequest) {
	switch r.Action {
	case pb.AlarmRequest_ACTIVATE:
		a[alarm{r.MemberID, r.Alarm}] = struct{}{}
	case pb.AlarmRequest_DEACTIVATE:
		delete(a, alarm{r.MemberID, r.Alarm})
	}
}

// Corrupt reports whether etcd has raised the CORRUPT alarm.
func (a alarms) Corrupt() bool {
	for one := range a {
		if one.kind == pb.AlarmType_CORRUPT {
			return true
		}
	}
	return false
}

// Replay applies entries of etcd's WAL to a store that was loaded from its db.
type Replay struct {
	// HashPassword, if set, hashes the passwords that etcd 3.4 logs in plaintext. Salts are random, so set it only if
	// all members get a copy of this one store.
	HashPassword func(string) ([]byte, error)

	store *kv.Store
	alarms
}

// Replay returns a Replay for the store that Load has returned.
func (db *DB) Replay(store *kv.Store) *Replay {
	return &Replay{store: store, alarms: maps.Clone(db.alarms)}
}

// Apply applies the next entries.
func (r *Replay) Apply(entries []Entry) error {
	for _, e := range entries {
		if e.Kind != 0 || len(e.Data) == 0 || isV2Request(e.Data) {
			continue
		}
		var request pb.InternalRaftRequest
		if err := proto.Unmarshal(e.Data, &request); err != nil {
			return fmt.Errorf("entry %d of its WAL: %w", e.Index, err)
		}
		if err := r.request(&request); err != nil {
			return fmt.Errorf("entry %d of its WAL: %w", e.Index, err)
		}
	}
	return nil
}

// isV2Request reports whether an entry is for etcd's v2 store, which has only the members' names and URLs. v3 requests
// have no field 2.
func isV2Request(data []byte) (old bool) {
	err := fields(data, func(n protowire.Number, _ uint64, _ []byte) { old = old || n == 2 })
	return old && err == nil
}

// writesV2Key reports whether an entry is a request for a client's key in the v2 store.
func writesV2Key(data []byte) bool {
	if !isV2Request(data) {
		return false
	}
	request, _ := field(data, 2) // isV2Request has parsed it
	path, _ := field(request, 3)
	return bytes.HasPrefix(path, []byte("/1/"))
}

// request applies a request if etcd would have applied it.
func (r *Replay) request(q *pb.InternalRaftRequest) error {
	c, ok, err := r.command(q)
	if err != nil || !ok {
		return err
	}
	if r.rejected(&c) || !r.setCaller(&c, q.Header) {
		return nil
	}
	// What the store rejects, etcd rejected too. The entry has no index: it is not in a Balsa log.
	return r.store.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		yield(balsa.NewEntry[kv.Command, kv.Response](0, 0, c, nil))
	})
}

// command converts a request to a store command. ok is false if the request does not affect the store.
func (r *Replay) command(q *pb.InternalRaftRequest) (c kv.Command, ok bool, err error) {
	switch {
	case q.Put != nil:
		c.Put = etcdapi.PutRequest(q.Put)
	case q.DeleteRange != nil:
		c.DeleteRange = etcdapi.DeleteRangeRequest(q.DeleteRange)
	case q.Txn != nil:
		c.Txn = etcdapi.TxnRequest(q.Txn)
	case q.Compaction != nil:
		c.Compact = &kv.CompactRequest{Revision: q.Compaction.Revision}
	case q.LeaseGrant != nil:
		c.LeaseGrant = &kv.LeaseGrantRequest{ID: q.LeaseGrant.ID, TTL: max(q.LeaseGrant.TTL, leaseTTLMin)}
	case q.LeaseRevoke != nil:
		c.LeaseRevoke = &kv.LeaseRevokeRequest{ID: q.LeaseRevoke.ID}
	case q.Alarm != nil:
		r.alarms.set(q.Alarm)
		return c, false, nil
	default:
		if c.Auth, err = authChange(q, r.loggedHash); c.Auth == nil && err == nil {
			err = checkKnown(q)
		}
		return c, c.Auth != nil, err
	}
	return c, true, nil
}

// checkKnown rejects a request of a kind that is newer than this version, because it may change keys.
func checkKnown(q *pb.InternalRaftRequest) error {
	if unknown := q.ProtoReflect().GetUnknown(); len(unknown) > 0 {
		return errors.New("a newer etcd wrote it: use a newer Balsa, or save a snapshot from that etcd")
	}
	return nil
}

// rejected reports whether etcd rejected the command because of an alarm.
func (r *Replay) rejected(c *kv.Command) bool {
	full := false
	for a := range r.alarms {
		switch a.kind {
		case pb.AlarmType_CORRUPT:
			return c.Auth == nil
		case pb.AlarmType_NOSPACE:
			full = true
		}
	}
	return full && (c.Put != nil || c.LeaseGrant != nil || c.Txn != nil && hasPut(c.Txn))
}

// hasPut reports whether a transaction contains a put, whichever branch would run.
func hasPut(t *kv.TxnRequest) bool {
	for _, ops := range [][]kv.Op{t.Success, t.Failure} {
		for i := range ops {
			if ops[i].Put != nil || ops[i].Txn != nil && hasPut(ops[i].Txn) {
				return true
			}
		}
	}
	return false
}
