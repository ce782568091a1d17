package kv

import (
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

func authChange(c auth.Change) Command { return Command{Auth: &c} }

func asUser(user string, c Command) Command {
	c.Caller = &auth.Caller{User: user, Revision: numberMax}
	return c
}

// setupUsers returns commands after which user root may do everything, and ann may read [a, d) and write [b, e).
func setupUsers() []Command {
	return []Command{
		authChange(auth.Change{Op: auth.UserAdd, User: auth.Root, Hash: b("#root")}),
		authChange(auth.Change{Op: auth.UserGrantRole, User: auth.Root, Role: auth.Root}),
		authChange(auth.Change{Op: auth.UserAdd, User: "ann", Hash: b("#ann")}),
		authChange(auth.Change{Op: auth.RoleAdd, Role: "r"}),
		authChange(auth.Change{Op: auth.RoleGrantPermission, Role: "r",
			Permission: auth.Permission{Key: "a", RangeEnd: "d"}}),
		authChange(auth.Change{Op: auth.RoleGrantPermission, Role: "r",
			Permission: auth.Permission{Key: "b", RangeEnd: "e", Access: auth.Write}}),
		authChange(auth.Change{Op: auth.UserGrantRole, User: "ann", Role: "r"}),
	}
}

// disableAuth disables authentication, whether or not there is a user who may do that.
func disableAuth(t *testing.T, s *Store) {
	t.Helper()
	p := s.Auth().Parts()
	p.Enabled = false
	var err error
	if s.auth, err = auth.Restore(p); err != nil {
		t.Fatal(err)
	}
	s.makeVisible()
}

// authCommand returns a random change of users or roles. Authentication mostly stays off, because many commands are
// rejected while it is on.
func (g *generator) authCommand() Command {
	if g.chance(3) {
		return asUser(auth.Root, authChange(auth.Change{Op: auth.Disable}))
	}
	all := append(setupUsers(),
		authChange(auth.Change{Op: auth.Enable}), authChange(auth.Change{Op: auth.Enable}),
		authChange(auth.Change{Op: auth.Enable}),
		authChange(auth.Change{Op: auth.RoleDelete, Role: "r"}),
		authChange(auth.Change{Op: auth.UserDelete, User: "ann"}),
		authChange(auth.Change{Op: auth.UserRevokeRole, User: "ann", Role: "r"}),
		authChange(auth.Change{Op: auth.UserChangePassword, User: "ann", Hash: b("#new")}),
		authChange(auth.Change{Op: auth.SetTokenKey, Key: b("key")}),
	)
	return g.withCaller(all[g.Intn(len(all))])
}

// withCaller adds a caller to a command. Half of the callers may do everything.
func (g *generator) withCaller(c Command) Command {
	switch g.Intn(8) {
	case 0:
		return c
	case 1, 2:
		return asUser("ann", c)
	case 3:
		c.Caller = &auth.Caller{User: "ann", Revision: uint64(g.Intn(20))}
		return c
	}
	return asUser(auth.Root, c)
}

// permits is the model of Permits. It checks in the order of the command's operations.
func (m *model) permits(c Command) error {
	if !m.auth.Enabled() {
		return nil
	}
	var caller auth.Caller
	if c.Caller != nil {
		caller = *c.Caller
	}
	anybody := m.auth.Authenticated(caller)
	switch {
	case c.Auth != nil, c.Caller != nil && (c.Compact != nil || c.Alarm != nil):
		return m.auth.MayAdminister(caller)
	case c.LeaseRevoke != nil && c.LeaseRevoke.Keeper != 0:
		return nil
	case c.LeaseRevoke != nil && anybody == nil:
		return m.mayWriteLease(caller, c.LeaseRevoke.ID)
	case c.LeaseRevoke != nil, c.LeaseGrant != nil, c.Txn != nil && anybody != nil:
		return anybody
	case c.Txn != nil:
		return m.permitsOps(caller, []Op{{Txn: c.Txn}})
	case c.Put != nil || c.DeleteRange != nil:
		return m.permitsOps(caller, []Op{{Put: c.Put, DeleteRange: c.DeleteRange}})
	}
	return nil
}

func (m *model) mayWriteLease(caller auth.Caller, id int64) error {
	for _, key := range m.leaseKeys(id) {
		if err := m.auth.MayWrite(caller, key, nil); err != nil && id != 0 {
			return err
		}
	}
	return nil
}

func (m *model) permitsOps(caller auth.Caller, ops []Op) (err error) {
	need := func(may func(auth.Caller, []byte, []byte) error, key, end []byte) {
		if err == nil {
			err = may(caller, key, end)
		}
	}
	for _, o := range ops {
		switch {
		case o.Range != nil:
			need(m.auth.MayRead, o.Range.Key, o.Range.RangeEnd)
		case o.Put != nil:
			need(m.auth.MayWrite, o.Put.Key, nil)
			if o.Put.PrevKV {
				need(m.auth.MayRead, o.Put.Key, nil)
			}
			if err == nil {
				err = m.mayWriteLease(caller, o.Put.Lease)
			}
		case o.DeleteRange != nil:
			need(m.auth.MayWrite, o.DeleteRange.Key, o.DeleteRange.RangeEnd)
			if o.DeleteRange.PrevKV {
				need(m.auth.MayRead, o.DeleteRange.Key, o.DeleteRange.RangeEnd)
			}
		case o.Txn != nil:
			for _, c := range o.Txn.Compare {
				need(m.auth.MayRead, c.Key, c.RangeEnd)
			}
			if err == nil {
				err = m.permitsOps(caller, slices.Concat(o.Txn.Success, o.Txn.Failure))
			}
		}
	}
	return err
}

func (m *model) changeAuth(c *auth.Change) error {
	next, err := m.auth.Change(c)
	if err == nil {
		m.auth = next
	}
	return err
}

// TestPermits: the permissions that each kind of command needs, even if they change between proposal and apply.
func TestPermits(t *testing.T) {
	leased := []Command{grant(1, 60), grant(2, 60), putLeased(1, "b"), putLeased(2, "x")}
	on := slices.Concat(leased, setupUsers(), []Command{authChange(auth.Change{Op: auth.Enable})})
	for _, test := range []struct {
		name string
		c    Command
		err  error
	}{
		{"a put", asUser("ann", put("d", "1")), nil},
		{"a put elsewhere", asUser("ann", put("a", "1")), auth.ErrPermissionDenied},
		{"an unauthenticated put", put("d", "1"), auth.ErrUserEmpty},
		{"a put that reads", asUser("ann", Command{Put: &PutRequest{Key: b("d"), PrevKV: true}}),
			auth.ErrPermissionDenied},
		{"one that may", asUser("ann", Command{Put: &PutRequest{Key: b("c"), PrevKV: true}}), nil},
		{"a put that reads, in a transaction",
			asUser("ann", txn(TxnRequest{Failure: []Op{{Put: &PutRequest{Key: b("d"), PrevKV: true}}}})),
			auth.ErrPermissionDenied},
		{"a put under a lease", asUser("ann", putLeased(1, "c")), nil},
		{"a put under a lease of others", asUser("ann", putLeased(2, "c")), auth.ErrPermissionDenied},
		{"a delete", asUser("ann", del("b", "e")), nil},
		{"a delete of more", asUser("ann", del("b", "e\x00")), auth.ErrPermissionDenied},
		{"a compare", asUser("ann", txn(TxnRequest{Compare: []Compare{{Key: b("d")}}})), auth.ErrPermissionDenied},
		{"an unauthenticated empty transaction", txn(TxnRequest{}), auth.ErrUserEmpty},
		{"the end of a lease", asUser("ann", revoke(1)), nil},
		{"the end of a lease of others", asUser("ann", revoke(2)), auth.ErrPermissionDenied},
		{"a compaction", asUser("ann", compact(2)), auth.ErrPermissionDenied},
		{"a compaction by the server", compact(2), nil},
		{"a lease", asUser("ann", grant(9, 9)), nil},
		{"an unauthenticated lease grant", grant(9, 9), auth.ErrUserEmpty},
		{"another user", asUser("ann", authChange(auth.Change{Op: auth.UserAdd, User: "bob"})),
			auth.ErrPermissionDenied},
		{"another user by root", asUser(auth.Root, authChange(auth.Change{Op: auth.UserAdd, User: "bob"})), nil},
	} {
		s := storeOf(on...)
		if r := applyOne(s, test.c); r.Err != test.err {
			t.Errorf("%s: %v, want %v", test.name, r.Err, test.err)
		}
		ofLease := test.c.LeaseRevoke != nil || test.c.Put != nil && test.c.Put.Lease != 0
		if early := Permits(s.Auth(), &test.c); early != test.err && !ofLease {
			t.Errorf("%s: asked early: %v, want %v", test.name, early, test.err)
		}
	}
}

// TestRightsOfALease: the store caches who may write the keys of a lease, until another user attaches one.
func TestRightsOfALease(t *testing.T) {
	s := storeOf(append(append(setupUsers(), grant(1, 60)), authChange(auth.Change{Op: auth.Enable}))...)
	for i, step := range []struct {
		c   Command
		err error
	}{
		{asUser("ann", putLeased(1, "b")), nil},
		{asUser("ann", putLeased(1, "c")), nil},
		{asUser(auth.Root, putLeased(1, "x")), nil},
		{asUser("ann", putLeased(1, "d")), auth.ErrPermissionDenied},
		{asUser(auth.Root, del("x")), nil},
		{asUser("ann", putLeased(1, "d")), nil},
		{asUser(auth.Root, authChange(auth.Change{Op: auth.UserRevokeRole, User: "ann", Role: "r"})), nil},
		{asUser("ann", revoke(1)), auth.ErrPermissionDenied},
	} {
		if r := applyOne(s, step.c); r.Err != step.err {
			t.Errorf("step %d: %v, want %v", i, r.Err, step.err)
		}
	}
}

// TestRightsComeFirst: a reader that sees a key also sees the auth changes from before its put.
func TestRightsComeFirst(t *testing.T) { eachStore(t, rightsComeFirst) }

func rightsComeFirst(t *testing.T, s *Store) {
	for _, c := range setupUsers() {
		mustApply(s, c)
	}
	var done atomic.Bool
	var running sync.WaitGroup
	var reads atomic.Int64
	for range 2 {
		running.Go(func() {
			for !done.Load() {
				found, err := s.Range(RangeRequest{Key: b("revision")})
				seen := s.Auth().Revision()
				if err != nil {
					t.Error(err)
				} else if len(found.KVs) > 0 && string(found.KVs[0].Value) > fmt.Sprintf("%06d", seen) {
					t.Errorf("the key has auth revision %s, but Auth returns revision %d", found.KVs[0].Value, seen)
				}
				reads.Add(1)
			}
		})
	}
	first := s.Auth().Revision()
	for i := range uint64(300) {
		batch := []Command{
			authChange(auth.Change{Op: auth.UserChangePassword, User: "ann", Hash: b("#")}),
			put("revision", fmt.Sprintf("%06d", first+i+1)),
		}
		if err := s.Apply(slices.Values(entries(batch))); err != nil {
			t.Error(err)
		}
		for reads.Load() < int64(i) && !t.Failed() {
			runtime.Gosched()
		}
	}
	done.Store(true)
	running.Wait()
}
