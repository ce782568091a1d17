package main

// ofKV are what can go wrong in the store.
var ofKV = []mutant{
	{"pinned-after-others-had-the-lock", "kv/view.go",
		`	v.pin()
	v.s.mu.RUnlock()
`, `	v.s.mu.RUnlock()
	v.pin()
`,
		"a compaction takes keys away from a long read"},
	{"trimmed-under-a-read", "kv/compact.go",
		`floor := s.pins.floor(s.compacted)`, `floor := s.compacted`,
		"a compaction takes keys away from a long read, or from a snapshot"},
	{"sync-does-nothing", "kv/durable.go",
		`err := d.disk.Sync(); err`, `err := error(nil); err`,
		"the log is compacted before the keys are durable, and a power cut loses acknowledged writes"},
	{"failed-sync-is-not-kept", "kv/durable.go",
		`d.fail(fmt.Errorf("kv: sync the store: %w", err))`,
		`fmt.Errorf("kv: sync the store: %w", err)`,
		"a second fsync succeeds although the writes before the first are lost"},
	{"closed-store-is-synced", "kv/durable.go",
		`return errClosed`, `return nil`,
		"the log is compacted while the store closes without the keys"},
	{"closed-without-a-sync", "kv/durable.go",
		`_ = s.Sync() // the error is kept`, `_ = s`,
		"each start applies the log again"},
	{"applied-in-another-term", "kv/durable.go",
		`balsa.Term(on.Term)`, `balsa.Term(on.Index)`,
		"a member takes its own store for that of another history"},
	{"restored-without-its-index", "kv/durable.go",
		`s.restoreOnDisk(r, i, t)`, `s.restoreOnDisk(r, 0, t)`,
		"after a restart a restored store does not know which entries it contains"},
	{"read-and-still-pinned", "kv/view.go",
		`	v.s.mu.RUnlock()
	v.unpin()`, `	v.s.mu.RUnlock()`,
		"after one long read nothing is ever freed"},
	{"compacted-and-still-answered", "kv/range.go",
		`	case r.Revision < v.compacted:
		return ErrCompacted
`, ``,
		"a read of an old revision lacks keys"},
	{"nothing-is-trimmed", "kv/store.go",
		`	s.trim(max(trimPerBatch, 4*(s.changes.len-changed)))
`, `	_ = changed
`,
		"compactions free nothing, and the memory fills up"},
	{"half-of-a-transaction", "kv/txn.go",
		`	if _, err := v.checkOps(r, path); err != nil {
		return nil, err
	}
`, `	if _, err := v.checkOps(r, path); err != nil && len(path) == 0 {
		return nil, err
	}
`,
		"a transaction that is refused has made some of its writes"},
	{"missing-key-has-a-value", "kv/txn.go",
		`return c.Target != CompareValue && c.satisfiedBy(&version{})`, `return c.satisfiedBy(&version{})`,
		"a transaction that looks for an empty value finds it where there is no key"},
	{"created-anew-with-each-put", "kv/write.go",
		`next.create, next.number = previous.create, previous.number+1`, `next.number = previous.number + 1`,
		"locks of clients, which go by who came first, are given to two"},
	{"snapshot-goes-on-with-the-state", "kv/snapshot.go",
		`			if ver.mod > v.current {
				break
			}
`, ``,
		"who is restored from a snapshot has writes that it then makes again"},
	{"published-and-not-in-snapshots", "kv/snapshot.go",
		`		p.members = s.shownMembers()
`, ``,
		"who is restored from a snapshot knows no member's name or URL"},
	{"previous-value-is-the-new-one", "kv/history.go",
		`c.chain.at(c.revision - 1)`, `c.chain.at(c.revision)`,
		"a watcher is told a wrong previous value"},
	{"follower-is-overtaken", "kv/history.go",
		`	f.s.pins.add(v.current)
	f.s.pins.remove(f.at)`, `	f.s.pins.remove(f.at)
	f.s.pins.add(v.compacted + 1<<40)`,
		"a compaction takes changes away that nobody has been told yet"},
	{"put-anew-and-still-under-the-lease", "kv/write.go",
		`	if next.lease != c.latest.lease {
`, `	if next.lease != c.latest.lease && next.lease != 0 {
`,
		"a key that has left its lease is deleted when that ends"},
	{"revoked-by-the-keeper-before", "kv/lease.go",
		`	if r.Keeper != 0 && r.Keeper != leases.keeper.Token {
		return nil, ErrNotKeeper
	}
`, ``,
		"a member that has lost the lead ends leases that the next leader has renewed"},
	{"revoked-whenever-it-was-granted", "kv/lease.go",
		`	if l == nil || r.Grant != 0 && r.Grant != l.Grant {
`, `	if l == nil {
`,
		"a lease that was granted anew under its id ends when the time of the one before is over"},
	{"two-keepers-of-the-leases", "kv/lease.go",
		`	if r.After != s.leases.keeper.Token {
		return ErrNotKeeper
	}
`, ``,
		"a member that comes late takes the leases from the one that keeps them by now"},
	{"half-of-a-lease", "kv/lease.go",
		`ver != nil && ver.lease == id {`, `ver != nil {`,
		"whoever asks for a lease's keys sees a part of a transaction"},
	{"lease-ends-before-its-keys", "kv/lease.go",
		`	deleted := 0
`, `	deleted := 0
	leases.remove(l)
`,
		"whoever finds no lease may still read its keys"},
	{"snapshot-with-leases-of-later", "kv/snapshot.go",
		`p.leases = s.shownLeases().copy()`, `p.leases = *s.shownLeases()`,
		"who is restored from a snapshot has leases that the log grants again, and lacks some that keys are under"},
	{"store-of-an-older-level-than-it-has", "kv/level.go",
		`if s.leases.empty() && s.alarms.requests == 0 {`, `if s.leases.byGrant.Len() == 0 {`,
		"an operator is told that there is a way back, and members that take it stop"},
	{"put-further-down-in-a-full-store", "kv/alarm.go",
		`branches[i] += ops[j].Txn.growth()`, `branches[i] += 0`,
		"transactions within transactions fill a store that is full"},
	{"quota-ends-what-a-person-raised", "kv/alarm.go",
		`return causes &^ causedByQuota`, `return 0`,
		"writes that somebody has stopped go on by themselves"},
	{"alarm-that-is-over-never-was", "kv/level.go",
		`s.leases.empty() && s.alarms.requests == 0`, `s.leases.empty() && len(s.alarms.on) == 0`,
		"a member of 0.1.0 joins, and stops at the command that raised the alarm"},
	{"long-history-at-once", "kv/chain.go",
		`n < block && versions < enough`, `n < block`,
		"after a compaction everybody waits until all versions of a key are freed"},
	{"raised-and-still-readable", "kv/compact.go",
		`		s.compacted = s.current
`, ``,
		"clients of a restored cluster take old revisions for new ones"},
	{"history-loaded-with-gaps", "kv/load.go",
		`	case v.mod > l.compacted && v.moment() != l.last.next()`,
		`	case v.sub > 1<<30 && v.moment() != l.last.next()`,
		"a source that lacks writes is taken for whole"},

	// commands in parts, and what readers see meanwhile

	{"part-with-the-state-after-it", "kv/parts.go",
		`int64(d.start.keys), d.start.bytes`, `int64(s.keys.present), s.bytes`,
		"after a crash in a large delete a member counts its keys wrong"},
	{"parts-of-a-crash-stay", "kv/ondisk_pending.go",
		`	if d.unfinished {`, `	if d.unfinished && d.inParts {`,
		"after a crash a member has half of a command"},
	{"parts-of-a-crash-are-restored", "kv/detach.go",
		`		if d.unfinished {`, `		if d.unfinished && d.inParts {`,
		"a cluster that is restored from a directory has half of a command"},
	{"last-part-is-the-whole-revision", "kv/recent_tail.go",
		`t.bytes-t.blocks[0].bytes, last.mod+1`, `t.bytes-t.blocks[0].bytes, last.mod`,
		"watchers miss the events of a large command"},
	{"backlog-is-not-synced", "kv/durable.go",
		`	if err := d.writeBacklog(); err != nil {`, `	if err := d.failed(); err != nil {`,
		"a power cut loses the last writes before a Sync"},
	{"trimmed-before-its-compaction", "kv/ondisk_pending.go",
		`now := s.compacted != d.state.Compacted || `, `now := `,
		"after a crash a member lacks versions that are not compacted"},
	{"unwritten-key-is-evicted", "kv/recent.go",
		`keep = !e.moment().before(r.unwritten); !keep`, `keep = false; !keep`,
		"a read gets the version before an acknowledged write"},
	{"evicted-key-is-absent", "kv/recent.go",
		`	r.filter.add(e.key())`, ``,
		"a key that has left the cache does not exist"},
	{"deleted-key-never-was", "kv/recent.go",
		`revision >= r.deleted && r.filter.lacks(key)`, `r.filter.lacks(key)`,
		"a read of an older revision misses a key that was deleted since"},
	{"kept-reader-is-stale", "kv/ondisk.go",
		`	if writes != k.writes {`, `	if false {`,
		"a command reads the disk as it was before the backlog was written"},
	{"backup-with-leases-of-later", "kv/revisions.go",
		`s.shownLeases().copy()`, `s.leases.copy()`,
		"a backup has a key without its lease"},
	{"keys-of-a-lease-that-is-half-revoked", "kv/ondisk_lease.go",
		`if l.changed.Load() <= v.current {`, `if l.changed.Load() <= numberMax {`,
		"whoever asks for a lease's keys sees a part of a command"},
	{"every-member-builds-the-response", "kv/store.go",
		`unread: !awaited}`, `unread: !awaited && ctx == nil}`,
		"one transaction with many reads ends all members"},

	// what is counted

	{"overwritten-keys-are-more-keys", "kv/write.go",
		`presence(&next) - presence(&c.latest)`, `presence(&next)`,
		"the number of keys rises for ever, and people look for a leak that there is not"},
}
