package loader

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// read reads settings from arguments, environment and the text of a file, as "balsa server" does, and starts
// nothing.
func read(t *testing.T, args, environ []string, file string) (*Server, []string, error) {
	t.Helper()
	if file != "" {
		path := filepath.Join(t.TempDir(), "conf.yml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config-file", path)
	}
	return Load(input(t, args, environ))
}

// input parses a command line as etcd does. Package serverflags tests the binary's parser.
func input(t *testing.T, args, environ []string) Input {
	t.Helper()
	in := Input{Flags: map[string]string{}, EarlierFlags: map[string][]string{}, Environ: environ}
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	for _, f := range Flags() {
		add := fs.Func
		if f.Kind == "bool" {
			add = fs.BoolFunc
		}
		add(f.Name, "", func(value string) error {
			if earlier, isSet := in.Flags[f.Name]; isSet {
				in.EarlierFlags[f.Name] = append(in.EarlierFlags[f.Name], earlier)
			}
			in.Flags[f.Name] = value
			return nil
		})
	}
	if err := fs.Parse(args); err != nil || fs.NArg() > 0 {
		t.Fatalf("%q: %v", args, err)
	}
	return in
}

func TestSettings(t *testing.T) {
	yard := []string{
		"--name", "n1", "--data-dir", "/x/n1", "--listen-client-urls", "http://127.0.0.1:23800",
		"--advertise-client-urls", "http://127.0.0.1:23800",
		"--listen-peer-urls", "http://127.0.0.1:23801", "--initial-advertise-peer-urls", "http://127.0.0.1:23801",
		"--initial-cluster", "n0=http://127.0.0.1:23791,n1=http://127.0.0.1:23801,n2=http://127.0.0.1:23811",
		"--initial-cluster-state", "new", "--initial-cluster-token", "yard",
	}
	for _, test := range []struct {
		name string
		args string
		env  string
		file string
		want string // what show returns
		warn string
	}{
		{name: "nothing", want: "default default.balsa client [localhost:2379] advertise [http://localhost:2379] " +
			"peer localhost:2380 id 8e9e05c52164694d of cdf818194e3a8c32 [default http://localhost:2380] 100ms 1s"},
		{name: "everything", args: strings.Join(yard, " "),
			want: "n1 /x/n1 client [127.0.0.1:23800] advertise [http://127.0.0.1:23800] peer 127.0.0.1:23801 id " +
				"c1c0099cee8b8f11 of 7f51694c07e85998 [n0 http://127.0.0.1:23791 n1 http://127.0.0.1:23801 n2 " +
				"http://127.0.0.1:23811] 100ms 1s"},
		{name: "one dash", args: "-name=x -heartbeat-interval 50", want: "x x.balsa 50ms"},
		{name: "flag over all", args: "--name flag", env: "ETCD_NAME=etcd BALSA_NAME=balsa", file: "name: file",
			want: "flag flag.balsa", warn: "--name on the command line overrides BALSA_NAME"},
		{name: "BALSA_ over ETCD_", env: "BALSA_NAME=balsa ETCD_NAME=etcd", file: "name: file",
			want: "balsa balsa.balsa", warn: "BALSA_NAME in the environment overrides "},
		{name: "environment over file", env: "ETCD_NAME=etcd", file: "name: file", want: "etcd etcd.balsa",
			warn: "conf.yml line 1: name"},
		{name: "file over default", file: "name: file\ndata-dir:\nelection-timeout: 2000",
			want: "file file.balsa 100ms 2s"},
		{name: "flag and file mix", args: "--election-timeout 3000", file: "name: file\nelection-timeout: 2000",
			want: "file file.balsa 100ms 3s"},
		{name: "a flag that repeats the environment", args: "--name x", env: "ETCD_NAME=x", want: "x x.balsa"},
		{name: "file in the environment", env: "ETCD_CONFIG_FILE=testdata/etcd.conf.yml",
			want: "sample sample.etcd client [10.0.0.1:2379 127.0.0.1:2379] 200ms 2s",
			warn: "has no effect in Balsa: ignored"},
		{name: "units", args: "--heartbeat-interval 50ms --election-timeout 1s", want: "50ms 1s"},
		{name: "JSON", file: `{"name": "j", "listen-client-urls": "http://127.0.0.1:1"}`,
			want: "j j.balsa client [127.0.0.1:1]"},
		{name: "several addresses", args: "--listen-client-urls http://127.0.0.1:1,http://127.0.0.1:2 " +
			"--listen-metrics-urls http://127.0.0.1:3", want: "client [127.0.0.1:1 127.0.0.1:2]"},
		{name: "several peer URLs", args: "--initial-advertise-peer-urls http://a:1,http://b:1 --initial-cluster " +
			"default=http://b:1,default=http://a:1", want: "[default http://b:1,http://a:1]"},
		{name: "several addresses for members", args: "--listen-peer-urls http://127.0.0.1:1,http://127.0.0.1:2",
			want: "peer 127.0.0.1:1"},
		{name: "two spellings", args: "--initial-advertise-peer-urls HTTP://N1:02380/ --initial-cluster " +
			"default=http://n1:2380,b=http://[0:0::1]:1", want: "[b http://[::1]:1 default http://n1:2380]",
			warn: "a cluster of 2"},
		{name: "this host's name", args: "--initial-cluster default=http://127.0.0.1:2380",
			want: "[default http://127.0.0.1:2380]"},
		{name: "etcd's flags", args: "--snapshot-count=5 --pre-vote --strict-reconfig-check=false " +
			"--feature-gates=InitialCorruptCheck=true",
			warn: "--pre-vote has no effect in Balsa: ignored; --snapshot-count has no effect in Balsa: ignored"},
		{name: "etcd's variables", env: "ETCD_WAL_DIR=x ETCD_PORT_2379_TCP=x ETCDCTL_API=3"},
		{name: "a variable that is misspelt", env: "BALSA_NAMEE=x",
			warn: "BALSA_NAMEE is not a known setting (did you mean BALSA_NAME?): ignored"},
		{name: "a wildcard address", args: "--listen-client-urls http://0.0.0.0:2379",
			warn: "the advertised client address 0.0.0.0:2379 is a wildcard address, which clients cannot dial: set " +
				"--advertise-client-urls"},
		{name: "an even cluster", args: "--initial-cluster default=http://localhost:2380,b=http://b:2380",
			warn: "a cluster of 2 tolerates no more failures than one of 1"},
		{name: "an even cluster that this one joins",
			args: "--initial-cluster-state existing --initial-cluster default=http://localhost:2380,b=http://b:2380",
			want: "default"},
		{name: "what etcdctl member add prints", args: "--initial-cluster-state existing --initial-cluster " +
			"=http://u:1,b=http://b:1,=http://v:1,default=http://localhost:2380,default=http://localhost:2380",
			want: "join [] others [b:1]"},
		{name: "join", args: "--join http://a:2379,b:2379 --listen-peer-urls http://c:2380",
			want: "peer c:2380 join [a:2379 b:2379] others [] at [http://c:2380]"},
		{name: "join in the environment", env: "BALSA_JOIN=a:2379 BALSA_INITIAL_ADVERTISE_PEER_URLS=http://c:1",
			want: "peer localhost:2380 join [a:2379] others [] at [http://c:1]"},
		{name: "other members", args: "--initial-cluster " +
			"default=http://localhost:2380,b=http://b:2380,b=http://b:2381,c=http://c:1",
			want: "join [] others [b:2380 b:2381 c:1]"},
		{name: "rejected flags, disabled",
			args: "--client-cert-auth=false --auth-token simple --proxy off --auto-compaction-mode periodic " +
				"--auto-compaction-retention 0 --host-whitelist * --peer-auto-tls=0",
			env: "ETCD_CERT_FILE= ETCD_LOGGER=zap", want: "default"},
		{name: "sections that are switched off",
			file: "client-transport-security: {cert-file: '', client-cert-auth: False, allowed-cn: }\n" +
				"peer-transport-security:\ndiscovery-config: {token: '', client: {endpoints: []}}\n" +
				"socket-options: {reuse-port: no}", want: "default"},
		{name: "one data directory, twice", env: "ETCD_DATA_DIR=./x", file: "data-dir: x/", want: "default ./x",
			warn: "ETCD_DATA_DIR in the environment overrides"},
		{name: "a data directory from a flag", args: "--data-dir y", env: "ETCD_DATA_DIR=/a", file: "data-dir: /b",
			want: "default y", warn: "--data-dir on the command line overrides ETCD_DATA_DIR"},
		{name: "an image's data directory", env: "ETCD_DATA_DIR=/a BALSA_DATA_DIR=/b", want: "default /b"},
		{name: "words in capitals", args: "--initial-cluster-state NEW --log-level Debug", file: "LOG_FORMAT: Console",
			want: "default"},
		{name: "a comma at the end, and blanks",
			file: "listen-client-urls: 'http://127.0.0.1:1, http://127.0.0.1:2,'\ninitial-cluster: |\n" +
				"  default=http://localhost:2380,\n  b=http://b:1,\n  c=http://c:1,\n",
			want: "client [127.0.0.1:1 127.0.0.1:2] others [b:1 c:1]"},
		{name: "as Windows saves it", file: "\ufeffname: n1\r\nelection-timeout:\t\"2000\"\r\n",
			want: "n1 n1.balsa 100ms 2s"},
		{name: "an empty file", file: "# nothing\n", want: "default", warn: "conf.yml sets nothing"},
		{name: "the same value twice", file: "name: x\nname: x", want: "x x.balsa"},
		{name: "dangerous flags, disabled", args: "--force-new-cluster=false --discovery=", want: "default"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, warnings, err := read(t, strings.Fields(test.args), strings.Fields(test.env), test.file)
			if err != nil {
				t.Fatal(err)
			}
			if !containsWords(show(c), test.want) {
				t.Errorf("got  %s\nwant %s", show(c), test.want)
			}
			if got := strings.Join(warnings, "; "); !strings.Contains(got, test.warn) || test.warn == "" && got != "" {
				t.Errorf("warnings: %s\nwant:     %s", got, test.warn)
			}
		})
	}
}

