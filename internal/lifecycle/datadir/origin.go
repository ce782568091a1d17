package datadir

import (
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/vfs"
)

// Origin is the old data from which a cluster has started. Numbers that are not known are zero.
//
// After a migration it is where etcd's history ends: etcd cannot have committed an entry after Index, elected a leader
// after Term, or passed Revision. An uploader uses it to determine whether the cluster is missing archived writes.
type Origin struct {
	Kind     OriginKind `json:"kind,omitzero"`
	History  uint64     `json:"history,omitzero"` // the history in the backup archive
	Index    uint64     `json:"index,omitzero"`
	Term     uint64     `json:"term,omitzero"`
	Revision uint64     `json:"revision,omitzero"` // before it was bumped
}

// OriginKind is how a cluster was made from old data.
type OriginKind uint64

// The values are stored.
const (
	Migrated       OriginKind = iota + 1 // from etcd's files, which etcdutl may have restored
	FromBackup                           // a snapshot file, a data directory or an archive
	RestoredByName                       // automatically, from the history that a setting names
	Recovered                            // from a survivor
)

// originFile has a cluster ID and the fields of an Origin, u64 each.
var originFile = File{Name: OriginName, Noun: "an origin", Magic: "BALSAOR1", BodyBytes: 48}

// Write records the origin of a cluster in dir, unless it is unknown.
func (o Origin) Write(fsys vfs.FS, dir string, cluster uint64) error {
	if o.Kind == 0 {
		return nil
	}
	var body []byte
	for _, n := range []uint64{cluster, uint64(o.Kind), o.History, o.Index, o.Term, o.Revision} {
		body = binary.LittleEndian.AppendUint64(body, n)
	}
	return originFile.Write(fsys, dir, body)
}

// ReadOrigin returns what Write has recorded for a cluster, or zero.
func ReadOrigin(fsys vfs.FS, dir string, cluster uint64) Origin {
	body, err := originFile.Read(fsys, dir)
	field := func(i int) uint64 { return binary.LittleEndian.Uint64(body[8*i:]) }
	if err == nil && field(0) == cluster {
		return Origin{OriginKind(field(1)), field(2), field(3), field(4), field(5)}
	}
	// The file of 0.3.0 is a line with the cluster ID and the history.
	text, _ := (&File{Name: archiveOriginName, BodyBytes: 64}).readIn(fsys, dir)
	of, rest, _ := strings.Cut(string(text), " ")
	was, _ := strconv.ParseUint(of, 16, 64)
	if history, err := strconv.ParseUint(strings.TrimSpace(rest), 16, 64); err == nil && was == cluster {
		return Origin{Kind: FromBackup, History: history}
	}
	return Origin{}
}

// UnarchivedRestore returns the origin of the restore that the cluster has come from, unless that cluster or one in
// between has had a backup. It returns zero if that is not known.
func (s State) UnarchivedRestore() Origin {
	switch {
	case s.RecordErr != nil || len(s.Facts.BackedUp) > 0:
		return Origin{}
	case s.Origin.Kind == Recovered:
		return s.Facts.Restore
	}
	return s.Origin
}
