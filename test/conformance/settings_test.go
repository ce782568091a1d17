package conformance

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	ports "github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

var (
	settingsSeed   = flag.Uint64("settings-seed", 1, "seed of TestSettingsVariations")
	settingsValues = flag.Int("settings-values", 2, "values per setting in TestSettingsVariations")
)

// settingsPrograms builds each version of etcd, and links Balsa under the name etcd.
var settingsPrograms = sync.OnceValues(func() (asEtcd string, err error) {
	if out, err := exec.Command("bash", "build.sh", "etcd-3.5", "etcd-3.6").CombinedOutput(); err != nil {
		return "", fmt.Errorf("build.sh: %w\n%s", err, out)
	}
	dir, err := os.MkdirTemp(workDir, "name")
	if err != nil {
		return "", err
	}
	if out, err := exec.Command(balsaProgram, "certs", "init", "n1=127.0.0.1,localhost", "--dir", dir).
		CombinedOutput(); err != nil {
		return "", fmt.Errorf("balsa certs init: %w\n%s", err, out)
	}
	return filepath.Join(dir, "etcd"), os.Symlink(balsaProgram, filepath.Join(dir, "etcd"))
})

func balsaAsEtcd(t *testing.T) string {
	t.Helper()
	path, err := settingsPrograms()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// invocation is how a server is started, in an empty directory. $CLIENT, $PEER, $METRICS and $SPARE stand for free
// ports on 127.0.0.1, and $PKI for a directory with ca.crt, n1.crt and n1.key. The file is etcd.yml.
type invocation struct {
	args, env []string
	file      string
}

// starts reports whether the program serves at $CLIENT or $METRICS before it exits or the time is up.
func (in invocation) starts(t *testing.T, program string, limit time.Duration) (ok bool, output string) {
	t.Helper()
	port, dir := ports.Port(t, 1, 2, 3), t.TempDir()
	expand := strings.NewReplacer("$CLIENT", strconv.Itoa(port), "$METRICS", strconv.Itoa(port+1), "$PEER",
		strconv.Itoa(port+2), "$SPARE", strconv.Itoa(port+3), "$PKI", filepath.Dir(balsaAsEtcd(t))).Replace
	if err := os.WriteFile(filepath.Join(dir, "etcd.yml"), []byte(expand(in.file)), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program)
	cmd.Dir, cmd.Env = dir, []string{}
	for _, arg := range in.args {
		cmd.Args = append(cmd.Args, expand(arg))
	}
	for _, pair := range in.env {
		cmd.Env = append(cmd.Env, expand(pair))
	}
	p, err := proctest.StartShared(cmd)
	noError(t, err)
	ok = awaitServing(p.Done(), limit, port, port+1)
	p.Kill()
	return ok, p.Log.String()
}

func awaitServing(exited <-chan struct{}, limit time.Duration, ports ...int) bool {
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); {
		select {
		case <-exited:
			return false
		case <-time.After(20 * time.Millisecond):
		}
		for _, port := range ports {
			if r, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", port)); err == nil {
				r.Body.Close()
				if r.StatusCode == http.StatusOK || r.StatusCode == http.StatusMisdirectedRequest { // host-whitelist
					return true
				}
			}
		}
	}
	return false
}

// TestSettingsOfDeployments: the files in testdata/deployments, modeled on the output of deployment tools, start both
// etcd and Balsa. A file's name contains the etcd version.
func TestSettingsOfDeployments(t *testing.T) {
	files, _ := filepath.Glob("testdata/deployments/*.txt")
	if len(files) < 5 {
		t.Fatalf("found only %v", files)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			head, yaml, _ := strings.Cut(string(text), "# etcd.yml\n")
			in := invocation{file: yaml}
			for line := range strings.Lines(head) {
				if strings.HasPrefix(line, "-") {
					in.args = append(in.args, strings.Fields(line)...)
				} else if !strings.HasPrefix(line, "#") {
					in.env = append(in.env, strings.TrimSpace(line))
				}
			}
			for _, program := range []string{balsaAsEtcd(t), filepath.Join(programs, "etcd-"+name[len(name)-3:])} {
				if ok, out := in.starts(t, program, waitTimeout); !ok {
					t.Errorf("%s does not start:\n%s", program, out)
				}
			}
		})
	}
}

