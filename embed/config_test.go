package embed

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
)

func TestInvalidSettings(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{
		"data-dri=x":                     `unknown setting "data-dri" (did you mean data-dir?)`,
		"--name=x":                       "did you mean name?",
		"ListenClientUrls=x":             "did you mean listen-client-urls?",
		"advertise-peer-urls=x":          "did you mean initial-advertise-peer-urls?",
		"election-timeout=soon":          "is not a duration",
		"initial-cluster-state=existing": "--listen-peer-urls is empty",
	} {
		c := single(t, setting)
		if s, err := Start(t.Context(), c); s != nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", setting, err, want)
		}
		if files, _ := os.ReadDir(c.Settings["data-dir"]); len(files) > 0 {
			t.Errorf("%s: created %v", setting, files)
		}
	}
}

// TestSources: Settings override the file, the environment is ignored, and the log settings apply without a Logger.
func TestSources(t *testing.T) {
	t.Setenv("BALSA_NAME", "environment")
	t.Setenv("ETCD_MAX_TXN_OPS", "invalid")
	c := single(t, "enable-grpc-gateway=true")
	log := filepath.Join(c.Settings["data-dir"], "etcd.log")
	c.File, c.Logger = filepath.Join(t.TempDir(), "etcd.yaml"), nil
	noError(t, os.WriteFile(c.File, []byte("name: file\nenable-grpc-gateway: false\nlog-outputs: "+log), 0o600))
	noError(t, run(t, c)[0].Close())
	text, _ := os.ReadFile(log)
	for _, want := range []string{`"name":"file"`, `"balsa-version":"` + buildinfo.DevVersion, `"msg":"stopped"`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the log lacks %s:\n%s", want, text)
		}
	}
}

// TestListenURLs runs two unrelated servers at once with the URLs that tests give to etcd, and restarts them.
func TestListenURLs(t *testing.T) {
	t.Parallel()
	const anyPorts = "listen-client-urls=http://localhost:0 listen-peer-urls=http://localhost:0"
	for name, settings := range map[string]string{
		"port 0": anyPorts,
		"port 0 advertised": anyPorts + " advertise-client-urls=http://localhost:0 " +
			"initial-advertise-peer-urls=http://localhost:0 initial-cluster=default=http://localhost:0",
		"sockets": "listen-client-urls=unix://DIR/c listen-peer-urls=unix://DIR/p " +
			"initial-advertise-peer-urls=unix://DIR/p",
		"no peer port": "listen-client-urls=http://127.0.0.1:0",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := func() Config {
				dir, err := os.MkdirTemp("", "") // t.TempDir may be too long for a socket
				noError(t, err)
				t.Cleanup(func() { os.RemoveAll(dir) })
				return single(t, strings.Fields(strings.ReplaceAll(settings, "DIR", dir))...)
			}
			configs := []Config{config(), config()}
			for i, m := range run(t, configs...) {
				m.overNetwork().put(fmt.Sprint(i))
				noError(t, m.Close())
			}
			for i, m := range run(t, configs...) {
				m.overNetwork().mustHave(fmt.Sprint(i))
			}
		})
	}
}

func TestJoinWithAuthentication(t *testing.T) {
	t.Parallel()
	first := run(t, networked(t, "a", "http"))[0]
	auth, ctx := pb.NewAuthClient(first.conn), bounded(t)
	_, err := auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "secret"})
	noError(t, err)
	_, err = auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	noError(t, err)
	_, err = auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
	noError(t, err)
	c := networked(t, "b", "http", "join="+first.ClientURLs()[0])
	if _, err = Start(ctx, c); !strings.Contains(fmt.Sprint(err), "Config.JoinUser") {
		t.Fatalf("without a user: %v", err)
	}
	c.JoinUser, c.JoinPassword = "root", "secret"
	run(t, c)
}

func TestMembershipOfASoleMember(t *testing.T) {
	t.Parallel()
	m := run(t, single(t, "listen-client-urls=http://127.0.0.1:0"))[0]
	cluster := pb.NewClusterClient(m.conn)
	_, err := cluster.MemberAdd(bounded(t), &pb.MemberAddRequest{PeerURLs: []string{"unix://" + t.TempDir()}})
	if !strings.Contains(fmt.Sprint(err), "has no peer port") {
		t.Errorf("MemberAdd: %v", err)
	}
	list, err := cluster.MemberList(bounded(t), &pb.MemberListRequest{})
	if err != nil || len(list.Members) != 1 || list.Members[0].ClientURLs[0] != m.ClientURLs()[0] {
		t.Errorf("members: %v, %v", list, err)
	}
}

// TestPlaceholderDB: applications detect a first start by etcd's db.
func TestPlaceholderDB(t *testing.T) {
	for want, c := range map[bool]Config{true: single(t), false: single(t, "placeholder-db=false")} {
		run(t, c)
		if _, err := os.Stat(filepath.Join(c.Settings["data-dir"], "member", "snap", "db")); (err == nil) != want {
			t.Errorf("with %v: got %v", c.Settings, err)
		}
	}
}
