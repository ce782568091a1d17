package kv

// CountLeases returns the number of leases, without locking the store.
func (s *Store) CountLeases() int64 { return s.gauges.leases.Load() }

// AffectsLeases reports whether an encoded command changes leases, the lessor, alarms or auth. A command that this
// version cannot read may affect anything.
func AffectsLeases(command []byte) bool {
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

// CheckWriter returns the result of check, which verifies that a user may write all keys of a lease. It skips the call
// if that is already known for this auth revision, so that a renewal does not wait for the disk.
func (s *Store) CheckWriter(id int64, user string, authRevision uint64, check func() error) error {
	writer := leaseWriter{user, authRevision}
	s.mu.RLock()
	//mutant:replace s.visible.current s.current kv-renewer-cached-at-an-invisible-revision
	l, at := s.visibleLease(id), s.visible.current
	isKnown := l != nil && l.isWritableBy(writer, at)
	s.mu.RUnlock()
	if isKnown {
		return nil
	}
	err := check()
	//mutant:true 1 kv-denied-renewer-cached
	if err == nil && l != nil {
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
