package host

import (
	"context"
	"path"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// The replacement of a lost data directory, on the member that has lost it (docs/adr/0025).

// Replacing reports whether this data directory is to replace one that the member has lost. Meanwhile the member does
// not act as an initial member of any group.
func (h *Host) Replacing() bool { return h.replacing.Load() }

// SetReplacing durably sets what Replacing returns. Set it before the first Join, or once Replacing is true. Clear it
// when a committed configuration in the local log records this directory.
func (h *Host) SetReplacing(replacing bool) error {
	marker := path.Join(h.config.Dir, datadir.ReplacingName)
	if err := datadir.SetMarker(h.config.FS, marker, replacing); err != nil {
		return errorf("balsa: write to the data directory: %w", err)
	}
	h.replacing.Store(replacing)
	return nil
}

// isFounder reports whether a member of a configuration that has this member's ID and no incarnation is this member.
func (g *Group) isFounder() bool { return g.began && !g.replacement.Load() }

// awaitReplacement keeps this member from bootstrapping the group a second time.
func (g *Group) awaitReplacement() {
	if !g.replacement.Swap(true) {
		g.raft.AwaitReplacement()
	}
}

// bootstrapped stands for the founders in the record of a group that is known to exist: see Expect.
var bootstrapped = raft.Configuration{Change: 1}

// Expect durably records that a group exists and lists this host, which has lost its data of it. The group is then in
// Stored, and Join ignores its founders. It needs Config.KeepFounders.
func (h *Host) Expect(id raft.GroupID) error {
	kept, _, err := keptFounders(h.log, id)
	if err != nil || id >= foundersIDs || h.hasEntries(id) || kept.Change == bootstrapped.Change {
		return err
	}
	err = h.saveFounders(id, foundersRecord(id, bootstrapped))
	h.checkLog(err)
	return err
}

// Discard makes dir an empty data directory with the identity id, for which Replacing is true. It locks dir, calls
// await, and changes nothing if that fails. The former contents replace those of the subdirectory corrupt/replaced.
// After a crash the directory is unchanged, complete, or rejected with ErrReplaced.
func Discard(fsys vfs.FS, dir string, id Identity, await func() error) error {
	return datadir.Replace(context.Background(), fsys, dir, datadir.Identity(id), await)
}
