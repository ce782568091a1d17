package kv

// versionsPerRead is how many versions of a store on a disk are copied at a time, and versionBytesPerRead how many
// bytes of keys and values, up to one version more.
const (
	versionsPerRead     = 1024
	versionBytesPerRead = 1 << 20
)

// readVersions is copyVersions for a store on a disk.
func (p *snapshot) readVersions(at cursor) (next cursor, more bool) {
	v := &p.view
	v.s.mu.RLock()
	defer v.s.mu.RUnlock()
	c := versionCopier{view: v, versions: p.versions[:0], values: p.values[:0]}
	v.disk.read(v, v.current, func(r DiskReader) error {
		return r.Versions(at.key, at.mod, at.sub, true, c.add)
	})
	if !c.full {
		c.endKey()
	}
	p.versions, p.values = c.versions, c.values
	return c.next, c.full
}

// versionCopier copies versions that come in the order of keys and of age. It leaves out those that the last compaction
// has made superfluous.
type versionCopier struct {
	view     *view
	versions []located
	values   []byte // of versions and old
	bytes    int
	next     cursor // if it is full
	full     bool

	// old is the newest version up to the last compaction of the key that is being read. Whether it is to be copied is
	// known only when the next version comes.
	old     located
	waiting bool
	key     string
}

func (c *versionCopier) add(key []byte, s *Stored) bool {
	if string(key) != c.key {
		c.endKey()
		if len(c.versions) >= versionsPerRead || c.bytes >= versionBytesPerRead {
			c.next, c.full = cursor{key: string(key)}, true
			return false
		}
		c.key = string(key)
	}
	if s.ModRevision > c.view.current {
		return true
	}
	if c.waiting && s.ModRevision <= c.view.compacted { // a key can have gigabytes of compacted versions
		c.values = c.values[:len(c.values)-len(c.old.value)]
	}
	c.values = append(c.values, s.Value...)
	ver := located{version: versionOf(s, false), key: c.key}
	ver.value, ver.elsewhere = c.values[len(c.values)-len(s.Value):], 0
	if s.ModRevision <= c.view.compacted {
		c.old, c.waiting = ver, true
		return true
	}
	c.copyOld()
	if len(c.versions) >= versionsPerRead || c.bytes >= versionBytesPerRead {
		c.next, c.full = cursor{key: c.key, moment: ver.moment()}, true
		return false
	}
	c.copy(ver)
	return true
}

func (c *versionCopier) copy(ver located) {
	c.versions = append(c.versions, ver)
	c.bytes += len(ver.key) + len(ver.value)
}

// copyOld copies the version that waits, unless it is a delete before the compaction.
func (c *versionCopier) copyOld() {
	if c.waiting && (!c.old.tombstone() || c.old.mod == c.view.compacted) {
		c.copy(c.old)
	}
	c.old, c.waiting = located{}, false
}

func (c *versionCopier) endKey() {
	c.copyOld()
	if n := len(c.versions); n > 0 && c.versions[n-1].key == c.key {
		c.versions[n-1].last = true
	}
}
