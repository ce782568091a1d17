package loader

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
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/start/migration"
	"github.com/balsa-raft/balsa/vfs"
)

// otherDirs are the places where a member's data may be, although the data directory is empty.
type otherDirs struct {
	data, wal []sourcedValue // from the file and the variables, also if they are overridden
	restores  []string       // where a restore without --data-dir puts the member
	// imageDir is set in the Dockerfile's image, whose variable names it. Only the image's own user can read it.
	imageDir string
}

func findOtherDirs(in Input, values, file map[string]sourcedValue) otherDirs {
	sources := func(name, variable string) []sourcedValue {
		all := []sourcedValue{file[name]}
		for _, prefix := range []string{"ETCD_", "BALSA_"} {
			all = append(all, sourcedValue{in.getenv(prefix + variable), fromEnvironment, prefix + variable})
		}
		return slices.DeleteFunc(all, func(v sourcedValue) bool { return v.value == "" })
	}
	d := otherDirs{data: sources("data-dir", "DATA_DIR"), wal: sources("wal-dir", "WAL_DIR")}
	if fallback := values["fallback-data-dir"]; fallback.value != "" {
		d.data = append(d.data, fallback)
	}
	for _, name := range []string{values["name"].value, "default"} { // etcdutl does not know the server's name
		d.restores = append(d.restores, name+".etcd", name+defaultDirSuffix)
	}
	if in.getenv("ETCD_DATA_DIR") == packageDataDir {
		d.imageDir = packageDataDir
	}
	return d
}

// place is a directory whose data would keep a server from bootstrapping.
type place struct {
	dir           string
	has           func(fsys vfs.FS, dir string) (bool, error)
	found, remedy string // what it has, and what to do then
}

// places lists where a server looks before it bootstraps.
func (c *Server) places(fsys vfs.FS) (all []place, _ error) {
	const override = "remove the setting that overrides it"
	moveIn := "make its member directory " + datadir.Nested(c.Dir)
	for _, dir := range c.etcdDirs.data {
		all = append(all, place{dir, hasEtcdDB, dir + " is etcd's data directory",
			"convert it with --data-dir " + shell.Path(dir)})
	}
	if dir := c.etcdDirs.wal; dir != "" {
		all = append(all, place{dir, hasEtcdWAL, dir + " contains etcd's WAL",
			"set --data-dir to the data directory that belongs to it"})
	}
	for _, dir := range c.otherDirs.data {
		if !datadir.IsSameDir(dir.value, c.Dir) {
			found := fmt.Sprintf("%s names %s, which has a member's data", dir.where, dir.value)
			all = append(all, place{dir.value, hasMemberFiles, found, override})
		}
	}
	if dir := c.serviceDir; dir != "" {
		all = append(all, place{dir, hasMemberFiles, dir + " has the data of balsa.service",
			"set data-dir in the configuration file"})
	}
	for _, dir := range c.otherDirs.wal {
		if !datadir.IsSameDir(dir.value, c.WALDir) {
			found := fmt.Sprintf("%s names %s, which has a WAL", dir.where, dir.value)
			all = append(all, place{dir.value, datadir.HasWAL, found, override})
		}
	}
	noted, errNote := notedRestores(c.Dir)
	inside, err := subdirectories(fsys, c.Dir)
	for _, dir := range slices.Concat(noted, c.otherDirs.restores, inside) {
		if !datadir.IsSameDir(dir, c.Dir) {
			all = append(all, place{dir, isUnusedRestore, dir + " has a restored snapshot that has never run", moveIn})
		}
	}
	for _, dir := range inside {
		all = append(all, place{dir, isWholeDataDir, dir + " has a member's data", moveIn})
	}
	return all, errors.Join(errNote, err)
}

// findOtherData describes the first directory that has, or may have, data which an empty member would ignore, and what
// to do.
func (c *Server) findOtherData(fsys vfs.FS) (found, remedy string) {
	const unreadable = "give this user access to it"
	places, err := c.places(fsys)
	for _, p := range places {
		has, err := p.has(fsys, p.dir)
		// Debian's package starts a member in /var/lib/etcd/default, before its user has chosen a data directory.
		if has && !c.isPeersDir(p.dir) && !backup.IsUnwritten(p.dir) {
			return p.found, p.remedy
		}
		//mutant:false unreadable-place-taken-for-empty
		if !has && c.mayHideData(p.dir, err) {
			return fmt.Sprintf("%s may have a member's data%s (%v)", p.dir, noteAbout(c.Dir, p.dir), err), unreadable
		}
	}
	if err != nil {
		return fmt.Sprintf("the search for a member's data has failed (%v)", err), unreadable
	}
	return "", ""
}

// mayHideData reports whether the error of a look into dir leaves open what it has.
func (c *Server) mayHideData(dir string, err error) bool {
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
	return !isOutOfReach && dir != c.otherDirs.imageDir
}

// findNearbyData describes a member directory that is no reason to stop: to wipe a member, runbooks rename member/.
func (c *Server) findNearbyData() string {
	dirs, _ := subdirectories(vfs.OS(), c.Dir) // findOtherData reports the error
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
func (c *Server) isPeersDir(dir string) bool {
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
	return migration.IsRestored(fsys, dir)
}
