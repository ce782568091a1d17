package loader

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/start/migration"
	"github.com/balsa-raft/balsa/vfs"
)

// etcdDirs are the directories that may hold a member's data, other than the one that Balsa opens.
type etcdDirs struct {
	data []string
	wal  string
}

// findEtcdDirs returns the directories that etcd would open with these settings. With a configuration file, etcd
// ignores flags and variables, and it never reads BALSA_ variables.
func findEtcdDirs(values, file map[string]sourcedValue, getenv func(string) string, hasFile bool) (d etcdDirs) {
	setting := func(name, variable string) string {
		switch {
		case hasFile:
			return file[name].value
		case values[name].origin == fromFlag:
			return values[name].value
		}
		return getenv(variable)
	}
	name := cmp.Or(setting("name", "ETCD_NAME"), "default")
	d.data = []string{cmp.Or(setting("data-dir", "ETCD_DATA_DIR"), name+".etcd")}
	d.wal = setting("wal-dir", "ETCD_WAL_DIR")
	if values["data-dir"].value == "" {
		d.data = slices.Insert(d.data, 0, values["name"].value+".etcd")
	}
	return d
}

// hasData reports whether a directory is the data directory of Balsa or of etcd.
func hasData(dir, walDir string) bool {
	s, _ := migration.Inspect(dir, walDir)
	return s.Member != 0 || slices.Contains([]datadir.Kind{
		datadir.Etcd, datadir.RollingBack, datadir.Moving, datadir.Swapped,
	}, s.Kind)
}

// EtcdWALDir returns etcd's --wal-dir, or "".
func (c *Server) EtcdWALDir() string { return c.etcdDirs.wal }

// Migration returns how to convert the data directory. Call ConfigureStore and ConfigureTLS first.
func (c *Server) Migration() migration.Config {
	return migration.Config{Settings: &c.Settings, Deps: c.Deps, EtcdWALDir: c.etcdDirs.wal, OpenStoreAt: c.openStoreAt}
}

// InspectDataDir is the inspection of a start. It also finds a directory in which the server would start empty,
// although its settings lead to data elsewhere.
func (c *Server) InspectDataDir() (datadir.State, error) {
	state, err := migration.Inspect(c.Dir, c.etcdDirs.wal)
	if err != nil {
		return state, err
	}
	if cause := c.checkStrayData(state.Kind); cause != nil {
		state.Kind, state.Err = datadir.StrayEtcd, cause
	}
	hasNoMember := state.Kind == datadir.Empty || state.Kind == datadir.Unidentified
	if hasNoMember && c.WALDir != "" && state.LacksIdentity() { // the link to it may be gone too
		var hasWAL bool
		//mutant:false wal-without-its-member-taken-for-empty
		if hasWAL, err = datadir.HasWAL(vfs.OS(), c.WALDir); hasWAL {
			state.Kind = datadir.Unidentified
			state.Err = datadir.Corrupt(fmt.Errorf("--wal-dir %s has a WAL, but %s has no identity file: put the "+
				"member's files back or, if they were deleted on purpose, empty --wal-dir too", c.WALDir, state.Dir))
		}
	}
	return state, err
}

func (c *Server) checkStrayData(kind datadir.Kind) error {
	dir := c.Dir
	if kind == datadir.Etcd && !c.OnDisk {
		return Invalid("--store memory cannot convert etcd's data directory %s: use --store disk, or "+
			"\"balsa snapshot restore %[1]s --data-dir NEW-DIR\"", shell.Path(dir))
	}
	if kind != datadir.Empty || c.Joins() {
		return nil
	}
	if found, remedy := c.findOtherData(vfs.OS()); found != "" {
		return Invalid("%s, and this member would start empty in %s: %s, or move that directory away", found, dir,
			remedy)
	}
	//mutant:false empty-setting-bootstraps
	if c.emptyValue != "" {
		return Invalid("%s, and this member would bootstrap an empty cluster in %s: fill it in, or remove it if the "+
			"default is meant", c.emptyValue, dir)
	}
	return nil
}

// unusedData returns a warning if a new member starts although it ignores other data.
func (c *Server) unusedData() (warnings []string) {
	if c.HasDataDir() {
		return nil
	}
	if found, _ := c.findOtherData(vfs.OS()); found != "" && c.Joins() {
		return []string{found + ": not used, because this member joins a cluster"}
	}
	if found := c.findNearbyData(); found != "" && !c.Joins() {
		return []string{found + ": not used, because a server reads only " + datadir.Nested(c.Dir)}
	}
	return nil
}

// etcdSegment matches the files of etcd's WAL.
var etcdSegment = lazyregexp.New(`^[0-9a-f]{16}-[0-9a-f]{16}\.wal$`)

func hasEtcdDB(fsys vfs.FS, dataDir string) (bool, error) {
	return datadir.Checked(fsys, func(fsys vfs.FS) bool { return datadir.HasEtcdDB(fsys, dataDir) })
}

func hasEtcdWAL(fsys vfs.FS, dir string) (bool, error) {
	names, err := datadir.List(fsys, dir)
	return slices.ContainsFunc(names, etcdSegment().MatchString), err
}
