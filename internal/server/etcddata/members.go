package etcddata

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// The membership comes from the newest Raft snapshot and the changes in the WAL after it. The db has a copy, but etcd
// 3.5 did not always update that: it can have removed members, old peer URLs, and learners that have been promoted.

// Member is a member of an etcd cluster, in etcd's JSON.
type Member struct {
	ID         uint64   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	IsLearner  bool     `json:"isLearner"`
}

// Log describes a member's Raft state.
type Log struct {
	Cluster, Member     uint64
	Term                uint64 // the member's current term
	LastTerm, LastIndex uint64
	Commit              uint64 // the last entry that is known to be committed
	// Members is the membership after the last entry, committed or not.
	Members []Member
	// Voters has the voters of each configuration, from the last one that is known to be committed to Members.
	Voters [][]uint64
	// V2Keys is set if clients have stored keys through the v2 API.
	V2Keys bool
	// Restored is set if the log is as "etcdutl snapshot restore" leaves it: a snapshot, and no election since.
	Restored bool
}

// Log reads the member's Raft state.
func (d *Dir) Log() (Log, error) {
	l, err := newestSnapshot(d.snap, d.Index)
	if err != nil {
		return Log{}, err
	}
	wal, err := d.headers(l.LastIndex)
	if err != nil {
		return Log{}, err
	}
	stored, err := d.storedMembers()
	if err != nil {
		return Log{}, err
	}
	l.Cluster, l.Member, l.Term, l.V2Keys = wal.cluster, wal.member, wal.term, l.V2Keys || wal.v2Keys
	l.Restored, l.Commit = l.LastTerm == 1 && l.Term == 1, max(wal.commit, d.Index)
	if err := l.extend(wal.entries, d.Index, wal.commit, stored); err != nil {
		return Log{}, err
	}
	for i := range l.Members {
		if m := stored[l.Members[i].ID]; m != nil && m.Name != "" {
			l.Members[i].Name, l.Members[i].ClientURLs = m.Name, m.ClientURLs
		}
	}
	return l, nil
}

// extend appends entries to the log. The db has applied those up to applied, and stored is its membership at that
// index.
func (l *Log) extend(entries []Entry, applied, commit uint64, stored map[uint64]*Member) error {
	l.Voters = [][]uint64{l.voters()}
	for _, e := range entries {
		l.LastTerm, l.LastIndex = e.Term, e.Index
		if e.Kind == 0 {
			continue
		}
		c, err := parseChange(e)
		if err != nil {
			return fmt.Errorf("entry %d of its WAL: %w", e.Index, err)
		}
		m, known := stored[c.ID]
		if isAdd := c.kind == changeAdd || c.kind == changeAddLearner; isAdd && !c.IsPromote {
			if e.Index <= applied && !known || e.Index > applied && known && m == nil {
				continue // etcd has rejected the member, or will because it was removed
			}
		}
		l.change(c)
		if e.Index <= max(applied, commit) {
			l.Voters = nil
		}
		l.Voters = append(l.Voters, l.voters())
	}
	return nil
}

