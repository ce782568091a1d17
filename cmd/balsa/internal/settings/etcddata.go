package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

// etcdDirs are the directories in which the data of a member may be, other than the one that Balsa opens.
type etcdDirs struct {
	data []string
	wal  string
	// named is NAME.etcd if no setting names the data directory. Restore scripts written for etcd put the data there.
	named string
}

// findEtcdDirs returns the directories that etcd would open with these settings. Beside a file it reads nothing else,
// and it never reads BALSA_ variables.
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
		d.named = values["name"].value + ".etcd"
		d.data = slices.Insert(d.data, 0, d.named)
	}
	return d
}

// CheckEtcdData returns an error if the server would start empty where etcd would start with data. A member that joins
// gets its data from the cluster, and only a warning.
func (c *Server) CheckEtcdData() (warnings []string, err error) {
	if err := checkDataDir(c.Config.Dir); err != nil || c.HasDataDir() {
		return nil, err
	}
	found, remedy := c.etcdDirs.find()
	switch {
	case found == "":
		return nil, nil
	case c.join != nil || c.state == "existing":
		return []string{found + ": not used, because this member joins a cluster"}, nil
	}
	return nil, cli.InputError("%s, and this member would start empty in %s: %s, or move that directory away", found,
		c.Config.Dir, remedy)
}

// etcdSegment matches the files of etcd's WAL.
var etcdSegment = regexp.MustCompile(`^[0-9a-f]{16}-[0-9a-f]{16}\.wal$`)

// find describes the first directory that has data, and what to do with it.
func (d etcdDirs) find() (found, remedy string) {
	const restore = "import it with balsa snapshot restore %s and the flags of this server"
	for _, dir := range d.data {
		_, err := os.Stat(filepath.Join(dir, "member"))
		if err == nil {
			return dir + " is etcd's data directory", fmt.Sprintf(restore, dir)
		}
		// etcd makes its directory unreadable to other users.
		if _, exists := os.Stat(dir); exists == nil && errors.Is(err, fs.ErrPermission) {
			return dir + " may be etcd's data directory (permission denied)", fmt.Sprintf(restore, dir)
		}
	}
	if d.named != "" {
		if _, _, err := balsa.FolderOwner(d.named); err == nil {
			return d.named + " is a Balsa data directory", "add --data-dir " + d.named
		}
	}
	files, _ := os.ReadDir(d.wal) // none if there is no such setting
	if slices.ContainsFunc(files, func(f fs.DirEntry) bool { return etcdSegment.MatchString(f.Name()) }) {
		return d.wal + " contains etcd's WAL", fmt.Sprintf(restore, "ETCD-DATA-DIR --etcd-wal-dir "+d.wal)
	}
	return "", ""
}

// checkDataDir rejects etcd's data directory, which would otherwise be treated as empty.
func checkDataDir(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, "member")); err == nil {
		return cli.InputError("%s is etcd's data directory: migrate it with balsa snapshot restore %[1]s --data-dir "+
			"NEW-DIR and the flags of this server", dir)
	}
	return nil
}