// containsWords reports whether the words of part occur in s, in their order.
func containsWords(s, part string) bool {
	for _, word := range strings.Fields(part) {
		_, after, ok := strings.Cut(s, word)
		if !ok {
			return false
		}
		s = after
	}
	return true
}

func show(c *Server) string {
	first, self := c.InitialIdentity().Members, c.InitialIdentity().ID
	var members, others []string
	var ids []uint64
	for _, m := range first {
		members = append(members, m.Name+" "+strings.Join(m.PeerURLs, ","))
		ids = append(ids, m.ID)
		if m.Name != c.Name {
			others = append(others, addresses(m.PeerURLs)...)
		}
	}
	return fmt.Sprintf("%s %s client %v advertise %v peer %s id %x of %x %v %v %v join %v others %v at %v",
		c.Name, c.Dir, c.ListenClients,
		c.AdvertiseClientURLs, c.ListenPeer, self, etcdapi.ClusterID(ids), members,
		c.HeartbeatInterval, c.ElectionTimeout,
		c.JoinEndpoints, others, c.PeerURLs)
}

func TestSettingsNumbers(t *testing.T) {
	c, _, err := read(t, strings.Fields("--max-txn-ops 7 --max-request-bytes 8 --max-learners 3 "+
		"--quota-backend-bytes -1 --max-concurrent-streams 9 --grpc-keepalive-min-time 1s --grpc-keepalive-interval "+
		"0 --enable-pprof --log-level debug --log-format console"), nil, "grpc-keepalive-timeout: 3000000000")
	if err != nil {
		t.Fatal(err)
	}
	got := c.Settings
	if got.MaxTxnOps != 7 || got.MaxRequestBytes != 8 || got.MaxLearners != 3 || got.QuotaBackendBytes != -1 ||
		got.MaxConcurrentStreams != 9 || !got.Pprof {
		t.Errorf("%+v", got)
	}
	if got.KeepAliveMinTime != time.Second || got.KeepAliveInterval >= 0 || got.KeepAliveTimeout != 3*time.Second {
		t.Errorf("%v %v %v", got.KeepAliveMinTime, got.KeepAliveInterval, got.KeepAliveTimeout)
	}
}