func (l *Log) voters() (ids []uint64) {
	for _, m := range l.Members {
		if !m.IsLearner {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// These are the kinds of membership changes.
const (
	changeAdd = iota
	changeRemove
	changeUpdate
	changeAddLearner
)

type change struct {
	Member
	IsPromote bool `json:"isPromote"`
	kind      uint64
}

func parseChange(e Entry) (c change, err error) {
	if e.Kind != 1 {
		return c, errors.New("it is a membership change of a newer etcd: use a newer Balsa, or restore a snapshot")
	}
	var id uint64
	if err := numbers(e.Data, map[protowire.Number]*uint64{2: &c.kind, 3: &id}); err != nil {
		return c, err
	}
	if context, _ := field(e.Data, 4); len(context) > 0 && c.kind != changeRemove {
		err = json.Unmarshal(context, &c)
	}
	c.ID = id
	return c, err
}

// change applies a membership change, unless etcd rejects it.
func (l *Log) change(c change) {
	i := slices.IndexFunc(l.Members, func(m Member) bool { return m.ID == c.ID })
	taken := slices.ContainsFunc(l.Members, func(m Member) bool {
		return m.ID != c.ID && slices.ContainsFunc(m.PeerURLs, func(u string) bool {
			return slices.Contains(c.PeerURLs, u)
		})
	})
	switch {
	case i >= 0 && c.kind == changeRemove:
		l.Members = slices.Delete(l.Members, i, i+1)
	case i >= 0 && c.IsPromote:
		l.Members[i].IsLearner = false
	case taken:
	case i >= 0 && c.kind == changeUpdate:
		l.Members[i].PeerURLs = c.PeerURLs
	case i < 0 && !c.IsPromote && (c.kind == changeAdd || c.kind == changeAddLearner):
		c.IsLearner = c.kind == changeAddLearner
		l.Members = append(l.Members, c.Member)
	}
}

// storedMembers returns the members in the db. Removed ones are nil.
func (db *DB) storedMembers() (map[uint64]*Member, error) {
	all := map[uint64]*Member{}
	return all, db.view(func(tx *bbolt.Tx) error {
		if b := tx.Bucket([]byte(bucketRemoved)); b != nil {
			b.ForEach(func(k, _ []byte) error { // it returns only this function's errors
				id, _ := strconv.ParseUint(string(k), 16, 64)
				all[id] = nil
				return nil
			})
		}
		return forEach(tx, bucketMembers, func(b []byte) error {
			m := &Member{}
			err := json.Unmarshal(b, m)
			all[m.ID] = m
			return err
		})
	})
}

// newestSnapshot returns the log up to the newest snapshot that the db has applied, or an empty log.
func newestSnapshot(dir string, applied uint64) (Log, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return Log{}, err
	}
	for _, f := range slices.Backward(files) {
		var term, index uint64
		_, err := fmt.Sscanf(f.Name(), "%016x-%016x.snap", &term, &index)
		if err != nil || filepath.Ext(f.Name()) != ".snap" || index > applied {
			continue
		}
		name := filepath.Join(dir, f.Name())
		b, err := bounded.ReadFile(name, RecordBytesMax)
		if err != nil {
			return Log{}, err
		}
		l, err := parseSnapshot(b)
		if err != nil {
			return Log{}, fmt.Errorf("%s: %w: start and stop etcd once, or restore a snapshot", name, err)
		}
		l.LastTerm, l.LastIndex = term, index
		return l, nil
	}
	return Log{}, nil
}

// v2Node is a directory or a key of the v2 store, which is the data of a Raft snapshot.
type v2Node struct {
	Value    string
	Children map[string]v2Node
}

// parseSnapshot reads a .snap file: a checksum, and a Raft snapshot.
func parseSnapshot(file []byte) (l Log, err error) {
	var sum uint64
	if err := numbers(file, map[protowire.Number]*uint64{1: &sum}); err != nil {
		return l, err
	}
	snapshot, _ := field(file, 2)
	if crc32.Checksum(snapshot, castagnoli) != uint32(sum) {
		return l, errors.New("checksum mismatch")
	}
	var store struct{ Root v2Node }
	data, err := field(snapshot, 1)
	if err == nil {
		err = json.Unmarshal(data, &store)
	}
	if err != nil {
		return l, err
	}
	l.V2Keys = len(store.Root.Children["1"].Children) > 0
	for id, node := range store.Root.Children["0"].Children["members"].Children {
		var m Member
		for _, attributes := range node.Children {
			err = errors.Join(err, json.Unmarshal([]byte(attributes.Value), &m))
		}
		m.ID, _ = strconv.ParseUint(id, 16, 64)
		l.Members = append(l.Members, m)
	}
	if err == nil && len(l.Members) == 0 {
		err = errors.New("it lists no members")
	}
	return l, err
}
