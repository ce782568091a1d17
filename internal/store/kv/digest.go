package kv

import (
	"cmp"
	"hash/crc32"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// digestVersion must be raised by any change that gives some command another digest. Otherwise the first member to be
// upgraded stops as diverged. TestDigestGolden notices most such changes.
const digestVersion = 1

// digester hashes what the command being applied changes. It must see nothing that differs between correct members:
// sizes, responses, or versions that a compaction may have freed.
type digester struct {
	sum uint64
	key [256]byte // scratch: converting a key for package crc32 would allocate
}

func (d *digester) number(n uint64) {
	x := (d.sum ^ n) * 0x9e3779b97f4a7c15
	d.sum = x ^ x>>32 + 1
}

// bytes uses a CRC because a cryptographic hash would dominate the cost of a large put.
func (d *digester) bytes(b []byte) {
	d.number(uint64(len(b))<<32 | uint64(crc32.Checksum(b, castagnoli)))
}

// version adds a new version of a key, which may be a tombstone.
func (d *digester) version(key string, v *version) {
	for len(key) > 0 {
		n := copy(d.key[:], key)
		d.bytes(d.key[:n])
		key = key[n:]
	}
	d.bytes(v.value)
	d.number(uint64(v.mod))
	d.number(uint64(v.create))
	d.number(uint64(v.number))
	d.number(uint64(v.lease))
}

// lease adds a lease that was granted or revoked.
func (d *digester) lease(l *lease) {
	d.number(uint64(l.ID))
	d.number(uint64(l.TTL))
	d.number(l.Grant)
}

// auth adds the users and roles that have changed.
func (d *digester) auth(before, after *auth.State) {
	b := appendAuth(nil, after)
	users, roles := after.Changed(before)
	for _, name := range users {
		b = appendString(b, name)
		if u, ok := after.User(name); ok {
			b = appendUser(b, &u)
		}
	}
	for _, name := range roles {
		b = appendString(b, name)
		if r, ok := after.Role(name); ok {
			b = appendRole(b, &r)
		}
	}
	d.bytes(b)
}

// takeDigest returns the digest of the command that was just applied. It includes the store's counters, so that any
// command reveals a change that was lost before a restart, or that is missing from a snapshot.
func (s *Store) takeDigest() balsa.Digest {
	d := &s.digester
	d.number(uint64(s.current))
	d.number(uint64(s.compacted))
	d.number(uint64(s.keyCount))
	d.number(uint64(len(s.leases.byID)))
	d.number(s.leases.granted)
	d.number(s.leases.lessor.Member)
	d.number(s.leases.lessor.Token)
	d.number(uint64(len(s.alarms.active)))
	d.number(cmp.Or(s.auth, emptyAuth).Revision())
	sum := d.sum
	d.sum = 0
	return balsa.Digest{Version: digestVersion, Sum: sum}
}