// rejections lists the reasons for which Balsa may reject settings that etcd accepts, by a substring of the error.
var rejections = []struct {
	text, reason, example string
	unverified            bool // etcd would contact other hosts
}{
	{"list the members in --initial-cluster", "Balsa has no discovery", "--discovery-token=x", true},
	{"not as a proxy", "Balsa has no proxy", "--proxy=on", true},
	{"--force-new-cluster needs", "the member would start empty in place of a survivor", "--force-new-cluster", false},
	{"more than a host and a port", "Balsa would ignore a user name or a query",
		"--advertise-client-urls=http://user@127.0.0.1:$CLIENT", false},
	{"needs --peer-trusted-ca-file", "any publicly signed certificate would be a member's",
		"--listen-peer-urls=https://127.0.0.1:$PEER --peer-cert-file=$PKI/n1.crt --peer-key-file=$PKI/n1.key", false},
	{"has no peer TLS", "Balsa does not support a TLS proxy in front of the peer listener",
		"--initial-advertise-peer-urls=https://127.0.0.1:$PEER", false},
	{"would not be in force", "the server would lack the protection that was meant", "--client-cert-auth", false},
	{"did you mean --config-file", "the server would start without the file's protection", "--config=x", false},
	{"simple tokens have no options", "a token would not have the lifetime that was meant",
		"--auth-token=simple,ttl=1m", false},
	{"is unknown: use sign-method", "a misspelled option would be ignored",
		"--auth-token=jwt,sign-method=HS256,priv-key=$PKI/n1.key,tll=1m", false},
	{"makes TLS optional", "a peer could connect without TLS",
		"--listen-peer-urls=http://127.0.0.1:$PEER,https://127.0.0.1:$SPARE --peer-auto-tls", false},
}

func TestSettingsRejections(t *testing.T) {
	for _, r := range rejections {
		t.Run(r.reason, func(t *testing.T) {
			t.Parallel()
			in := vary("name", "n1", 0)
			in.args = append(in.args, strings.Fields(r.example)...)
			if ok, out := in.starts(t, balsaAsEtcd(t), waitTimeout); ok || !strings.Contains(out, r.text) {
				t.Errorf("Balsa does not reject %s with %q:\n%s", r.example, r.text, out)
			}
			if r.unverified {
				return
			}
			if ok, out := in.starts(t, etcdProgram(), waitTimeout); !ok {
				t.Errorf("etcd rejects %s too:\n%s", r.example, out)
			}
		})
	}
}

// TestSettingsVariations gives each flag of each etcd seeded values, through a seeded source. If Balsa does not start,
// and the reason is not in rejections, no etcd with that flag may start either.
func TestSettingsVariations(t *testing.T) {
	balsa := balsaAsEtcd(t)
	defaults, versions := etcdsFlags(t)
	implemented, err := exec.Command(balsa, "--help").Output()
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(*settingsSeed, 0))
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		values, n := slices.Clone(valuesOf(name, defaults[name])), *settingsValues
		if !bytes.Contains(implemented, []byte(" --"+name+" ")) {
			n = 1 // Balsa does not parse the value
		}
		random.Shuffle(len(values), func(i, j int) { values[i], values[j] = values[j], values[i] })
		for _, value := range values[:min(n, len(values))] {
			in := vary(name, value, random.IntN(4))
			t.Run(name+"="+value, func(t *testing.T) {
				t.Parallel()
				ok, out := in.starts(t, balsa, waitTimeout)
				for _, r := range rejections {
					ok = ok || strings.Contains(out, r.text)
				}
				for _, version := range versions[name] {
					if ok {
						return
					}
					// An etcd that neither serves nor exits counts as rejecting, so a stalled host fails nothing.
					if started, _ := in.starts(t, filepath.Join(programs, "etcd-"+version), 3*time.Second); started {
						t.Fatalf("etcd %s starts with %+v, and Balsa does not:\n%s", version, in, out)
					}
				}
			})
		}
	}
}

// etcdsFlags returns the default of each flag in etcd's help, and the versions that have it.
func etcdsFlags(t *testing.T) (defaults map[string]string, versions map[string][]string) {
	defaults, versions = map[string]string{}, map[string][]string{}
	line := regexp.MustCompile(`(?m)^\s+--([a-z0-9-]+) ?'?([^'\s]*)`)
	for _, version := range etcdVersions {
		help, _ := exec.Command(filepath.Join(programs, "etcd-"+version), "--help").CombinedOutput()
		found := line.FindAllStringSubmatch(string(help), -1)
		if len(found) < 80 {
			t.Fatalf("etcd %s has only %d flags:\n%s", version, len(found), help)
		}
		for _, f := range found {
			defaults[f[1]], versions[f[1]] = f[2], append(versions[f[1]], version)
		}
	}
	return defaults, versions
}

