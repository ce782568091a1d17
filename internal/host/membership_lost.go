package host

import (
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Replacing a lost data directory, on the member that has lost it (docs/adr/0025).

// Replacing reports whether this data directory is to replace one that the member has lost. Meanwhile the member does
// not act as an initial member of any group.
func (h *Host) Replacing() bool { return h.replacing.Load() }

// SetReplacing durably sets what Replacing returns. Set it before the first Join, or once Replacing is true. Clear it
// when a committed configuration in the local log records this directory.
func (h *Host) SetReplacing(replacing bool) error {
	marker := fspath.Join(h.config.Dir, datadir.ReplacingName)
	if err := datadir.SetMarker(h.config.FS, marker, replacing); err != nil {
		return errorf("balsa: write to the data directory: %w", err)
	}
	h.replacing.Store(replacing)
	return nil
}

// isInitialMember reports whether a configured member with this member's ID and no incarnation is this member.
func (g *Group) isInitialMember() bool { return g.initialMember && !g.replacement.Load() }

// bootstrapped is stored instead of the initial members for a group that is known to exist: see Expect.
var bootstrapped = raft.Configuration{Change: 1}

// Expect durably records that a group exists and lists this host, which has lost the group's data. The group is then in
// Stored, and Join ignores its initial members. It needs Config.KeepInitialMembers.
func (h *Host) Expect(id raft.GroupID) error {
	stored, _, err := directory.ReadInitialMembers(h.log, id)
	if err != nil || id >= directory.InitialMembersIDs {
		return err
	}
	if h.hasEntries(id) || stored.Change == bootstrapped.Change { // it is known to exist already
		return nil
	}
	err = h.saveInitialMembers(id, directory.InitialMembersRecord(id, bootstrapped))
	h.checkLog(err)
	return err
}

// Discard makes dir an empty data directory with the identity id, for which Replacing is true. It locks dir, calls
// await, and changes nothing if that fails. The previous contents move to the subdirectory corrupt/replaced.
// After a crash the directory is unchanged, complete, or rejected with ErrDataDirLost.
func Discard(fsys vfs.FS, dir string, id Identity, await func() error) error {
	return datadir.Replace(fsys, dir, datadir.Identity(id), datadir.OfStateMachine, await)
}
