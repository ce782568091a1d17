package backup

import "github.com/balsa-raft/balsa/kv"

// Kind says what a source is.
type Kind string

// The kinds of sources.
const (
	EtcdFile    Kind = "etcd file"    // what etcdctl or balsa have saved, or the db file of an etcd
	EtcdFolder  Kind = "etcd folder"  // an etcd data directory
	BalsaFolder Kind = "balsa folder" // a Balsa data directory
)

// Info says what a source holds.
type Info struct {
	Kind      Kind
	Version   string // of the etcd that has stored it: "3.6.0", or "3.4" if it does not say
	Revision  int64
	Compacted int64 // the revision of the last compaction; -1: none
	Keys      int64 // that are there at Revision
	Versions  int64 // of all keys, deletes included
	Bytes     int64 // of the source
	Leases    int
	Hash      uint32 // HashKV at Revision
	Verified  bool   // the source had a checksum of all its bytes, and it is right
	Entries   int    // how many entries of the source were only in its log
	// Corrupt: the source has found that its members differ (etcd's alarm CORRUPT). Compare Hash with the others'.
	Corrupt bool
}

// described ends the reading of a store, which has come as far as err says. After an error it closes the store, if
// there is one.
func (o *Options) described(s *kv.Store, i Info, err error) (*kv.Store, Info, error) {
	if err == nil && o.SkipHash {
		err = i.count(s)
	} else if err == nil {
		err = i.describe(s)
	}
	if err == nil {
		return s, i, nil
	}
	if s != nil {
		closeStore(s)
	}
	return nil, Info{}, err
}

// describe fills in what the store says.
func (i *Info) describe(s *kv.Store) error {
	h, err := s.HashKV(0)
	if err != nil {
		return err
	}
	i.Hash = h.Hash
	r := s.Revisions()
	defer r.Close()
	i.Versions = 0
	if err := r.Each(func(*kv.Change) error { i.Versions++; return nil }); err != nil {
		return err
	}
	return i.count(s)
}

// count fills in what takes no scan.
func (i *Info) count(s *kv.Store) error {
	r := s.Revisions()
	defer r.Close()
	i.Revision, i.Compacted, i.Leases = r.Current, r.Compacted, len(r.Leases())
	all, err := s.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	i.Keys = all.Count
	return err
}
