package loader

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/settings"
)

// TestValuesThatEtcdAccepts: each case starts etcd. want is a setting and the value that Balsa uses for it.
func TestValuesThatEtcdAccepts(t *testing.T) {
	for _, test := range []struct{ args, env, file, want, warn string }{
		{args: "-quota-backend-bytes -10", want: "quota-backend-bytes=-10"},
		{args: "-name -x1 --", want: "name=-x1"},
		{args: "--max-txn-ops 0x100", want: "max-txn-ops=256"},
		{args: "--election-timeout 01000", want: "election-timeout=1s"},
		{args: "--log-level= --log-format= --metrics= --auto-compaction-mode=", want: "log-level=info"},
		{args: "--listen-client-urls= --listen-peer-urls=", want: "listen-peer-urls=http://localhost:2380"},
		{args: "--log-level=warning", want: "log-level=warning"},
		{args: "--grpc-keepalive-interval=-1s", want: "grpc-keepalive-interval=0s"},
		{args: "--auth-token-ttl 18446744073709551615", want: "auth-token-ttl=1193046h28m15s"},
		{args: "--feature-gates A=true,CompactHashCheck=true",
			want: "feature-gates=A=true,CompactHashCheck=true", warn: "unknown gate A"},
		{args: "-v --vv --force=1", warn: "--force has no effect"},
		{args: "--metrics full", want: "metrics=basic", warn: "is neither basic nor extensive; using basic"},
		{args: "--max-request-bytes 33554432", want: "max-request-bytes=25165824",
			warn: `--max-request-bytes "33554432" exceeds Balsa's maximum; using 25165824`},
		{args: "--max-txn-ops 0", want: "max-txn-ops=128", warn: "is below the minimum of 1; using 128"},
		{args: "--max-learners 0", want: "max-learners=1", warn: "is below the minimum of 1; using 1"},
		{args: "--auto-compaction-retention 99999999999", want: "auto-compaction-retention=0", warn: "too many hours"},
		{args: "--auto-compaction-mode revision --auto-compaction-retention 1h", want: "auto-compaction-retention=0",
			warn: "is not a number of revisions"},
		{args: "--host-whitelist http://a.example", want: "host-whitelist=http://a.example",
			warn: "matches no request"},
		{args: "--initial-advertise-peer-urls http://[::]:2380", warn: "peers cannot dial the advertised peer URL"},
		{args: "--listen-peer-urls http://0.0.0.0:1 --initial-cluster default=http://10.0.0.1:1"},

		{env: "ETCD_ROOT_PASSWORD=x", warn: "ETCD_ROOT_PASSWORD is not a known setting: ignored"},
		{env: "ETCD_PORT=x ETCD_0_SERVICE_PORT_PEER=1 ETCD_CLIENT_PORT_2379_TCP_ADDR=x ETCD_VERSION=3.5"},
		{env: "ETCD_ELECTION_TIMEOUT=soon", file: "name: x", want: "election-timeout=1s", warn: "is ignored because"},
		{env: "ETCD_DISCOVERY_SRV=example", file: "name: x", warn: "ETCD_DISCOVERY_SRV is ignored because"},

		{file: "quota-backend-bytes: 8_589_934_592", want: "quota-backend-bytes=8589934592"},
		{file: "grpc-keepalive-timeout: 20", want: "grpc-keepalive-timeout=20s", warn: "use 20s or 20ms; using 20s"},
		{file: "{\n\t\"name\": \"a\\/b\\\\/c\"\n}", want: `name=a/b\/c`},
		{file: "name: x\na: {b: [c]}", warn: "line 2: a is not a known setting: ignored"},
		{file: "name: x\nclient-transport-security:\n  ca-file:"},
		{file: "name: x\nlisten-client-url: http://x:1", warn: "(did you mean listen-client-urls?): ignored"},
		{file: "a: &a {name: a}\nb: &b {name: b}\n<<: [*a, *b]", want: "name=a", warn: "a is not a known setting"},
		{file: "discovery-config: {client: {auth: {username: a}, dial-timeout: 0}}", warn: "username has no effect"},
	} {
		args, path := strings.Fields(test.args), ""
		if test.file != "" {
			path = filepath.Join(t.TempDir(), "conf.yml")
			if err := os.WriteFile(path, []byte(test.file), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		in := input(t, args, strings.Fields(test.env))
		if path != "" {
			in.Flags["config-file"] = path
		}
		r := load(in)
		name, want, _ := strings.Cut(test.want, "=")
		warnings := strings.Join(r.warnings, "; ")
		if len(r.errs) > 0 || r.values[name].value != want || !strings.Contains(warnings, test.warn) ||
			test.warn == "" && warnings != "" {
			t.Errorf("%+v:\nvalue %q, errors %v, warnings %q", test, r.values[name].value, r.errs, warnings)
		}
	}
}

func TestAllAlphaEnablesTheCorruptionChecks(t *testing.T) {
	c, _, err := read(t, []string{"--feature-gates=CompactHashCheck=false,AllAlpha=true"}, nil, "")
	if err != nil || !c.InitialCorruptCheck || c.CompactHashCheckInterval != 0 {
		t.Errorf("%+v, %v", c, err)
	}
}

// TestDiscoveryAfterBootstrap: a cluster that etcd bootstrapped by discovery keeps the flag for ever.
func TestDiscoveryAfterBootstrap(t *testing.T) {
	dir := t.TempDir()
	args := []string{"--data-dir", dir, "--discovery-srv", "example"}
	if _, _, err := read(t, args, nil, ""); err == nil {
		t.Error("discovery is accepted at the first start")
	}
	db := filepath.Join(dir, "member", "snap", "db")
	if err := os.MkdirAll(filepath.Dir(db), 0o700); err != nil || os.WriteFile(db, nil, 0o600) != nil {
		t.Fatal("cannot create", db)
	}
	if _, warnings, err := read(t, args, nil, ""); err != nil || !strings.Contains(fmt.Sprint(warnings), "ignored") {
		t.Errorf("%v, %v", warnings, err)
	}
}

func TestAdvertisedAndListedURLsAreComparedByAddress(t *testing.T) {
	lookup := func(_ context.Context, host string) ([]string, error) {
		return map[string][]string{"n1": {"::2", "10.0.0.1"}, "10.0.0.1": {"10.0.0.1"}, "n2": {"10.0.0.2"}}[host], nil
	}
	for listed, adopted := range map[string]bool{
		"http://n1:2380": true, "http://n2:2380": false, "http://n1:1": false, "https://n1:2380": false,
		"http://none:2380": false,
	} {
		c := &Server{}
		c.PeerURLs, c.InitialCluster = []string{"http://10.0.0.1:2380"}, []settings.Member{{PeerURLs: []string{listed}}}
		if c.adoptListedURLs(true, lookup); slices.Contains(c.PeerURLs, listed) != adopted {
			t.Errorf("%s: advertises %v", listed, c.PeerURLs)
		}
	}
}

func TestUndialableURLsAreDroppedAtARestart(t *testing.T) {
	urls := []string{"http://0.0.0.0:2380"}
	c := &Server{Settings: settings.Settings{PeerURLs: urls, InitialCluster: []settings.Member{{PeerURLs: urls}}}}
	if c.checkUndialable(true); len(c.PeerURLs)+len(c.InitialCluster) > 0 {
		t.Errorf("%v, %v", c.PeerURLs, c.InitialCluster)
	}
}
