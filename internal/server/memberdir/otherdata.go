package memberdir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/vfs"
)

// candidate is a directory whose data would keep a server from bootstrapping.
type candidate struct {
	dir           string
	has           func(fsys vfs.FS, dir string) (bool, error)
	found, remedy string // what it has, and what to do then
}

// candidates lists where a server looks before it bootstraps.
func (p Place) candidates(fsys vfs.FS, c *settings.Settings) (all []candidate, _ error) {
	const override = "remove the setting that overrides it"
	moveIn := "make its member directory " + datadir.Nested(c.Dir)
	for _, dir := range p.EtcdData {
		all = append(all, candidate{dir, hasEtcdDB, dir + " is etcd's data directory",
			"convert it with --data-dir " + shell.Path(dir)})
	}
	if dir := p.EtcdWAL; dir != "" {
		all = append(all, candidate{dir, hasEtcdWAL, dir + " contains etcd's WAL",
			"set --data-dir to the data directory that belongs to it"})
	}
	for _, dir := range p.OtherData {
		if !datadir.IsSameDir(dir.Path, c.Dir) {
			found := fmt.Sprintf("%s names %s, which has a member's data", dir.Where, dir.Path)
			all = append(all, candidate{dir.Path, hasMemberFiles, found, override})
		}
	}
	if dir := p.serviceDir; dir != "" {
		all = append(all, candidate{dir, hasMemberFiles, dir + " has the data of balsa.service",
			"set data-dir in the configuration file"})
	}
	for _, dir := range p.OtherWAL {
		if !datadir.IsSameDir(dir.Path, c.WALDir) {
			found := fmt.Sprintf("%s names %s, which has a WAL", dir.Where, dir.Path)
			all = append(all, candidate{dir.Path, datadir.HasWAL, found, override})
		}
	}
	noted, errNote := notedRestores(c.Dir)
	inside, err := subdirectories(fsys, c.Dir)
	for _, dir := range slices.Concat(noted, p.Restores, inside) {
		if !datadir.IsSameDir(dir, c.Dir) {
			found := dir + " has a restored snapshot that has never run"
			all = append(all, candidate{dir, isUnusedRestore, found, moveIn})
		}
	}
	for _, dir := range inside {
		all = append(all, candidate{dir, isWholeDataDir, dir + " has a member's data", moveIn})
	}
	return all, errors.Join(errNote, err)
}

// FindOtherData describes the first directory that has, or may have, data which an empty member would ignore, and what
// to do.
func (p Place) FindOtherData(fsys vfs.FS, c *settings.Settings) (found, remedy string) {
	const unreadable = "give this user access to it"
	candidates, err := p.candidates(fsys, c)
	for _, at := range candidates {
		has, err := at.has(fsys, at.dir)
		// Debian's package starts a member in /var/lib/etcd/default, before its user has chosen a data directory.
		if has && !isPeersDir(c, at.dir) && !p.IsUnwritten(at.dir) {
			return at.found, at.remedy
		}
		//mutant:false unreadable-place-taken-for-empty
		if !has && p.mayHideData(at.dir, err) {
			note := noteAbout(c.Dir, at.dir)
			return fmt.Sprintf("%s may have a member's data%s (%v)", at.dir, note, err), unreadable
		}
	}
	if err != nil {
		return fmt.Sprintf("the search for a member's data has failed (%v)", err), unreadable
	}
	return "", ""
}

// mayHideData reports whether the error of a look into dir leaves open what it has.
func (p Place) mayHideData(dir string, err error) bool {
	switch {
	case err == nil, errors.Is(err, oserr.NotDir):
		return false
	case oserr.Is(err, syscall.ENAMETOOLONG): // a member's name may be any text
		return false
	case !errors.Is(err, fs.ErrPermission):
		return true
	}
	// A container or a service with another user inherits a working directory that was never meant for it.
	_, errWork := os.Stat(".")
	isOutOfReach := !filepath.IsAbs(dir) && errors.Is(errWork, fs.ErrPermission)
	return !isOutOfReach && dir != p.ImageDir
}

// findNearbyData describes a member directory that is no reason to stop: to wipe a member, runbooks rename member/.
func findNearbyData(dataDir string) string {
	dirs, _ := subdirectories(vfs.OS(), dataDir) // FindOtherData reports the error
	for _, dir := range dirs {
		if hasData(dir, "") {
			return dir + " has a member's data"
		}
	}
	return ""
}

// hasMemberFiles is hasData, but also true for a member that is corrupt or incomplete.
func hasMemberFiles(fsys vfs.FS, dataDir string) (bool, error) {
	var failed error
	has, err := datadir.Checked(fsys, func(fsys vfs.FS) bool {
		var s datadir.State
		s, failed = datadir.InspectWithEtcd(fsys, dataDir)
		return failed == nil && s.Kind != datadir.Empty
	})
	return has, cmp.Or(err, failed)
}

// isPeersDir reports whether a directory belongs to another initial member. Members on one host may share a file.
func isPeersDir(c *settings.Settings, dir string) bool {
	_, owner, err := balsa.DataDirOwner(dir)
	if err != nil {
		return false
	}
	own := c.InitialIdentity()
	_, isInitial := own.Initial(uint64(owner))
	return isInitial && uint64(owner) != own.ID
}

// subdirectories returns where "mv backup DIR" may have put a member, if DIR existed.
func subdirectories(fsys vfs.FS, dataDir string) (paths []string, _ error) {
	names, err := datadir.List(fsys, dataDir)
	for _, name := range names {
		if !datadir.IsKept(name) && !datadir.IsSystemFile(name) {
			paths = append(paths, filepath.Join(dataDir, name))
		}
	}
	return paths, err
}

// isWholeDataDir reports whether a directory has a member in its member/, Balsa's or etcd's.
func isWholeDataDir(fsys vfs.FS, dir string) (bool, error) {
	return datadir.Checked(fsys, func(fsys vfs.FS) bool {
		identity := filepath.Join(datadir.Nested(dir), datadir.IdentityName)
		return datadir.IsPresent(fsys, identity) || datadir.HasEtcdDB(fsys, dir)
	})
}

// isUnusedRestore reports whether Balsa or etcdutl has restored a directory, and no server has run on it.
func isUnusedRestore(fsys vfs.FS, dir string) (bool, error) {
	isUnused, err := datadir.Checked(fsys, func(fsys vfs.FS) bool {
		member, _ := datadir.Find(fsys, dir) // Checked has the errors
		isUnused, _ := datadir.IsUnusedRestore(fsys, member)
		return isUnused
	})
	if isUnused || err != nil {
		return isUnused, err
	}
	return isRestoredByEtcd(fsys, dir)
}