// vary returns the settings of a single member with one of them changed. source selects --flag=value, -flag=value, the
// environment or a file.
func vary(name, value string, source int) (in invocation) {
	settings := map[string]string{
		"name": "n1", "listen-client-urls": "http://127.0.0.1:$CLIENT", "listen-peer-urls": "http://127.0.0.1:$PEER",
		"advertise-client-urls": "http://127.0.0.1:$CLIENT", "initial-advertise-peer-urls": "http://127.0.0.1:$PEER",
	}
	settings[name] = value
	if source == 3 {
		in.args = []string{"--config-file", "etcd.yml"}
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		switch value := settings[name]; source {
		case 0, 1:
			in.args = append(in.args, "--"[source:]+name+"="+value)
		case 2:
			in.env = append(in.env, "ETCD_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+value)
		default:
			if strings.ContainsAny(value, "*{ ") {
				value = strconv.Quote(value)
			}
			in.file += name + ": " + value + "\n"
		}
	}
	return in
}

// valuesOf returns the values to try for a flag. All listeners are on the loopback interface.
func valuesOf(name, byDefault string) []string {
	if values, ok := settingValues[strings.TrimPrefix(name, "experimental-")]; ok {
		return strings.Split(values, "|")
	}
	if _, err := strconv.ParseUint(byDefault, 10, 64); err == nil {
		return strings.Split("0|1|-1|+200|0x80|0o200|0b1000000|1_000|0200|33554432|4294967295|9223372036854775807", "|")
	}
	if _, err := time.ParseDuration(byDefault); err == nil {
		return strings.Split("0|0s|-1s|500us|1.5s|+1m|1h2m3s|20|5000000000|2562047h", "|")
	}
	if _, err := strconv.ParseBool(byDefault); err == nil {
		return strings.Split("true|false|1|0|T|F|TRUE|False", "|")
	}
	return []string{"", "x", "a,b", "true", "0", "a b"}
}

var settingValues = map[string]string{
	"config-file": "",
	"listen-client-urls": "http://localhost:$CLIENT|HTTP://127.0.0.1:$CLIENT|http://127.0.0.1:$CLIENT,unix://c:1|" +
		"unix:c.sock, http://127.0.0.1:$CLIENT|http://127.0.0.1:$CLIENT,http://127.0.0.1:0|" +
		"http://127.0.0.1:$CLIENT,http://127.0.0.1:$CLIENT",
	"listen-peer-urls": "http://localhost:0|unix://localhost:1|http://127.0.0.1:$PEER,http://127.0.0.1:$SPARE|" +
		"http://127.0.0.1:$SPARE",
	"listen-client-http-urls": "|http://127.0.0.1:$METRICS|http://127.0.0.1:$METRICS,unix://h:1",
	"listen-metrics-urls":     "|http://localhost:$METRICS|http://127.0.0.1:0|unix://m:1",
	"advertise-client-urls":   "|http://0.0.0.0:$CLIENT|https://127.0.0.1:$CLIENT|unix:/c.sock|http://localhost:0",
	"initial-advertise-peer-urls": "http://0.0.0.0:$PEER|http://[::]:$PEER|http://localhost:0|unix://localhost:1|" +
		"http://127.0.0.1:$PEER,http://127.0.0.1:$SPARE|https://127.0.0.1:$PEER",
	"initial-cluster":           "n1=http://127.0.0.1:$PEER|n1=http://localhost:$PEER|,n1=http://127.0.0.1:$PEER,",
	"initial-cluster-state":     "new",
	"auto-compaction-mode":      "|periodic|revision",
	"auto-compaction-retention": "|0|1|+1|5m|1.5h|1ns|-1h|99999999999",
	"auth-token":                "|simple|simple,a=b|jwt,sign-method=HS256,priv-key=$PKI/n1.key,ttl=x,a=b",
	"cipher-suites": "|TLS_AES_128_GCM_SHA256|TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305|" +
		"TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
	"tls-min-version": "|TLS1.2|TLS1.3",
	"tls-max-version": "|TLS1.2|TLS1.3",
	"cors":            "|*|http://a.example:80,https://b.example:443",
	"host-whitelist":  "|*|localhost,127.0.0.1|http://a.example",
	"feature-gates":   "|AllAlpha=true|AllBeta=false|InitialCorruptCheck=T, CompactHashCheck=1,|LeaseCheckpoint=true",
	"log-level":       "|debug|WARN|warning|dpanic|panic|fatal",
	"log-format":      "|json|console",
	"log-outputs":     "|default|stdout,stderr|etcd.log|/dev/null|file:///dev/null",
	"metrics":         "|basic|extensive|full",
	"v2-deprecation":  "not-yet|write-only|gone",
}
