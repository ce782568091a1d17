package host

import (
	"errors"
	"io"
	"path"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wal"
)

// Adopt prepares an empty directory for a member of a cluster that another system has run so far, and that keeps its
// ClusterID. With an Index, the member's state machine is a SoleKeeper that already has the state after that entry;
// State is not called. Without one, the member has no state. It votes, but does not campaign until a leader has sent it
// the state.
//
// Unlike with Begin, nothing detects members that start from different states. The caller must give an Index to at most
// one member of the cluster, and use the directory only after Adopt has succeeded.
func Adopt(fsys vfs.FS, dir string, b Beginning) error {
	if err := b.adopt(fsys, dir); err != nil {
		return errorf("balsa: create the data directory %s: %w", dir, err)
	}
	return nil
}

func (b *Beginning) adopt(fsys vfs.FS, dir string) error {
	if err := errors.Join(fsys.MkdirAll(dir), checkEmpty(fsys, dir)); err != nil {
		return err
	}
	id := datadir.Identity{ClusterID: b.ClusterID, Member: b.ID, Incarnation: b.Rand.Uint64() | 1}
	if _, err := datadir.Open(fsys, dir, id); err != nil {
		return err
	}
	if err := datadir.WriteFounders(fsys, dir, b.Members); err != nil {
		return err
	}
	if b.Index == 0 {
		// Without a former log, two such members would elect each other, and start a cluster without the state.
		former := tombstone{HardState: raft.HardState{CurrentTerm: 1}, Former: raft.Former{LastIndex: 1, LastTerm: 1}}
		removed := path.Join(dir, datadir.RemovedDir)
		return errors.Join(fsys.MkdirAll(removed), former.write(fsys, removed, rejoinedName(b.Group)))
	}
	return b.writeMetadata(fsys, dir, b.ClusterID, id.Incarnation)
}

// writeMetadata writes the snapshot and the WAL of a member whose state machine has the sole copy of the state.
func (b Beginning) writeMetadata(fsys vfs.FS, dir string, cluster, incarnation uint64) error {
	at := place{b.index(), max(b.Term, 1)}
	b.ClusterID, b.State, b.Check, b.WithSessions, b.small = cluster, at.write, nil, false, true
	if _, err := b.writeState(fsys, path.Join(dir, datadir.SnapshotsDir)); err != nil {
		return err
	}
	// Recovery rejects a metadata-only snapshot that the log does not continue from.
	config := Config{Dir: dir, ClusterID: b.ClusterID, ID: b.ID}
	log, err := wal.Open(fsys, path.Join(dir, datadir.WALDir), config.logOptions(incarnation))
	if err != nil {
		return err
	}
	err = log.Append([]wal.Save{{
		Group: b.Group, HardState: raft.HardState{CurrentTerm: at.term}, First: at.index + 1, BaseTerm: at.term,
		Reset: true,
	}})
	return errors.Join(err, log.Close())
}

// FillSnapshot replaces the metadata-only snapshot of a restored member that has never run with a full one, so that a
// state machine that is no SoleKeeper can start from it. In any other directory it does nothing.
func FillSnapshot(fsys vfs.FS, dir string, state func(io.Writer) error) (filled bool, err error) {
	err = withDir(fsys, dir, func(o datadir.Manifest) error {
		f, err := readDir(fsys, dir, o)
		if err != nil || len(f.Groups) != 1 || !f.Groups[0].Snapshot.Small || f.Groups[0].Log.Last != 1 {
			return err
		}
		m := f.Groups[0].Snapshot
		b := Beginning{Group: m.Group, ClusterID: o.ClusterID, Term: m.Term, State: state}
		if b.Members, err = raft.DecodeConfiguration(m.Configuration); err == nil {
			_, err = b.writeState(fsys, path.Join(dir, datadir.SnapshotsDir))
		}
		filled = err == nil
		return err
	})
	return filled, err
}
