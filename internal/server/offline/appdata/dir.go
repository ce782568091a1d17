package appdata

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	soleGroup  raft.GroupID = 1 // the only one of balsa.Open, and so of a server
	storeMagic              = "BLSk"
	pageBytes               = 1 << 20
)

// CheckDir returns an *Error if a member directory is an application's. That needs proof: a directory without any state
// or command passes, and so does one that is too corrupt to tell. Any other error is a failed read. CheckDir takes no
// lock, and changes no file.
func CheckDir(fsys vfs.FS, dir string) error {
	var found *Error
	err := datadir.FailStop(fsys, func(fsys vfs.FS) error {
		found = inspect(fsys, dir)
		return nil
	})
	if found != nil {
		return found
	}
	return err
}

// inspect takes an error for a lack of proof. Its caller reports those that are failed reads.
func inspect(fsys vfs.FS, dir string) *Error {
	state, err := datadir.Inspect(fsys, dir)
	// These also keep a command of a later server from being taken for an application's.
	hasServerFiles := state.BlocksEtcd || state.StoreOwner != datadir.Identity{} || datadir.IsNested(fsys, dir)
	if err != nil || state.Member == 0 || hasServerFiles {
		return nil
	}
	if magic, ok := readStateMagic(fsys, state); ok {
		if magic == storeMagic {
			return nil
		}
		return &Error{Kind: DataDir}
	}
	options := wal.Options{ID: state.Incarnation, Summary: fspath.Join(dir, datadir.SummaryName)}
	log, err := wal.Salvage(fsys, fspath.Join(dir, datadir.WALDir), options)
	if err != nil {
		return nil
	}
	groups := log.Groups()
	isSole := slices.ContainsFunc(groups, func(g wal.Summary) bool { return g.Group == soleGroup })
	isHost := len(groups) > 0 || datadir.IsPresent(fsys, fspath.Join(dir, datadir.HostName))
	switch {
	case !isSole && isHost:
		return &Error{Kind: DataDir, IsHost: true}
	case hasOtherCommands(log):
		return &Error{Kind: DataDir}
	}
	return nil
}

// readStateMagic returns the first bytes of the state in a full snapshot. ok is false if none is readable.
func readStateMagic(fsys vfs.FS, state datadir.State) (magic string, ok bool) {
	options := snapshot.Options{ClusterID: state.ClusterID, PreviousIDs: state.PreviousIDs}
	snapshots, err := snapshot.Look(fsys, fspath.Join(state.Dir, datadir.SnapshotsDir), options)
	if err != nil {
		return "", false
	}
	for _, m := range snapshots.List(soleGroup) {
		r, err := snapshots.Read(m)
		if err != nil {
			continue
		}
		_, errTable := host.ReadSessionTable(r)
		start, errState := io.ReadAll(io.LimitReader(r, int64(len(storeMagic))))
		isFull := !r.Meta().Small
		if err := errors.Join(errTable, errState, r.Close()); err == nil && isFull {
			return string(start), true
		}
	}
	return "", false
}

// hasOtherCommands reports whether the first page of the log that has commands has one that no server proposes.
func hasOtherCommands(log *wal.Salvaged) bool {
	g, hasCommands := log.Group(soleGroup), false
	for from := g.FirstIndex; from <= g.LastIndex && !hasCommands; {
		entries, err := log.Entries(soleGroup, from, g.LastIndex, pageBytes)
		if err != nil {
			return false
		}
		for _, e := range entries {
			if e.Type != raft.EntryCommand || len(e.Data) < host.HeaderBytes {
				continue
			}
			hasCommands = true
			isOfSession := binary.LittleEndian.Uint64(e.Data) == 0 // a server uses no sessions
			if isOfSession || new(kv.Command).UnmarshalBinary(e.Data[host.HeaderBytes:]) != nil {
				return true
			}
		}
		from += raft.Index(len(entries))
	}
	return false
}
