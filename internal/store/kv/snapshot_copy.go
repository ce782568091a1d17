package kv

// A snapshot copies at most versionsPerRead versions and versionBytesPerRead bytes of keys and values at a time.
// One version may overshoot the limit.
const (
	versionsPerRead     = 1024
	versionBytesPerRead = 1 << 20
)

// readVersions copies the versions from a cursor on into p.versions. It returns the next cursor, and false if there is
// none. The copies let the disk reader be closed before a slow writer is called.
func (p *snapshot) readVersions(at cursor) (next cursor, more bool) {
	v := &p.view
	v.s.mu.RLock()
	defer v.s.mu.RUnlock()
	c := versionCopier{view: v, versionsMax: p.sliceMax, versions: p.versions[:0], values: p.values[:0]}
	v.backend.read(v, v.current, func(r DiskReader) error {
		return r.Versions(v.compacted, at.key, at.mod, at.sub, true, c.add)
	})
	if !c.full {
		c.finishKey()
	}
	p.versions, p.values = c.versions, c.values
	return c.next, c.full
}

// versionCopier copies versions that arrive sorted by key and then oldest first. It omits those that the last
// compaction has made obsolete.
type versionCopier struct {
	view        *view
	versionsMax int
	versions    []keyedVersion
	values      []byte // backs the values of versions and old
	bytes       int
	next        cursor // where to resume, if full
	full        bool

	// old is the current key's newest version at or before the last compaction. Only the next version shows whether it
	// has to be copied.
	old    keyedVersion
	hasOld bool
	key    string
}

func (c *versionCopier) add(key []byte, s *Stored) bool {
	if string(key) != c.key {
		c.finishKey()
		if c.hasNoSpace() {
			c.next, c.full = cursor{key: string(key)}, true
			return false
		}
		c.key = string(key)
	}
	//mutant:false kv-snapshot-has-later-writes
	if s.ModRevision > c.view.current {
		return true
	}
	if c.hasOld && s.ModRevision <= c.view.compacted { // a key can have gigabytes of compacted versions
		c.values = c.values[:len(c.values)-len(c.old.value)]
	}
	c.values = append(c.values, s.Value...)
	ver := keyedVersion{version: versionOf(s, false), key: c.key}
	ver.value, ver.unloaded = c.values[len(c.values)-len(s.Value):], 0
	if s.ModRevision <= c.view.compacted {
		c.old, c.hasOld = ver, true
		return true
	}
	c.copyOld()
	if c.hasNoSpace() {
		c.next, c.full = cursor{key: c.key, position: ver.position()}, true
		return false
	}
	c.copy(ver)
	return true
}

func (c *versionCopier) hasNoSpace() bool {
	return len(c.versions) >= c.versionsMax || c.bytes >= versionBytesPerRead
}

func (c *versionCopier) copy(ver keyedVersion) {
	c.versions = append(c.versions, ver)
	c.bytes += len(ver.key) + len(ver.value)
}

// copyOld copies c.old, unless it is a tombstone older than the compaction.
func (c *versionCopier) copyOld() {
	if c.hasOld && (!c.old.tombstone() || c.old.mod == c.view.compacted) {
		c.copy(c.old)
	}
	c.old, c.hasOld = keyedVersion{}, false
}

func (c *versionCopier) finishKey() {
	c.copyOld()
	if n := len(c.versions); n > 0 && c.versions[n-1].key == c.key {
		c.versions[n-1].last = true
	}
}
