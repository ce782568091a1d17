package settings

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/balsa-raft/balsa/internal/etcd/etcddata"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/migration"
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
	return s.Member != 0 || s.Kind == datadir.Etcd || s.Kind == datadir.RollingBack
}

// EtcdWALDir returns etcd's --wal-dir, or "".
func (c *Server) EtcdWALDir() string { return c.etcdDirs.wal }

// Migration returns how to convert the data directory. Call ConfigureStore and ConfigureTLS first.
func (c *Server) Migration() migration.Config {
	return migration.Config{Config: c.Config, WALDir: c.etcdDirs.wal, Alone: c.ForceNew, OpenStore: c.openStoreAt}
}

// CheckEtcdData returns an error if the server would start empty where etcd would start with data. A member that joins
// gets its data from the cluster, and only a warning.
func (c *Server) CheckEtcdData() (warnings []string, err error) {
	state, _ := migration.Inspect(c.Config.Dir, c.etcdDirs.wal) // the start reports the error
	if state.Kind == datadir.Mixed {
		return nil, state.Condition()
	}
	if c.store == "memory" && state.Kind == datadir.Etcd {
		return nil, Invalid("--store memory cannot convert etcd's data directory %s: use --store disk, or "+
			"\"balsa snapshot restore %[1]s --data-dir NEW-DIR\"", c.Config.Dir)
	}
	if err := checkDataDir(c.Config.Dir, c.etcdDirs.wal); err != nil || c.HasDataDir() {
		return nil, err
	}
	found, remedy := c.etcdDirs.find()
	switch {
	case found == "":
		return nil, nil
	case c.join != nil || c.state == "existing":
		return []string{found + ": not used, because this member joins a cluster"}, nil
	}
	return nil, Invalid("%s, and this member would start empty in %s: %s, or move that directory away", found,
		c.Config.Dir, remedy)
}

// etcdSegment matches the files of etcd's WAL.
var etcdSegment = regexp.MustCompile(`^[0-9a-f]{16}-[0-9a-f]{16}\.wal$`)

// find describes the first directory that has data, and what to do with it.
func (d etcdDirs) find() (found, remedy string) {
	for _, dir := range d.data {
		_, err := os.Stat(filepath.Join(dir, datadir.EtcdDir))
		if etcddata.IsDir(dir) {
			return dir + " is etcd's data directory", "convert it with --data-dir " + dir
		}
		// etcd makes its directory unreadable to other users.
		if _, exists := os.Stat(dir); exists == nil && errors.Is(err, fs.ErrPermission) {
			return dir + " may be etcd's data directory (permission denied)", "run as its owner"
		}
	}
	files, _ := os.ReadDir(d.wal) // none if there is no such setting
	if slices.ContainsFunc(files, func(f fs.DirEntry) bool { return etcdSegment.MatchString(f.Name()) }) {
		return d.wal + " contains etcd's WAL", "set --data-dir to the data directory that belongs to it"
	}
	return "", ""
}

// checkDataDir rejects a directory that has only a part of etcd's data.
func checkDataDir(dir, walDir string) error {
	_, member := os.Stat(filepath.Join(dir, datadir.EtcdDir))
	if _, snap := os.Stat(etcddata.SnapDir(dir)); member == nil && snap != nil && !hasData(dir, walDir) {
		return Invalid("%s is etcd's data directory, but its db cannot be read: %v; put it back, or empty "+
			"the directory", dir, snap)
	}
	return nil
}