// TestMemorySetting: sizes in all spellings and from all sources, and percentages.
func TestMemorySetting(t *testing.T) {
	there := platform.MemoryBytes()
	for _, test := range []struct {
		args, env, file string
		want            int64
	}{
		{want: there}, {args: "--memory 100%", want: there}, {args: "--memory 50%", want: there / 2},
		{args: "--memory 1GiB", want: 1 << 30}, {env: "BALSA_MEMORY=1g", want: 1e9},
		{file: "memory: 536870912", want: 512 << 20}, {file: "memory: 25 %", want: there / 4},
	} {
		c, warnings, err := read(t, strings.Fields(test.args), strings.Fields(test.env), test.file)
		if err != nil || len(warnings) > 0 || c.MemoryBytes != test.want {
			t.Errorf("%s%s%s: %v, %v, want %d", test.args, test.env, test.file, err, warnings, test.want)
		}
	}
	_, warnings, err := read(t, []string{"--memory", "1000TiB"}, nil, "")
	if err != nil || !strings.Contains(fmt.Sprint(warnings), "is more than this process may use") {
		t.Errorf("%v, %v", warnings, err)
	}
}

func TestAccessSettings(t *testing.T) {
	c, _, err := read(t, strings.Fields("--cors http://a:80,https://b/ --host-whitelist db.example,127.0.0.1 "+
		"--enable-grpc-gateway=false --listen-client-http-urls http://127.0.0.1:1 --listen-metrics-urls "+
		"http://127.0.0.1:2"), nil, "")
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(c.CORS, c.HostWhitelist, c.NoGateway, c.ListenClientHTTP,
		c.ListenHTTP)
	if want := "[http://a:80 https://b/] [db.example 127.0.0.1] true [127.0.0.1:1] [127.0.0.1:2]"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// TestSettingsWrong: each invalid value gives a one-line error with the value, its source, and what is valid.
func TestSettingsWrong(t *testing.T) {
	for _, test := range []struct{ args, env, file, want string }{
		{args: "--heartbeat-interval soon", want: `--heartbeat-interval "soon" is not a duration: use milliseconds, ` +
			`or a unit such as 100ms or 2s`},
		{env: "ETCD_HEARTBEAT_INTERVAL=-5", want: `ETCD_HEARTBEAT_INTERVAL "-5" is not a duration: use milliseconds, ` +
			`or a unit such as 100ms or 2s`},
		{file: "name: x\ndata-dri: x\n", want: "line 2: data-dri is not a known setting (did you mean data-dir?)"},
		{file: "jion: http://a:1", want: "(did you mean join?): correct it"},
		{file: "initial-clustr: a=http://a:1", want: "(did you mean initial-cluster?): correct it"},
		{file: "peer-ca-file: a", want: "(did you mean peer-trusted-ca-file?): correct it"},
		{file: "peer-transport-securty: {a: b}", want: "(did you mean peer-transport-security?)"},
		{file: "ClientTLSInfo: {CRLFile: a}", want: "ClientTLSInfo is not supported: use the names of the flags"},
		{file: "```yaml\nname: x\n```\n", want: "line 1: yaml: found character that cannot start any token"},
		{file: "name: [a, {b: c}]\n", want: "line 1: name must be a list of strings"},
		{file: "name: {a: b}\n", want: "line 1: name must be a single value"},
		{file: "just words\n", want: `line 1: expected settings, one "name: value" per line`},
		{file: "\tname: x\n", want: "line 1: yaml: found character that cannot start any token"},
		{file: "heartbeat-interval: x\n", want: `conf.yml line 1: heartbeat-interval "x" is not a duration`},
		{args: "--config-file /none", want: "--config-file: open /none: no such file or directory"},
		{args: "--heartbeat-interval 300", want: "--election-timeout (1s) must be at least five times " +
			"--heartbeat-interval (300ms)"},
		{args: "--heartbeat-interval 0", want: "--election-timeout (1s) must be at least five times " +
			"--heartbeat-interval (0s)"},
		{args: "--listen-client-urls localhost:2379",
			want: `--listen-client-urls "localhost:2379" contains "localhost:2379": use http://HOST:PORT`},
		{args: "--listen-client-urls https://localhost:2379",
			want: "https://localhost:2379 needs a certificate: set --cert-file and --key-file"},
		{args: "--listen-client-urls http://localhost",
			want: `contains "http://localhost" without a port: use http://HOST:PORT`},
		{args: "--listen-client-urls http://localhost:1/x",
			want: `contains "http://localhost:1/x" with more than a host and a port: use http://HOST:PORT`},
		{args: "--listen-client-urls http://a:1,ftp://b", want: `contains "ftp://b": use http://HOST:PORT`},
		{args: "--initial-advertise-peer-urls unix://", want: `use unix://PATH`},
		{args: "--initial-advertise-peer-urls unix://b?c", want: `use unix://PATH`},
		{args: "--initial-advertise-peer-urls unix:///" + strings.Repeat("b", 120), want: `a path of 121 bytes`},
		{args: "--initial-cluster default=http://localhost:2380,b=http://0.0.0.0:2380",
			want: `one has "http://0.0.0.0:2380", which is a wildcard address`},
		{args: "--initial-advertise-peer-urls http://[::]:2380 --initial-cluster-state existing",
			want: `one has "http://[::]:2380", which is a wildcard address`},
		{args: "--initial-cluster default=http://a:1,default=http://localhost:2380",
			want: `--initial-cluster gives the name "default" to http://a:1 and http://localhost:2380`},
		{args: "--initial-cluster x", want: `--initial-cluster contains "x": use NAME=http://HOST:PORT, separated by ` +
			`commas`},
		{args: "--initial-cluster =http://a:1", want: `--initial-cluster contains "=http://a:1"`},
		{args: "--initial-cluster a=http://a:1,b=http://a:1",
			want: "--initial-cluster assigns http://a:1 to both a and b: each member needs its own URL"},
		{args: "--initial-cluster a=http://a:1",
			want: `--initial-cluster does not name this member, "default": add default=http://localhost:2380, or set ` +
				`--name to one of its members`},
		{args: "--initial-cluster default=http://a:1",
			want: "--initial-cluster lists default at http://a:1, but --initial-advertise-peer-urls is " +
				"http://localhost:2380: they must agree"},
		{args: "--initial-cluster-state old", want: `--initial-cluster-state "old" must be new or existing`},
		{args: "--max-txn-ops many", want: `--max-txn-ops "many" is not a number between 1 and 1048576`},
		{args: "--client-cert-auth=", want: `--client-cert-auth "" must be true or false`},
		{args: "--join a", want: `--join "a" contains "a": use HOST:PORT`},
		{args: "--join a:1", want: "--initial-advertise-peer-urls is missing: set it to the URL at which peers reach " +
			"this member"},
		{args: "--join a:1 --listen-peer-urls http://0.0.0.0:2380", want: "--initial-advertise-peer-urls is missing"},
		{args: "--join a:1 --initial-cluster default=http://localhost:2380",
			want: "--initial-cluster and --join are mutually exclusive"},
		{args: "--join a:1", env: "ETCD_INITIAL_CLUSTER=default=http://localhost:2380",
			want: "ETCD_INITIAL_CLUSTER and --join are mutually exclusive"},
		{args: "--log-level loud", want: `--log-level "loud" is not a log level: choose debug, info, warn or error`},
		{args: "--log-format xml", want: `--log-format "xml" must be json or console`},
		{args: "--enable-pprof=maybe", want: `--enable-pprof "maybe" must be true or false`},
		{args: "--force-new-cluster=maybe", want: `--force-new-cluster "maybe" must be true or false`},
		{args: "--tls-min-version 1.1", want: `--tls-min-version "1.1" must be TLS1.2 or TLS1.3`},
		{args: "--cipher-suites ROT13", want: `contains "ROT13", which is not a known cipher suite`},
		{args: "--cipher-suites TLS_RSA_WITH_AES_128_GCM_SHA256 --tls-min-version TLS1.3",
			want: "--cipher-suites applies only to TLS 1.2, which --tls-min-version excludes"},
		{args: "--auth-token jwt,pub-key=x", want: "unknown sign-method=: use one"},
		{args: "--auth-token jwt,sign-method=RS256,pub-key=/none", want: "pub-key: open /none: no such file"},
		{args: "--auth-token jwt,sign-method=RS256", want: "needs priv-key=FILE, or pub-key=FILE"},
		{args: "--auth-token magic", want: `unknown token type: use simple or jwt`},
		{args: "--auth-token-ttl soon", want: `--auth-token-ttl "soon" is not a duration`},
		{args: "--max-learners -1", want: `--max-learners "-1" is not a number`},
		{args: "--bcrypt-cost much", want: `--bcrypt-cost "much" is not a number`},
		{args: "--cors ui.example", want: `--cors "ui.example" contains "ui.example": use http://HOST, ` +
			`https://HOST:PORT or *`},
		{args: "--cors https://ui.example/x", want: "use http://HOST, https://HOST:PORT or *"},
		{args: "--enable-grpc-gateway=maybe", want: `--enable-grpc-gateway "maybe" must be true or false`},
		{args: "--proxy on", want: "--proxy is not supported: the server would run as a member"},
		{file: "peer-transport-security: {cert-fil: a}\n",
			want: "peer-transport-security cert-fil is not a known setting (did you mean peer-cert-file?)"},
		{file: "socket-options: &a {b: *a}\n", want: "line 1: an alias is inside the value that it refers to"},
		{file: "socket-options: " + strings.Repeat("{b: ", 10) + strings.Repeat("}", 10),
			want: "line 1: sections are nested too deeply"},
		{file: "peer-transport-security: on\n",
			want: "line 1: peer-transport-security must be a section with nested settings"},
		{file: "discovery-config: {token: x}\n",
			want: "line 1: discovery-config token is not supported: list the members in --initial-cluster"},
		{file: "discovery-config:\n  client:\n    endpoints: [http://x:1]\n",
			want: "line 3: discovery-config endpoints is not supported"},
		{file: "log-level: info\nname: B\xfcro\n",
			want: "line 2 is not valid UTF-8: save it as UTF-8"},
		{file: "# etcd\nETCD_NAME=x\nETCD_DATA_DIR=/x\n",
			want: `line 2: expected settings, one "name: value" per line; load a file of variables`},
		{file: "auto-tls: true\nclient-transport-security: {auto-tls: false}\n",
			want: "line 2: client-transport-security auto-tls conflicts with "},
		{env: "ETCD_DATA_DIR=/a", file: "data-dir: /b",
			want: `conf.yml line 1: data-dir sets the data directory to "/b", but ETCD_DATA_DIR sets it to "/a"`},
		{env: "ETCD_DATA_DIR=/a BALSA_DATA_DIR=/b", file: "data-dir: /a",
			want: `data-dir sets the data directory to "/a", but BALSA_DATA_DIR sets it to "/b"`},
		{args: "--grpc-keepalive-timeout 20", want: `--grpc-keepalive-timeout "20" has no unit and would mean 20ns: ` +
			`use 20s or 20ms`},
		{args: "--election-timeout 10us", want: `--election-timeout "10us" is less than a millisecond`},
		{args: "--quota-backend-bytes 1.500", want: `--quota-backend-bytes "1.500" is not a size: use a number of ` +
			`bytes, or a unit such as 8GB or 2GiB`},
		{args: "--memory 512", want: `--memory "512" is below the minimum of 64 MiB: use a size with a unit, such as ` +
			`2GiB`},
		{args: "--memory 0%", want: `--memory "0%" must be greater than 0% and at most 100%, such as 50%`},
		{args: "--memory -1", want: `--memory "-1" is not a size: use a unit such as 2GiB, or a percentage`},
		{env: "ETCD_DISCOVERY=https://x", want: "ETCD_DISCOVERY is not supported: list the members in " +
			"--initial-cluster"},
		{args: "--name=", want: "--name must not be empty"},
	} {
		_, _, err := read(t, strings.Fields(test.args), strings.Fields(test.env), test.file)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s%s%s:\ngot  %v\nwant %s", test.args, test.env, test.file, err, test.want)
		} else if strings.Contains(err.Error(), "\n") {
			t.Errorf("more than one line: %v", err)
		}
	}
}

// TestEtcdFlags: no flag is both ignored and in use.
func TestEtcdFlags(t *testing.T) {
	for _, s := range All {
		if _, ok := etcdFlags[s.Name]; ok {
			t.Errorf("--%s is both a setting and an ignored etcd flag", s.Name)
		}
	}
}

func TestCheckDataDir(t *testing.T) {
	etcd, empty, used := t.TempDir(), t.TempDir(), t.TempDir()
	if err := os.MkdirAll(filepath.Join(etcd, "member", "wal", "0-0.wal"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(used, "x"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ dir, want string }{
		{empty, ""}, {used, ""}, {empty + "/none", ""}, {etcd, "is etcd's data directory"},
	} {
		c := &Server{}
		c.Dir = test.dir
		state, _ := c.Place.InspectFor(&c.Settings)
		err := state.Condition()
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v", test.dir, err)
		}
	}
}
