package loader

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/start/migration"
	"github.com/balsa-raft/balsa/vfs"
)

// otherDirs are the places where a member's data may be, although the data directory is empty.
type otherDirs struct {
	data, wal []sourcedValue // from the file and the variables, also if they are overridden
	restores  []string       // where a restore without --data-dir puts the member
}

// defaultRestores are where a restore without a name and a directory puts the member.
var defaultRestores = []string{"default.etcd", "default.balsa"}

func findOtherDirs(in Input, values, file map[string]sourcedValue) otherDirs {
	sources := func(name, variable string) []sourcedValue {
		all := []sourcedValue{file[name]}
		for _, prefix := range []string{"ETCD_", "BALSA_"} {
			all = append(all, sourcedValue{in.getenv(prefix + variable), fromEnvironment, prefix + variable})
		}
		return slices.DeleteFunc(all, func(v sourcedValue) bool { return v.value == "" })
	}
	d := otherDirs{data: sources("data-dir", "DATA_DIR"), wal: sources("wal-dir", "WAL_DIR")}
	if name := values["name"]; name.origin != fromDefault {
		d.restores = []string{name.value + ".etcd", name.value + defaultDirSuffix}
	}
	if fallback := values["fallback-data-dir"]; fallback.value != "" {
		d.data = append(d.data, fallback)
	}
	if values["data-dir"].origin != fromFlag { // etcdutl ignores the variables and the file, and so the name
		d.restores = append(d.restores, defaultRestores...)
	}
	return d
}

// findOtherData describes the first directory that has data which an empty member would ignore, and what to do.
func (c *Server) findOtherData() (found, remedy string) {
	if found, remedy := c.etcdDirs.find(); found != "" {
		return found, remedy
	}
	for _, dir := range c.otherDirs.data {
		if hasMemberFiles(dir.value) && !c.isPeersDir(dir.value) {
			return fmt.Sprintf("%s names %s, which has a member's data", dir.where, dir.value),
				"remove the setting that overrides it"
		}
		// The image's variable names packageDataDir, which a container with another user cannot read.
		if isUnreadable(dir.value) && dir.value != packageDataDir {
			return fmt.Sprintf("%s names %s, which may have a member's data (permission denied)", dir.where,
				dir.value), "give this user access to it"
		}
	}
	if c.serviceDir != "" && hasMemberFiles(c.serviceDir) {
		return c.serviceDir + " has the data of balsa.service", "set data-dir in the configuration file"
	}
	for _, dir := range c.otherDirs.wal {
		if has, _ := datadir.HasWAL(vfs.OS(), dir.value); has && !datadir.IsSameDir(dir.value, c.WALDir) {
			return fmt.Sprintf("%s names %s, which has a WAL", dir.where, dir.value),
				"remove the setting that overrides it"
		}
	}
	for _, dir := range slices.Concat(notedRestores(c.Dir), c.otherDirs.restores, subdirectories(c.Dir)) {
		if isUnusedRestore(dir) && !c.isPeersDir(dir) {
			return dir + " has a restored snapshot that has never run",
				"make its member directory " + datadir.Nested(c.Dir)
		}
	}
	return "", ""
}

// findNearbyData describes a directory that may have the data, but is no reason to stop: a deliberate wipe may keep
// the old member in a subdirectory, and another user's directory may have backups.
func (c *Server) findNearbyData() string {
	for _, dir := range subdirectories(c.Dir) {
		if isUnreadable(dir) {
			return dir + " may have a member's data (permission denied)"
		}
		if hasData(dir, "") {
			return dir + " has a member's data"
		}
	}
	if noted := notedRestores(c.Dir); len(noted) > 0 && mayBeHidden(noted[0]) {
		return noted[0] + " may have a restored snapshot (permission denied)"
	}
	for _, dir := range defaultRestores {
		if isUnusedRestore(dir) && !c.isPeersDir(dir) {
			return dir + " has a restored snapshot that has never run"
		}
	}
	return ""
}

// mayBeHidden reports whether this user cannot read a directory, or cannot even see whether it exists.
func mayBeHidden(dir string) bool {
	_, err := os.ReadDir(dir)
	return errors.Is(err, fs.ErrPermission)
}

func isUnreadable(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.IsDir() && mayBeHidden(dir)
}

// hasMemberFiles is hasData, but also true for a member that is corrupt or incomplete.
func hasMemberFiles(dataDir string) bool {
	s, err := migration.Inspect(dataDir, "")
	return err == nil && s.Kind != datadir.Empty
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

// subdirectories returns where "mv restored DIR" may have put a restore, if DIR existed.
func subdirectories(dataDir string) (paths []string) {
	names, _ := vfs.OS().List(dataDir) // the inspection reports an error
	for _, name := range names {
		if !datadir.IsKept(name) && !datadir.IsSystemFile(name) {
			paths = append(paths, filepath.Join(dataDir, name))
		}
	}
	return paths
}

// isUnusedRestore reports whether Balsa or etcdutl has restored a directory, and no server has run on it.
func isUnusedRestore(dir string) bool {
	member, err := datadir.Find(vfs.OS(), dir)
	if err != nil {
		return false
	}
	isUnused, _ := datadir.IsUnusedRestore(vfs.OS(), member) // an unreadable directory is no evidence
	return isUnused || migration.IsRestored(dir)
}
