package kv

import (
	"bytes"
	"cmp"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// emptyAuth is the auth state of a store that has never had users.
var emptyAuth = auth.New()

// Auth returns the users and roles, and whether authentication is enabled. It never blocks, and never returns nil.
//
// A permission may be revoked at any time, and the user must not see later writes. So check the permission before a
// read, and again after it if Auth returns a different pointer. The result of a read is never newer than the state that
// Auth returns after it.
func (s *Store) Auth() *auth.State {
	if a := s.visibleAuth.Load(); a != nil {
		return a
	}
	return emptyAuth
}

// AuthBytes returns the memory of the users and roles. It does not lock the store.
func (s *Store) AuthBytes() int64 { return s.Auth().MemoryBytes() }

// NotifyAuth registers c for a non-blocking send whenever Auth returns a new state. Call it before the store is passed
// to a node.
func (s *Store) NotifyAuth(c chan<- struct{}) { s.authChanged = c }

func (s *Store) notifyAuth() {
	select {
	case s.authChanged <- struct{}{}:
	default:
	}
}

// Permits returns nil if Command.Caller may run the command, or if authentication is off. A server calls it before it
// proposes a command, to keep commands that will be rejected out of the log. But only the check at apply time is
// authoritative: this member may lag, and a lease may have keys that the caller may not write.
//
// The rules are etcd's:
//   - Put, DeleteRange and Txn require permission for everything that they read and write, including previous values
//     and both branches of a transaction. A put with a lease also requires write permission for all keys of that lease.
//   - LeaseRevoke requires write permission for all keys of the lease. The primary lessor is exempt.
//   - LeaseGrant requires an authenticated caller.
//   - Auth requires role root, and so do Compact and Alarm if they have a Caller. Without one, the server issued them.
//   - All other commands require no permission.
func Permits(a *auth.State, c *Command) error {
	return (&permissionCheck{auth: a}).command(c)
}

// permits is Permits for the command being applied.
func (v *view) permits(c *Command) error {
	s := v.s
	if s.auth == nil {
		s.auth = emptyAuth // even if the command is rejected, because it is in the log: see Level
	}
	if !s.auth.Enabled() {
		return nil // avoids an allocation
	}
	return (&permissionCheck{auth: s.auth, view: v}).command(c)
}

// permissionCheck checks the rights of one command.
type permissionCheck struct {
	auth   *auth.State
	caller auth.Caller
	view   *view // nil: skip the check of a lease's keys
}

func (p *permissionCheck) command(c *Command) error {
	if !p.auth.Enabled() {
		return nil
	}
	if c.Caller != nil {
		p.caller = *c.Caller
	}
	switch {
	case c.Put != nil:
		return p.put(c.Put)
	case c.DeleteRange != nil:
		return p.deleteRange(c.DeleteRange)
	case c.Txn != nil:
		if err := p.auth.Authenticated(p.caller); err != nil {
			return err // even an empty transaction takes space in the log
		}
		return p.txn(c.Txn, txnDepthMax)
	case c.LeaseRevoke != nil && c.LeaseRevoke.Keeper == 0:
		if err := p.auth.Authenticated(p.caller); err != nil {
			return err
		}
		return p.lease(c.LeaseRevoke.ID)
	case c.LeaseGrant != nil:
		return p.auth.Authenticated(p.caller)
	case c.Auth != nil, c.Caller != nil && (c.Compact != nil || c.Alarm != nil):
		return p.auth.MayAdminister(p.caller)
	}
	return nil
}

func (p *permissionCheck) put(r *PutRequest) error {
	if err := p.auth.MayWrite(p.caller, r.Key, nil); err != nil {
		return err
	}
	if r.PrevKV {
		if err := p.auth.MayRead(p.caller, r.Key, nil); err != nil {
			return err
		}
	}
	return p.lease(r.Lease)
}

func (p *permissionCheck) deleteRange(r *DeleteRangeRequest) error {
	if err := p.auth.MayWrite(p.caller, r.Key, r.RangeEnd); err != nil {
		return err
	}
	if r.PrevKV {
		return p.auth.MayRead(p.caller, r.Key, r.RangeEnd)
	}
	return nil
}

func (p *permissionCheck) txn(r *TxnRequest, depthMax int) error {
	if depthMax == 0 {
		return ErrTooManyOps
	}
	for i := range r.Compare {
		if err := p.auth.MayRead(p.caller, r.Compare[i].Key, r.Compare[i].RangeEnd); err != nil {
			return err
		}
	}
	for _, ops := range [...][]Op{r.Success, r.Failure} {
		for i := range ops {
			if err := p.op(&ops[i], depthMax); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *permissionCheck) op(o *Op, depthMax int) error {
	switch {
	case o.Range != nil:
		return p.auth.MayRead(p.caller, o.Range.Key, o.Range.RangeEnd)
	case o.Put != nil:
		return p.put(o.Put)
	case o.DeleteRange != nil:
		return p.deleteRange(o.DeleteRange)
	case o.Txn != nil:
		return p.txn(o.Txn, depthMax-1)
	}
	return nil
}

// lease returns nil if the caller may write all keys of a lease. Without this check, revoking the lease could delete
// keys that the caller may not delete.
func (p *permissionCheck) lease(id int64) error {
	if id == 0 || p.view == nil {
		return nil
	}
	l := p.view.s.leases.byID[id]
	if l == nil {
		return nil
	}
	writer := leaseWriter{p.caller.User, p.auth.Revision()}
	if l.writer != nil && *l.writer == writer {
		return nil
	}
	l.writer = nil // an administrator may attach keys that the cached user may not write
	if p.auth.MayAdminister(p.caller) == nil {
		return nil
	}
	var err error
	p.view.backend.leasedBefore(p.view, id, func(key []byte) bool {
		err = p.auth.MayWrite(p.caller, key, nil)
		return err == nil
	})
	if err == nil {
		u, _ := p.auth.User(writer.user)
		l.writer = &leaseWriter{cmp.Or(u.Name, writer.user), writer.revision} // or each lease would keep a copy
	}
	return err
}

// leaseWriter caches the last user that was verified to have write permission for all keys of a lease. It is valid
// until another user attaches a key, or the auth state changes. It saves a scan of all keys for each new one.
type leaseWriter struct {
	user     string
	revision uint64 // auth revision
}

// leasedBefore calls visit with the keys that are attached to a lease before the command being applied, until visit
// returns false.
func (d *backend) leasedBefore(v *view, id int64, visit func(key []byte) bool) {
	more, changed := true, d.pendingKeys()
	d.read(v, v.current, func(r DiskReader) error {
		return r.Leased(id, "", func(key []byte) bool {
			more = changed.Contains(string(key)) || visit(bytes.Clone(key))
			return more
		})
	})
	if more {
		changed.Scan(func(key string) bool {
			return d.find(v, key, numberMax, false).lease != id || visit([]byte(key))
		})
	}
}

// authRevision returns 0 if there has never been an auth command.
func (s *state) authRevision() uint64 {
	if s.auth == nil {
		return 0
	}
	return s.auth.Revision()
}

// changeAuth applies a change of users or roles.
func (s *Store) changeAuth(c *auth.Change) error {
	next, err := s.auth.Change(c)
	if err == nil {
		s.digester.auth(s.auth, next)
		s.auth = next
	}
	return err
}
