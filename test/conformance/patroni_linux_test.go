package conformance

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// patroniTTL is the TTL of the primary's lease, and Patroni's default.
const patroniTTL = 30 * time.Second

// TestPatroniThroughMigration runs Patroni and PostgreSQL on an etcd with authentication, which leaves calls open. The
// primary must stay writable through the migration. Afterwards a new replica joins, and takes over.
func TestPatroniThroughMigration(t *testing.T) {
	if pythonWithPatroni() == "" || postgresPrograms() == "" {
		t.Skip("Patroni or PostgreSQL is not installed (on Debian: apt-get install patroni python3-etcd postgresql)")
	}
	t.Parallel()
	s := newMigration(t, "3.4", 3, false)
	addPatroniUser(t, s.members[0])
	primary := startDatabase(t, s, "first")
	s.eventually(t, "a primary", primary.query("create table if not exists writes (n int)"))

	const open = "--auth-open-calls=MemberList,LeaseKeepAlive"
	p := s.running[s.members[0]]
	args := append([]string{"--user=root:secret", "--"}, p.Args...)
	migrateCheck(t, p, 1, "Patroni", args...)
	migrateCheck(t, p, 0, "Nothing blocks", append(args, open)...)
	for i, m := range slices.Backward(s.members) {
		s.restart(t, m, false, append(balsaServer(), open)...)
		if i == 2 {
			s.awaitLog(t, m, "converted etcd's db")
		}
	}
	const insert = "insert into writes values (1)"
	for end := time.Now().Add(patroniTTL * 3 / 2); time.Now().Before(end); time.Sleep(time.Second) {
		noError(t, primary.query(insert)(t.Context()))
	}
	if strings.Contains(strings.ToLower(primary.Log.String()), "demot") {
		t.Fatal("the primary was demoted")
	}

	replica := startDatabase(t, s, "second")
	s.eventually(t, "a replica", replica.query("select from writes"))
	mustRun(t, "patronictl", "-c", replica.config, "list")
	noError(t, primary.Stop())
	s.eventually(t, "a failover", replica.query(insert))
}

func addPatroniUser(t *testing.T, m *member) {
	for _, command := range []string{
		"user add root:secret", "user add patroni:secret", "role add patroni", "user grant-role patroni patroni",
		"role grant-permission patroni readwrite /service/ --prefix", "auth enable",
	} {
		if r := etcdctl(t, "3.7", m.endpoint, "", strings.Fields(command)...); r.code != 0 {
			t.Fatalf("etcdctl %s: %v", command, r)
		}
	}
}

// postgresPrograms returns the directory of Debian's PostgreSQL, or "".
func postgresPrograms() string {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		return ""
	}
	return filepath.Dir(found[0])
}

// database is a Patroni process with its PostgreSQL server.
type database struct {
	*proctest.Process
	address, config string
}

func startDatabase(t *testing.T, s *migration, name string) *database {
	dir, err := os.MkdirTemp("", "patroni-") // another user cannot enter t.TempDir
	noError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	d := &database{address: fmt.Sprint("127.0.0.1:", s.servers.Port(t)), config: filepath.Join(dir, "patroni.yml")}
	d.writeConfig(t, map[string]string{
		"name": name, "dir": dir, "bin": postgresPrograms(), "database": d.address,
		"api": fmt.Sprint("127.0.0.1:", s.servers.Port(t)), "ttl": fmt.Sprint(patroniTTL.Seconds()),
		"endpoints": strings.Join(s.servers.Endpoints(), ","),
	})
	cmd := exec.Command("patroni", d.config)
	cmd.Dir, cmd.Env = dir, []string{"PATH=/usr/bin:/bin", "HOME=" + dir}
	if os.Geteuid() == 0 { // PostgreSQL does not run as root
		const nobody = 65534
		noError(t, os.Chown(dir, nobody, nobody))
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	d.Process = proctest.Start(t, cmd)
	t.Cleanup(func() { d.Stop() }) // PostgreSQL would survive a SIGKILL of Patroni
	return d
}

func (d *database) writeConfig(t *testing.T, variables map[string]string) {
	template, err := os.ReadFile("patroni/patroni.yml")
	noError(t, err)
	text := os.Expand(string(template), func(name string) string { return variables[name] })
	noError(t, os.WriteFile(d.config, []byte(text), 0o644))
}

// query returns a function that runs an SQL statement.
func (d *database) query(statement string) func(context.Context) error {
	return func(ctx context.Context) error {
		psql, url := filepath.Join(postgresPrograms(), "psql"), "postgresql://postgres@"+d.address
		out, err := exec.CommandContext(ctx, psql, "--no-psqlrc", "--command", statement, url).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: %w: %s", statement, err, out)
		}
		return nil
	}
}
