package e2e

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestEmptyArguments: an unset variable in a script grants nothing, and trusts nobody.
func TestEmptyArguments(t *testing.T) {
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	for _, test := range []struct {
		args string // $X is unset
		code int
		want string
	}{
		{"user add root:$X", cli.ExitInput, "the password of root is empty"},
		{"user add root --new-user-password $X", cli.ExitInput, "the password of root is empty"},
		{"role add app", cli.ExitOK, "created"},
		{"role grant-permission app read $X --prefix", cli.ExitInput, "--all-keys"},
		{"role grant-permission app read $X --from-key", cli.ExitInput, "--all-keys"},
		{"role grant-permission app read --prefix", cli.ExitInput, "KEY is missing"},
		{"role grant-permission app read k --all-keys", cli.ExitInput, "cannot be combined"},
		{"role revoke-permission app --all-keys", cli.ExitFailure, "not granted"},
		{"role grant-permission app read --all-keys", cli.ExitOK, "updated"},
		{"role revoke-permission app $X --prefix", cli.ExitOK, "revoked"},
		{"get k --cacert $X", cli.ExitInput, "--cacert is empty"},
	} {
		args := strings.Fields(test.args)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "$X", "")
		}
		got := try(t, "the next line of the script\n", append(args, "--endpoints", d.endpoints())...)
		if got.code != test.code || !strings.Contains(got.out+got.err, test.want) {
			t.Errorf("%s: got %+v, want %q", test.args, got, test.want)
		}
	}
}

// TestPasswordsStayOutOfTheBundle covers the places where a user may type one by mistake.
func TestPasswordsStayOutOfTheBundle(t *testing.T) {
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	const login = "root:" + rootPassword
	address := strings.TrimPrefix(d.endpoints(), "http://")
	endpoint := "http://" + login + "@" + address
	bundle := filepath.Join(t.TempDir(), "bundle.tar.gz")
	for _, test := range []struct{ args, want string }{
		{"user add " + login, "created"},
		{"auth enable", "Enabled"},
		{"put k v --user " + login, "OK"},
		{"put k v --password p --user " + login, "authentication failed"},
		{"endpoint status --user " + login, "true"},
		{"members add http://" + login + "@127.0.0.1:1 --user " + login, "more than a host and a port"},
		{"doctor --user " + login + " --bundle " + bundle, "Wrote"},
	} {
		args := append(strings.Fields(test.args), "--endpoints", endpoint)
		got := tryWith(t, []string{"BALSA_PASSWORD=another"}, "", args...)
		if text := got.out + got.err; !strings.Contains(text, test.want) || strings.Contains(text, rootPassword) {
			t.Errorf("%s: got %+v, want %q", test.args, got, test.want)
		}
	}
	response, err := http.Post("http://"+address+"/v3/auth/authenticate", "application/json",
		strings.NewReader(`{"name": "root", "password": 12345678}`))
	noError(t, err)
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); !strings.Contains(string(text), "as JSON strings") {
		t.Errorf("a password that is sent as a number: %s", text)
	}
	files := readBundle(t, bundle)
	if !strings.Contains(files, "login failed") || strings.Contains(files, rootPassword) ||
		strings.Contains(files, "$2a$") {
		t.Errorf("the bundle lacks the failed login, or has a password or its hash:\n%s", files)
	}
}

// tap forwards connections to target, copies what the clients send to sent, and returns its own address.
func tap(t *testing.T, target string, sent io.Writer) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", target)
			if err != nil {
				from.Close()
				continue
			}
			go func() {
				io.Copy(to, io.TeeReader(from, sent))
				to.Close()
			}()
			go func() {
				io.Copy(from, to)
				from.Close()
			}()
		}
	}()
	return l.Addr().String()
}

// TestLoginStaysAtTheEndpoints: all commands reach all members, and the doctor tests the advertised URLs, although
// those get neither the password nor the token.
func TestLoginStaysAtTheEndpoints(t *testing.T) {
	long.Test(t)
	t.Parallel()
	c, sent := newTestCluster(t), &proctest.Buffer{}
	var urls []string
	for _, m := range c.servers.AddInitial(t, "m0", "m1", "m2") {
		urls = append(urls, "http://"+tap(t, m.Client, sent))
		m.SetFlag("--advertise-client-urls", urls[len(urls)-1])
		c.start(&process{m})
	}
	c.awaitReady(t)
	operator := newDoctor(t, c.processes[0])
	operator.output(cli.ExitOK, "user add root:"+rootPassword)
	operator.output(cli.ExitOK, "auth enable")
	operator.flags = slices.Concat(operator.flags, []string{"--user", "root:" + rootPassword})
	for _, command := range []string{"endpoint status", "endpoint health", "endpoint hashkv", "defrag"} {
		operator.output(cli.ExitOK, command+" --cluster", urls...)
	}
	operator.output(cli.ExitOK, "status", "m0", "m1", "m2")
	operator.output(cli.ExitOK, "top -w json", `"m0"`, `"m1"`, `"m2"`)
	operator.output(cli.ExitOK, "move-leader m1")
	operator.output(cli.ExitOK, "move-leader m2")
	operator.awaitHealthy()

	other := newTestCluster(t).bootstrap()
	c.processes[2].restart(t, "--advertise-client-urls", "http://"+tap(t, other.Client, sent))
	operator.first("endpoint", "m2 is running", "m2")
	operator.evidence("endpoint", "leads to another cluster")
	operator.output(cli.ExitFailure, "endpoint hashkv --cluster", "leads to another cluster")

	if text := sent.String(); text == "" || strings.Contains(text, rootPassword) {
		t.Errorf("the advertised URLs got nothing, or the password: %q", text)
	}
}
