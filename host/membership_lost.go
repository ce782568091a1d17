package host

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/host/internal/datadir"
	"github.com/balsa-raft/balsa/internal/memberfiles"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// The replacement of a lost data directory, on the member that has lost it (docs/adr/0025).

const (
	// replacingName is an empty file that marks a directory whose log does not record its own incarnation yet.
	replacingName = "replacing"
	// discardingName is an empty file that marks a directory of which Discard may have moved only a part.
	discardingName = "discarding"
	discardedDir   = "corrupt/replaced"
)

// Replacing reports whether this data directory is to replace one that the member has lost. Meanwhile the member does
// not act as an initial member of any group.
func (h *Host) Replacing() bool { return h.replacing.Load() }

// SetReplacing durably sets what Replacing returns. Set it before the first Join, or once Replacing is true. Clear it
// when a committed configuration in the local log records this directory.
func (h *Host) SetReplacing(replacing bool) error {
	if err := setMarker(h.config.FS, h.config.Dir, replacingName, replacing); err != nil {
		return errorf("balsa: write to the data directory: %w", err)
	}
	h.replacing.Store(replacing)
	return nil
}

func setMarker(fsys vfs.FS, dir, name string, present bool) (err error) {
	var file vfs.File
	if !present {
		err = fsys.Remove(path.Join(dir, name))
	} else if file, err = fsys.Create(path.Join(dir, name)); err == nil {
		err = file.Close()
	}
	if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(dir)
}

// readReplacing returns what SetReplacing has stored. It fails after an interrupted Discard.
func readReplacing(fsys vfs.FS, dir string) (bool, error) {
	names, err := fsys.List(dir)
	if slices.Contains(names, discardingName) {
		err = errorf("%w: the replacement of %s was interrupted; start with --auto-replace, or call balsa.Replace",
			ErrReplaced, dir)
	}
	return slices.Contains(names, replacingName), err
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
	if err := fsys.MkdirAll(dir); err != nil {
		return errorf("balsa: create the data directory: %w", err)
	}
	lock, err := lockDir(fsys, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if m, err := datadir.ReadManifest(fsys, dir); err == nil && (m.Member != id.Member || m.ClusterID != id.ClusterID) {
		return fmt.Errorf("balsa: %s belongs to member %x of cluster %x, and was not replaced: use this member's own "+
			"data directory", dir, uint64(m.Member), m.ClusterID)
	}
	if err := await(); err != nil {
		return err
	}
	if err = moveContents(fsys, dir); err == nil {
		err = setMarker(fsys, dir, replacingName, true)
	}
	if err == nil {
		_, err = datadir.Open(fsys, dir, datadir.Identity(id))
	}
	if err == nil {
		err = setMarker(fsys, dir, discardingName, false)
	}
	if err != nil {
		return errorf("balsa: replace the data directory %s: %w", dir, err)
	}
	return nil
}

// moveContents moves everything in dir to discardedDir, if any of it is a member's data.
func moveContents(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	data := memberfiles.Data()
	if err != nil || !slices.ContainsFunc(names, func(name string) bool { return slices.Contains(data, name) }) {
		return err
	}
	to := path.Join(dir, discardedDir)
	if !slices.Contains(names, discardingName) { // otherwise it has the first part of these contents
		if err := deleteTree(fsys, to); err != nil {
			return err
		}
	}
	if err := setMarker(fsys, dir, discardingName, true); err != nil {
		return err
	}
	stay := []string{"lock", "lost+found", path.Dir(discardedDir), discardingName}
	return moveEntries(fsys, dir, to, slices.DeleteFunc(names, func(name string) bool {
		// A migration and a recovery keep these for a rollback. The next replacement would delete them.
		kept := name == "member.pre-balsa" || strings.HasPrefix(name, "before-") || strings.HasPrefix(name, "replaced-")
		return kept || slices.Contains(stay, name)
	}))
}

// moveEntries moves files and directories durably. It overwrites nothing: a file that is at the target already was
// moved before a crash, and the one that a later start has created in its place is deleted.
func moveEntries(fsys vfs.FS, from, to string, names []string) error {
	if err := fsys.MkdirAll(to); err != nil {
		return err
	}
	moved, err := fsys.List(to)
	for i := 0; i < len(names) && err == nil; i++ {
		source, target := path.Join(from, names[i]), path.Join(to, names[i])
		switch {
		case names[i] == "wal":
			err = moveSegments(fsys, source, target)
			continue
		case slices.Contains(moved, names[i]):
			err = fsys.Remove(source)
		default:
			err = fsys.Rename(source, target)
		}
		if err == nil {
			continue
		}
		if inside, notDir := fsys.List(source); notDir == nil { // a vfs.FS need not rename or remove directories
			err = moveEntries(fsys, source, target, inside)
			fsys.Remove(source)
		}
	}
	return errors.Join(err, fsys.SyncDir(to), fsys.SyncDir(from))
}

// moveSegments leaves the WAL's directory in place, because it may be a mount point or a link to another disk.
func moveSegments(fsys vfs.FS, from, to string) error {
	names, err := fsys.List(from)
	err = errors.Join(err, fsys.MkdirAll(to))
	for _, name := range names {
		if err == nil && name != "lost+found" {
			err = moveFile(fsys, path.Join(from, name), path.Join(to, name))
		}
	}
	return errors.Join(err, fsys.SyncDir(from))
}

// deleteTree deletes the files at and below name, if there are any.
func deleteTree(fsys vfs.FS, name string) error {
	err := fsys.Remove(name) // first, because List would follow a symbolic link
	if err == nil {
		return nil
	}
	inside, notDir := fsys.List(name)
	if notDir != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	for _, entry := range inside {
		if err := deleteTree(fsys, path.Join(name, entry)); err != nil {
			return err
		}
	}
	err = fsys.SyncDir(name)
	fsys.Remove(name) // a vfs.FS need not remove directories
	return err
}
