package kv

import (
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/capability/private"
)

type storeCapability = private.Capability[capability.Store]

var _ private.Provider[capability.Store] = (*Store)(nil)

// privateStore implements capability.Store.
type privateStore struct{ s *Store }

func (s *Store) offerCapability() {
	s.storeCapability = private.Offer[capability.Store](s, privateStore{s})
}

// Count implements capability.LeaseStore.
func (ps privateStore) Count() int64 { return ps.s.gauges.leases.Load() }

// AffectsLeases implements capability.LeaseStore. A command that this version cannot read may affect anything.
func (privateStore) AffectsLeases(command []byte) bool {
	d := decoder{rest: command}
	format, kind := d.byte(), d.byte()
	if kind == kindCaller {
		_, _, kind = d.bytes(), d.uvarint(), d.byte()
	}
	switch kind {
	case kindPut, kindDeleteRange, kindTxn, kindCompact, kindPublish, kindPeerURLs, kindForget:
		return format != commandFormat
	}
	return true
}

// leaseRenewer caches that a user may write all keys that a lease had at a revision. Unlike lease.writer, it is set by
// readers, so commands must not use it.
type leaseRenewer struct {
	writer leaseWriter
	at     int64
}

// CheckWriter implements capability.LeaseStore.
func (ps privateStore) CheckWriter(id int64, user string, authRevision uint64, check func() error) error {
	s, writer := ps.s, leaseWriter{user, authRevision}
	s.mu.RLock()
	//mutant:replace s.visible.current s.current kv-renewer-cached-at-an-invisible-revision
	l, at := s.visibleLease(id), s.visible.current
	isCacheable := l != nil && s.disk != nil // in memory, lease.changed is not maintained
	isKnown := isCacheable && l.isWritableBy(writer, at)
	s.mu.RUnlock()
	if isKnown {
		return nil
	}
	err := check()
	//mutant:true 1 kv-denied-renewer-cached
	if err == nil && isCacheable {
		//mutant:replace at s.visibleCurrent.Load() kv-renewer-cached-at-a-later-revision
		l.renewer.Store(&leaseRenewer{writer, at})
	}
	return err
}

// isWritableBy reports whether a cache shows that w may write all keys of the lease, at the visible revision or later.
func (l *lease) isWritableBy(w leaseWriter, visible int64) bool {
	neverHadKeys := l.startedEmpty && l.changed.Load() == 0
	if neverHadKeys || l.writer != nil && *l.writer == w {
		return true
	}
	r := l.renewer.Load()
	//mutant:true 2 kv-renewer-cached-for-anyone
	//mutant:true 3 kv-renewer-cached-across-new-keys
	return r != nil && r.writer == w && min(l.changed.Load(), visible) <= r.at
}
