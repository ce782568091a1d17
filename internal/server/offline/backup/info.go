package backup

import (
	"fmt"
	"github.com/balsa-raft/balsa/internal/server/etcddata"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Kind is the type of a source.
type Kind string

// The kinds of sources.
const (
	EtcdFile Kind = "etcd file"    // a snapshot saved by etcdctl or balsa, or an etcd db file
	EtcdDir  Kind = "etcd folder"  // an etcd data directory
	BalsaDir Kind = "balsa folder" // a Balsa data directory
)

// Info describes the contents of a source.
type Info struct {
	Kind      Kind
	Version   string // etcd's storage version, such as "3.6.0"; "3.4" if the source records none
	Revision  int64
	Compacted int64 // the revision of the last compaction, or -1
	Keys      int64 // live keys at Revision
	Versions  int64 // key versions in the history, including tombstones
	Bytes     int64 // size of the source
	Leases    int
	Hash      uint32 // HashKV at Revision
	Verified  bool   // the source has a whole-file checksum, and it matches
	Entries   int    // number of entries that were only in the source's log
	// Corrupt is set if the source has etcd's CORRUPT alarm: its members differ. Compare Hash with the other members'.
	Corrupt bool
	// Cluster is the ID of the cluster that has sent a snapshot file. etcd, and Balsa 0.7.0 or older, do not record it.
	Cluster uint64
	// Unconfirmed is set if the file says that no quorum has confirmed its state, so that it may lack acknowledged
	// writes. Only a file with a Cluster says so.
	Unconfirmed bool
	// FileHash and DBBytes are the hash and the size that `etcdutl snapshot status` shows: see Options.FileHash. That
	// hash covers the whole file, with the member list, so it differs between members. To compare data, use Hash.
	FileHash uint32
	DBBytes  int64
}

// describeFile fills in what an etcd file says about itself.
func (i *Info) describeFile(db *etcddata.DB) {
	i.Version, i.Corrupt = db.Version, db.Corrupt()
	i.Cluster, i.Unconfirmed = db.Source.Cluster, db.Source.Unconfirmed
}

// finishRead completes the Info of a store that was read. If err is set or that fails, it closes the store, which may
// be nil.
func (o *Options) finishRead(s *kv.Store, i Info, err error) (*kv.Store, Info, error) {
	if err == nil && o.SkipHash {
		err = i.count(s)
	} else if err == nil {
		err = i.describe(s)
	}
	if err == nil {
		return s, i, nil
	}
	if s != nil {
		s.Close()
	}
	return nil, Info{}, err
}

// describe fills in the hash and all counts, which takes two scans of the store.
func (i *Info) describe(s *kv.Store) error {
	h, err := s.HashKV(0)
	if err != nil {
		return err
	}
	i.Hash = h.Hash
	r := s.Revisions()
	defer r.Close()
	i.Versions = 0
	if err := r.EachSize(func(*kv.Change) error { i.Versions++; return nil }); err != nil {
		return err
	}
	return i.count(s)
}

// count fills in the fields that need no scan of the history.
func (i *Info) count(s *kv.Store) error {
	r := s.Revisions()
	defer r.Close()
	i.Revision, i.Compacted, i.Leases = r.Current, r.Compacted, len(r.Leases())
	all, err := s.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	i.Keys = all.Count
	return err
}

// Doubts returns what a backup says against itself. Every command that reads one shows that on standard error.
func (i Info) Doubts(path string) (doubts []string) {
	if i.Unconfirmed {
		doubts = append(doubts, fmt.Sprintf("%s is unconfirmed: it was saved from a member without a quorum, and may "+
			"lack acknowledged writes. If another member has a revision above %d, use that member's data",
			path, i.Revision))
	}
	if i.Corrupt {
		doubts = append(doubts, path+" has a CORRUPT alarm: its values may be wrong. Compare its HashKV with the "+
			"other members'")
	}
	return doubts
}
