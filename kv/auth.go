package kv

import (
	"bytes"

	"github.com/balsa-raft/balsa/auth"
)

// nobody is what a store has that never had users.
var nobody = auth.New()

// Auth returns the users and their rights, and whether authentication is on. It waits for nothing, and is never nil.
//
// A right may be taken away at any time, and what is written after that is not for the caller's eyes. So whoever reads
// for a caller asks Auth for the right before the read, and again after it if Auth has changed: it returns another
// pointer then. What a read shows is never newer than what Auth returns after it.
func (s *Store) Auth() *auth.State {
	if a := s.shownAuth.Load(); a != nil {
		return a
	}
	return nobody
}

// Permits returns nil if Command.Caller may run the command, or if authentication is off. A server asks
// before it proposes a command, so that nobody fills the log with commands that will be rejected. But only the response
// to the command counts: this member may lag, and there may be a lease with keys that the caller may not write.
//
// The rules are etcd's:
//   - Put, DeleteRange and Txn need the rights to all that they read and write, previous values and both branches of a
//     transaction among it. A put under a lease also needs the right to write all keys of that lease.
//   - LeaseRevoke needs the right to write all keys of the lease. The primary lessor needs none.
//   - LeaseGrant needs to be a user's.
//   - Auth needs role root, and so do Compact and Alarm if they have a Caller. Without one it is the server that asks.
//   - Everything else is for everybody.
func Permits(a *auth.State, c *Command) error {
	return (&permission{auth: a}).command(c)
}

// permits is Permits for the command being applied.
func (v *view) permits(c *Command) error {
	s := v.s
	if s.auth == nil {
		s.auth = nobody // also if the command is rejected, because the log has it: see Level
	}
	if !s.auth.Enabled() {
		return nil // without an allocation
	}
	return (&permission{auth: s.auth, view: v}).command(c)
}

// permission checks the rights of one command.
type permission struct {
	auth   *auth.State
	caller auth.Caller
	view   *view // nil: keys that leases have are not looked at
}

func (p *permission) command(c *Command) error {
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
			return err // it may do nothing, but it fills the log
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

func (p *permission) put(r *PutRequest) error {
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

func (p *permission) deleteRange(r *DeleteRangeRequest) error {
	if err := p.auth.MayWrite(p.caller, r.Key, r.RangeEnd); err != nil {
		return err
	}
	if r.PrevKV {
		return p.auth.MayRead(p.caller, r.Key, r.RangeEnd)
	}
	return nil
}

func (p *permission) txn(r *TxnRequest, depthMax int) error {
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

func (p *permission) op(o *Op, depthMax int) error {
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

// lease returns nil if the caller may write all keys of a lease. Otherwise the end of the lease would delete what the
// caller may not delete.
func (p *permission) lease(id int64) error {
	if id == 0 || p.view == nil {
		return nil
	}
	l := p.view.s.leases.byID[id]
	if l == nil {
		return nil
	}
	now := leaseWriter{p.caller.User, p.auth.Revision()}
	if l.writer != nil && *l.writer == now {
		return nil
	}
	l.writer = nil // whoever may write everything attaches other keys
	if p.auth.MayAdminister(p.caller) == nil {
		return nil
	}
	var err error
	p.view.leased(l, func(key []byte) bool {
		err = p.auth.MayWrite(p.caller, key, nil)
		return err == nil
	})
	if err == nil {
		l.writer = &now
	}
	return err
}

// leaseWriter is the last user that was found to have the right to write all keys of a lease. That stays so until
// somebody else attaches a key, or until users and rights change. It saves a search of all keys for each new one.
type leaseWriter struct {
	user     string
	revision uint64 // of users and rights
}

// leased calls visit with the keys that are attached to a lease before the command being applied, until visit returns
// false.
func (v *view) leased(l *lease, visit func(key []byte) bool) {
	if v.disk != nil {
		v.disk.leasedBefore(v, l.ID, visit)
		return
	}
	visited := 0
	l.keys.Scan(func(key string, _ *chain) bool {
		if visited++; visited%scanChunk == 0 {
			v.pause()
		}
		return visit([]byte(key))
	})
}

// leasedBefore is view.leased.
func (d *onDisk) leasedBefore(v *view, id int64, visit func(key []byte) bool) {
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

// authRevision is 0 if there has never been a command about users.
func (s *state) authRevision() uint64 {
	if s.auth == nil {
		return 0
	}
	return s.auth.Revision()
}

// changeAuth applies a change of users or rights.
func (s *Store) changeAuth(c *auth.Change) error {
	next, err := s.auth.Change(c)
	if err == nil {
		s.digester.auth(s.auth, next)
		s.auth = next
	}
	return err
}
