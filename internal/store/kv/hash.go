package kv

import (
	"encoding/binary"
	"hash"
	"hash/crc32"

	"github.com/balsa-raft/balsa/internal/store/keyvalue"
)

// HashKVResponse is the response of HashKV.
type HashKVResponse struct {
	Hash            uint32
	HashRevision    int64 // the revision that was hashed
	CompactRevision int64 // of the last compaction; -1: none
	Revision        int64 // the store's current revision
}

// HashKV hashes the keys' history up to a revision, 0 for the latest, exactly as etcd's HashKV does. Two members, or a
// Balsa member and an etcd member, have the same hash if they have the same history up to that revision and the same
// last compaction. HashKV reads all versions. Its errors are ErrCompacted and ErrFutureRevision.
func (s *Store) HashKV(revision int64) (HashKVResponse, error) {
	v := s.begin()
	defer v.end()
	return v.hashKV(revision)
}

func (v *view) hashKV(revision int64) (HashKVResponse, error) {
	if revision <= 0 {
		revision = v.current
	}
	if err := v.checkRevision(&RangeRequest{Revision: revision}); err != nil {
		return HashKVResponse{}, err
	}
	sum := historySum{compacted: v.compacted}
	sum.write([]byte("key"))
	if err := v.backend.hash(v, revision, &sum); err != nil {
		return HashKVResponse{}, err
	}
	return HashKVResponse{
		Hash: sum.crc, HashRevision: revision, CompactRevision: v.compacted, Revision: v.current,
	}, nil
}

// historySum hashes versions in revision order.
type historySum struct {
	crc       uint32
	compacted int64
	anyKept   bool // a compaction at the hashed revision would keep something
	buf       []byte
}

func (s *historySum) write(b []byte) { s.crc = crc32.Update(s.crc, castagnoli, b) }

// includes reports whether a version is hashed. kept says that a compaction at the hashed revision would keep it.
func (s *historySum) includes(v *Stored, kept bool) bool {
	// Up to the last compaction, etcd leaves out what a compaction at the hashed revision would remove, unless that
	// would remove everything.
	if v.ModRevision <= s.compacted && s.anyKept && !kept {
		return false
	}
	// A delete exactly at the last compaction is always left out, because some etcd releases discard it and others do
	// not.
	return v.ModRevision != s.compacted || v.Version.Version > 0
}

// appendHashed appends what etcd hashes of a version: its revision, and the protocol buffer of the key and value.
func appendHashed(b, key []byte, v *Stored) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(v.ModRevision))
	b = append(b, '_')
	b = binary.BigEndian.AppendUint64(b, uint64(v.Sub))
	if v.Version.Version == 0 {
		return keyvalue.Append(append(b, 't'), key, new(keyvalue.Version))
	}
	return keyvalue.Append(b, key, &v.Version)
}

// Hash hashes everything on which members must agree: the keys' history, the revisions, the leases, the alarms and the
// member attributes. Members that have applied the same commands have the same hash.
func (s *Store) Hash() uint32 {
	p := s.snapshot()
	s.mu.RLock()
	defer p.view.end()
	sum := crc32.New(castagnoli)
	kv, err := p.view.hashKV(0)
	if err != nil {
		// The latest revision is never compacted, so the disk has failed or is closed, and the member is stopping.
		// Corruption checks use HashKV, which returns the error, so this 0 is not mistaken for corrupt data.
		return 0
	}
	writeNumbers(sum, uint64(kv.Hash), uint64(kv.Revision), uint64(kv.CompactRevision))
	if !p.leases.empty() {
		sum.Write(p.leases.append(nil))
	}
	if p.alarms.requests > 0 {
		sum.Write(p.alarms.append(nil))
	}
	for _, m := range p.members {
		sum.Write(appendPublish(nil, &m))
		sum.Write(appendURLs(nil, m.PeerURLs))
	}
	return sum.Sum32()
}

func writeNumbers(sum hash.Hash32, numbers ...uint64) {
	for _, n := range numbers {
		sum.Write(binary.BigEndian.AppendUint64(nil, n))
	}
}
