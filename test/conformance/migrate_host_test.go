package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestMigrateCheckOfFiles: the check blocks a start that would fail, or would not convert the running member's data.
func TestMigrateCheckOfFiles(t *testing.T) {
	t.Parallel()
	p := newMigration(t, "3.7", 1, false).servers.Members[0]
	other := newMigration(t, "3.7", 1, false).servers.Members[0]
	blocks := func(want string, flags ...string) {
		t.Helper()
		migrateCheck(t, p, 1, want, slices.Concat([]string{"--"}, p.Args, flags)...)
	}
	file := filepath.Join(t.TempDir(), "etcd.yaml")
	noError(t, os.WriteFile(file, []byte("data-dir: "+p.Dir), 0o600))
	blocks("is etcd's data directory", "--config-file", file, "--data-dir", t.TempDir())
	blocks("would start empty", "--data-dir", t.TempDir())
	blocks("if the WAL is elsewhere", "--wal-dir", t.TempDir())
	blocks("belongs to cluster", "--data-dir", other.Dir)
	noError(t, other.Stop())
	blocks("may be an old copy", "--config-file", file, "--data-dir", other.Dir)
	noError(t, os.MkdirAll(filepath.Join(p.Dir, datadir.Migration.Work, "new"), 0o700))
	blocks("needs the path")
}

// TestMigrateCheckOfPermissions: root gets the verdict for the server's user.
func TestMigrateCheckOfPermissions(t *testing.T) {
	if os.Geteuid() != 0 || runtime.GOOS != "linux" {
		t.Skip("needs root on Linux")
	}
	t.Parallel()
	p := newMigration(t, "3.7", 1, true).servers.Members[0]
	mustRun(t, "chown", "-R", "65534", filepath.Dir(filepath.Dir(p.Dir)))
	args := slices.Clip(append([]string{"--"}, p.Args...))
	backups := filepath.Join(p.Dir, "snapshots")
	noError(t, os.Mkdir(backups, 0o755))
	migrateCheck(t, p, 0, "Nothing blocks", args...)
	migrateCheck(t, p, 1, "cannot write the log", append(args, "--audit-log", backups+"/new/audit.log")...)
	key := filepath.Join(backups, "key")
	noError(t, os.WriteFile(key, []byte("secret"), 0o600))
	migrateCheck(t, p, 1, "permission denied", append(args, "--auth-token=jwt,sign-method=HS256,priv-key="+key)...)
	for _, dir := range []string{p.Dir, p.Dir + "/member", p.Dir + "/member/snap", p.Flag("--wal-dir")} {
		noError(t, os.Chmod(dir, 0o500))
		migrateCheck(t, p, 1, "cannot modify "+dir+":", args...)
		noError(t, os.Chmod(dir, 0o700))
	}
}

// TestMigrateWithEnvironmentFile: a sole member of etcd 3.4, as on Debian 12, has never set its peer URL.
func TestMigrateWithEnvironmentFile(t *testing.T) {
	t.Parallel()
	s := emptyMigration(t, "3.4")
	p := s.newServer(t)
	p.Args, p.Env = nil, []string{
		"ETCD_DATA_DIR=" + p.Dir, "ETCD_LISTEN_PEER_URLS=" + p.Peer,
		"ETCD_LISTEN_CLIENT_URLS=http://" + p.Client, "ETCD_ADVERTISE_CLIENT_URLS=http://" + p.Client,
	}
	file, backup := filepath.Join(t.TempDir(), "etcd"), filepath.Join(t.TempDir(), "backup.db")
	noError(t, os.WriteFile(file, []byte(strings.Join(p.Env, "\n")), 0o600))
	s.cluster = startAndConnect(t, t.Name(), s.servers)
	m := s.members[0]
	s.running[m] = p
	revision := s.fill(t, 2)
	mustRun(t, etcdctlProgram("3.4"), "--endpoints", p.Client, "snapshot", "save", backup)
	rollBack := []string{"migrate", "rollback", "--config-file", file, "--etcdutl", etcdctlProgram("3.4")}
	for _, flags := range [][]string{nil, {"--from", backup, "--bump-revision=2000000000"}} {
		migrateCheck(t, p, 0, "Nothing blocks", "--config-file", file)
		s.restart(t, m, false, balsaServer()...)
		s.awaitKeys(t, m, 2, revision)
		noError(t, p.Stop())
		mustRun(t, balsaProgram, slices.Concat(rollBack, flags)...)
		s.restart(t, m, true, etcdOf(t, "3.4"))
		s.awaitKeys(t, m, 2, revision+1)
	}
}

// TestMigrateWithLoggedPassword: etcd 3.4 logs passwords unhashed, here after the first member has converted its db.
func TestMigrateWithLoggedPassword(t *testing.T) {
	t.Parallel()
	s := newMigration(t, "3.4", 3, false)
	s.fill(t, 2)
	first := s.members[1]
	s.restart(t, first, false, balsaServer()...)
	s.awaitLog(t, first, "converted etcd's db")
	for _, command := range []string{"user add root:old", "user add root2:secret", "user grant-role root2 root"} {
		mustRun(t, etcdctlProgram("3.7"), strings.Fields(command+" --endpoints "+s.members[0].endpoint)...)
	}
	change := &pb.AuthUserChangePasswordRequest{Name: "root", Password: "secret"}
	_, err := pb.NewAuthClient(s.members[0].conn).UserChangePassword(t.Context(), change)
	noError(t, err)
	s.restart(t, s.members[2], false, balsaServer()...)
	s.restart(t, s.members[0], false, balsaServer()...)
	s.awaitKeys(t, first, 2, 0)
	for _, command := range []string{"auth enable", "--user=root:secret get key", "--user=root2:secret get key"} {
		if r := etcdctl(t, "3.7", first.endpoint, "", strings.Fields(command)...); r.code != 0 {
			t.Errorf("%s: %v", command, r)
		}
	}
}

// TestRestoreWithBothTools: one host restores with etcd's etcdutl, and follows the advice in its log.
func TestRestoreWithBothTools(t *testing.T) {
	t.Parallel()
	s := newMigration(t, "3.7", 3, false)
	revision := s.fill(t, 2)
	file, link := filepath.Join(t.TempDir(), "etcd.db"), filepath.Join(t.TempDir(), "etcdutl")
	noError(t, os.Symlink(balsaProgram, link))
	mustRun(t, etcdctlProgram("3.7"), "--endpoints", s.members[0].endpoint, "snapshot", "save", file)
	restore := func(m *member, tool string) {
		p := s.running[m]
		p.Kill()
		noError(t, os.RemoveAll(p.Dir))
		args := []string{"snapshot", "restore", file}
		for _, flag := range []string{"--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls"} {
			args = append(args, fmt.Sprint(flag, "=", p.Flag(flag)))
		}
		mustRun(t, tool, args...)
		s.restart(t, m, true, balsaServer()...)
	}
	odd := s.members[2]
	restore(s.members[0], link)
	restore(s.members[1], link)
	restore(odd, filepath.Join(programs, "etcdutl-3.7"))
	s.awaitLog(t, odd, "etcd's own etcdutl")
	restore(odd, link)
	s.awaitKeys(t, odd, 2, revision)
}
