package kv

import (
	"bytes"
	"fmt"
)

// version is the state of a key after one change. Once it is recorded, it and its value are immutable.
type version struct {
	value  []byte
	create int64 // revision of the put that created the key; zero in a tombstone
	mod    int64 // revision of the change
	number int64 // etcd's version: 1 at creation, incremented by each put; zero in a tombstone
	lease  int64
	sub    int32 // sub-revision: the index of the change within its revision
	// unloaded is the length of a value that has not been read from disk. If it is not zero, value is nil.
	unloaded int32
}

func (v *version) tombstone() bool { return v.number == 0 }

// length returns the length of the value, whether it is loaded or not.
func (v *version) length() int { return len(v.value) + int(v.unloaded) }

// position identifies a change in the history by its revision and sub-revision. No two versions have the same position.
type position struct {
	mod int64
	sub int32
}

// String describes the position in errors.
func (m position) String() string { return fmt.Sprintf("revision %d (sub-revision %d)", m.mod, m.sub) }

func (m position) next() position { return position{m.mod, m.sub + 1} }

func (m position) before(n position) bool { return m.mod < n.mod || m.mod == n.mod && m.sub < n.sub }

func (v *version) position() position { return position{v.mod, v.sub} }

func (v *version) before(m position) bool { return v.position().before(m) }

// presence returns 1 if a key with this latest version exists, and 0 if it is deleted.
func presence(latest *version) int {
	if latest.tombstone() {
		return 0
	}
	return 1
}

// toVersion converts the version to its exported form.
func (v *version) toVersion() Version {
	return Version{
		Value:          v.value[:len(v.value):len(v.value)],
		CreateRevision: v.create,
		ModRevision:    v.mod,
		Version:        v.number,
		Lease:          v.lease,
	}
}

// versionOf copies a version from the disk.
func versionOf(s *Stored, value bool) version {
	v := version{create: s.CreateRevision, mod: s.ModRevision, number: s.Version.Version, lease: s.Lease, sub: s.Sub}
	if !value {
		v.unloaded = int32(s.Length)
	} else if s.Length > 0 {
		v.value = bytes.Clone(s.Value)
	}
	return v
}

// stored is the inverse of versionOf.
func (v *version) stored() Stored {
	return Stored{Version: v.toVersion(), Sub: v.sub, Length: v.length()}
}
