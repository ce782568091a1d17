package precheck

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

const whereToRun = "run this command on the member's host, in etcd's working directory, with all of its settings"

// The modes of access(2).
const (
	mayRead   = 4
	mayWrite  = 2
	maySearch = 1
)

// startCheck takes the steps of a member's first start as Balsa, as far as they change nothing.
type startCheck struct {
	*Report
	server  *loader.Server
	cluster Cluster
	user    string // whose permissions apply
}

// checkStart reports what would keep a member with valid settings from converting its data, and serving it.
func (r *Report) checkStart(server *loader.Server, cluster Cluster) {
	if server.ForceNew && len(cluster.Members) > 1 {
		r.block("settings", "--force-new-cluster would make this member a cluster of its own: remove it")
	}
	err := asOwnerOf(etcddata.DBPath(server.Dir), func(user string) {
		c := startCheck{r, server, cluster, user}
		c.checkNamedFiles()
		c.checkLogs()
		if c.checkDecision() {
			c.checkEtcdFiles()
			c.checkDirs()
		}
	})
	if err != nil {
		r.block("permissions", "cannot switch to the owner of etcd's db: %v; run this command as etcd's user", err)
	}
}

// checkNamedFiles reads the configuration file, the certificates and the keys.
func (c startCheck) checkNamedFiles() {
	load := c.server.LoadRestart
	loaded := load()
	if loaded.Error != "" {
		c.block("settings", "Balsa would not start as %s: %s", c.user, loaded.Error)
	}
	for _, problem := range loaded.TLS {
		c.block("tls", "TLS would fail after a restart as %s: %s", c.user, problem)
	}
}

// checkLogs matters most for the audit log, which a member opens only after etcd has lost its quorum.
func (c startCheck) checkLogs() {
	streams := []string{"", "-", "default", "stderr", "stdout", "systemd/journal", "/dev/stderr", "/dev/stdout"}
	for _, path := range append([]string{c.server.AuditLog}, c.server.LogOutputs...) {
		if slices.Contains(streams, path) {
			continue
		}
		createsParent := path == c.server.AuditLog
		if err := checkLogFile(path, createsParent); err != nil {
			c.block("permissions", "%s cannot write the log %s: %v; change the path or its owner", c.user, path, err)
		}
	}
}

func checkLogFile(path string, createsParent bool) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return errors.New("it is a directory")
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil && !createsParent {
		return err
	}
	return checkAccess(nearestExisting(path), mayWrite)
}

func nearestExisting(path string) string {
	_, err := os.Stat(path)
	if parent := filepath.Dir(path); errors.Is(err, fs.ErrNotExist) && parent != path {
		return nearestExisting(parent)
	}
	return path
}

// checkDecision reports whether the start would migrate.
func (c startCheck) checkDecision() bool {
	dir := c.server.Dir
	state, err := c.server.Place.InspectFor(&c.server.Settings)
	if err != nil {
		c.block("data-dir", "%s cannot read %s: %v; run this command as root or as etcd's user, who must own that "+
			"directory", c.user, dir, err)
		return false
	}
	decision := startup.Decide(state.Kind, startup.Settings{Force: c.server.ForceNew}, startup.Unasked)
	switch {
	case decision.Action == startup.Migrate:
		return true
	case decision.Action == startup.Exit:
		c.block("data-dir", "Balsa would not start: %v", cmp.Or(state.Condition(), state.Err))
	case state.Kind == datadir.Empty:
		c.block("data-dir", "%s has no data of etcd, so Balsa would start empty: %s", dir, whereToRun)
	default:
		c.block("data-dir", "%s has Balsa's data, which would be used instead of etcd's: set --data-dir to etcd's "+
			"directory", dir)
	}
	return false
}

// checkEtcdFiles verifies that the files are complete and readable, and are those of the running cluster.
func (c startCheck) checkEtcdFiles() {
	dir := c.server.Dir
	etcd, err := etcddata.ReadRunning(dir, c.server.Place.EtcdWAL)
	switch id := c.cluster.id(); {
	case errors.Is(err, etcddata.ErrNotRunning):
		c.block("data-dir", "Balsa would convert %s, but %v, so it may be an old copy: %s", dir, err, whereToRun)
	case err != nil:
		c.block("data-dir", "Balsa could not convert %s as %s: %v", dir, c.user, err)
	case id != 0 && etcd.Cluster != id:
		c.block("data-dir", "%s belongs to cluster %x, and --endpoints to cluster %x: correct one of them", dir,
			etcd.Cluster, id)
	case etcd.V2Keys && !c.cluster.V2Keys:
		c.note("v2", "%s had keys of the v2 API at its last Raft snapshot: any that remain are left behind", dir)
	}
	for _, path := range etcd.WAL {
		if err := checkAccess(path, mayRead); err != nil {
			c.block("permissions", "%s cannot read %s: %v; make that user its owner", c.user, path, err)
		}
	}
}

// checkDirs verifies that the migration can write its files, and move etcd's.
func (c startCheck) checkDirs() {
	dir, migration := c.server.Dir, starter.Migration(c.server)
	if err := migration.CheckPaths(); err != nil {
		c.block("data-dir", "%v", err)
	}
	for _, path := range migration.ModifiedDirs() {
		if err := checkAccess(nearestExisting(path), mayRead|mayWrite|maySearch); err != nil {
			c.block("permissions", "%s cannot modify %s: %v; give that user write access", c.user, path, err)
		}
	}
	if free, ok := freeBytes(dir); ok && free < c.DiskBytes {
		c.block("disk", "%s has %s of free space, and the migration needs about %s: free some, or enlarge the volume",
			dir, humanize.IBytes(free), humanize.IBytes(c.DiskBytes))
	}
}
