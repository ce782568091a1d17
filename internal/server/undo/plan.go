package undo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Action is what happens to a key.
type Action string

// The actions. The last two are found only by Apply.
const (
	ActionRestore  Action = "restore" // put a deleted key
	ActionRevert   Action = "revert"  // overwrite a changed key
	ActionDelete   Action = "delete"  // delete a new key
	ActionSkip     Action = "skip"
	ActionConflict Action = "conflict"
	ActionTooLarge Action = "too-large"
)

const (
	reasonExpired = "its lease has expired"
	reasonLock    = "a lock or election key: see --include-leased"
	reasonLeased  = "it has a new lease: see --include-leased"
)

// scansMax is how many times the current state is read if compactions interrupt that. Then the command fails.
const scansMax = 5

// Change is what the plan does to one key. Bytes are base64 in JSON, as in etcd's responses.
type Change struct {
	Action      Action `json:"action"`
	Key         []byte `json:"key"`
	Value       []byte `json:"value,omitempty"`
	Lease       int64  `json:"lease,omitempty"`
	ModRevision int64  `json:"mod_revision"` // in the preview; 0 if the key did not exist
	Reason      string `json:"reason,omitempty"`
	Current     string `json:"-"` // an excerpt of the value in the preview
	Created     int64  `json:"-"` // the create revision at the target
}

// makePlan fills u.plan with the differences between u.old and the current state.
func (u *Undo) makePlan(ctx context.Context) error {
	var current spool[kv.KeyValue]
	defer current.reset()
	defer u.old.reset()
	if err := u.readCurrent(ctx, &current); err != nil {
		return err
	}
	var terminating int64
	err := join(&u.old, &current, func(old, now *kv.KeyValue) error {
		if now != nil && (u.OnlyDeleted || old != nil && old.Lease == now.Lease && bytes.Equal(old.Value, now.Value)) {
			u.Report.Unchanged++
			return ctx.Err()
		}
		c := newChange(old, now)
		reason, err := u.skipReason(ctx, c, now)
		if err != nil {
			return err
		}
		if reason != "" {
			c.Action, c.Reason = ActionSkip, reason
		}
		if old != nil {
			c.Created = old.CreateRevision
		}
		if c.Action == ActionRestore && u.isKubernetes() && isTerminating(c.Value) {
			terminating++
		}
		u.Report.count(c)
		return cmp.Or(ctx.Err(), u.plan.add(c))
	})
	if err != nil || !u.isKubernetes() {
		return err
	}
	if terminating > 0 {
		u.warn("at that revision Kubernetes was already deleting %s, and will do so again: choose an earlier one",
			humanize.Comma(terminating)+" "+english.PluralWord(int(terminating), "object", ""))
	}
	return u.sortByCreation()
}

func (u *Undo) readCurrent(ctx context.Context, to *spool[kv.KeyValue]) error {
	for range scansMax {
		now, err := u.reader.Header(ctx, u.Keys)
		if err != nil {
			return err
		}
		u.Report.PreviewRevision = now.GetRevision()
		err = u.reader.Scan(ctx, u.Keys, now.GetRevision(), u.addSelected(to))
		if !u.conn.FailedWith(err, rpctypes.ErrGRPCCompacted) {
			return err
		}
		to.reset()
	}
	return errors.New("compactions interrupted each read of the range, and nothing was changed: undo it in parts")
}

// join is a full outer merge join by key. A side that lacks the key is nil.
func join(left, right *spool[kv.KeyValue], visit func(l, r *kv.KeyValue) error) error {
	nextLeft, nextRight := left.reader(), right.reader()
	l, leftErr := nextLeft()
	r, rightErr := nextRight()
	var err error
	for cmp.Or(err, leftErr, rightErr) == nil && (l != nil || r != nil) {
		switch {
		case r == nil || l != nil && bytes.Compare(l.Key, r.Key) < 0:
			err = visit(l, nil)
			l, leftErr = nextLeft()
		case l == nil || !bytes.Equal(l.Key, r.Key):
			err = visit(nil, r)
			r, rightErr = nextRight()
		default:
			err = visit(l, r)
			l, leftErr = nextLeft()
			r, rightErr = nextRight()
		}
	}
	return cmp.Or(err, leftErr, rightErr)
}

func newChange(old, now *kv.KeyValue) *Change {
	if now == nil {
		return &Change{Action: ActionRestore, Key: old.Key, Value: old.Value, Lease: old.Lease}
	}
	c := &Change{Action: ActionDelete, Key: now.Key, ModRevision: now.ModRevision, Current: Excerpt(now.Value)}
	if old != nil {
		c.Action, c.Value, c.Lease = ActionRevert, old.Value, old.Lease
	}
	return c
}

// skipReason returns why a change is unsafe because of a lease, or "".
func (u *Undo) skipReason(ctx context.Context, c *Change, now *kv.KeyValue) (string, error) {
	// Without its lease, the key would never expire.
	if c.Lease != 0 {
		if exists, err := u.reader.leaseExists(ctx, c.Lease); !exists {
			return reasonExpired, err
		}
	}
	switch {
	case u.IncludeLeased:
	// A session that has released a lock would hold it again without knowing, for as long as it lives.
	case c.Lease != 0 && bytes.HasSuffix(c.Key, fmt.Appendf(nil, "/%x", c.Lease)):
		return reasonLock, nil
	// Taking a lock from its holder would break mutual exclusion.
	case now != nil && now.Lease != 0 && now.Lease != c.Lease:
		return reasonLeased, nil
	}
	return "", nil
}
