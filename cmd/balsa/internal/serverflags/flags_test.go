package serverflags

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/server/loader"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

// read reads settings from arguments, environment and the text of a file, as "balsa server" does, and starts
// nothing.
func read(t *testing.T, args, environ []string, file string) (*loader.Server, []string, error) {
	t.Helper()
	a := clitest.NewApp(environ)
	if file != "" {
		path := filepath.Join(t.TempDir(), "conf.yml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config-file", path)
	}
	cmd, err := ParseArgs(args)
	if err != nil {
		return nil, nil, err
	}
	return Load(a, cmd)
}

func TestEtcdsSyntax(t *testing.T) {
	for args, want := range map[string]string{
		"-name=x -heartbeat-interval 50":                "map[heartbeat-interval:50 name:x]",
		"-quota-backend-bytes -10":                      "map[quota-backend-bytes:-10]",
		"-name -x1 --":                                  "map[name:-x1]",
		"--name a --name b --log-level=":                "map[log-level: name:b]",
		"-v --vv --force=1":                             "map[force:1 v:true vv:true]",
		"--feature-gates A=true --feature-gates B=true": "map[feature-gates:A=true,B=true]",
	} {
		cmd := NewServerCommand()
		err := cmd.ParseFlags(Normalize(cmd, strings.Fields(args)))
		if got := fmt.Sprint(Input(clitest.NewApp(nil), cmd).Flags); err != nil || got != want {
			t.Errorf("%s: %s, %v", args, got, err)
		}
	}
}

func TestInvalidCommandLine(t *testing.T) {
	for _, test := range []struct{ args, want string }{
		{args: "--initial-clutser x", want: "unknown flag --initial-clutser (did you mean --initial-cluster?); see " +
			"server --help"},
		{args: "--no-such-thing-at-all", want: "unknown flag --no-such-thing-at-all; see server --help"},
		{args: "-q", want: "unknown flag -q; see server --help"},
		{args: "extra", want: "usage: balsa server [flags]"},
		{args: "--ca-file x", want: "did you mean --trusted-ca-file?"},
		{args: "--client-cert-auth true", want: "a boolean flag takes its value as --flag=true"},
		{args: "grpc-proxy start --listen-addr x", want: `"etcd grpc-proxy" is not supported`},
		{args: "--name=", want: "--name must not be empty"},
	} {
		_, _, err := read(t, strings.Fields(test.args), nil, "")
		exit, ok := errors.AsType[*cli.ExitError](err)
		if !ok || exit.Code != cli.ExitInput || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s:\ngot  %v\nwant %s", test.args, err, test.want)
		}
	}
}

func TestClientVariablesCauseNoWarning(t *testing.T) {
	_, warnings, err := read(t, nil, []string{"BALSA_ENDPOINTS=x", "BALSA_WRITE_OUT=json"}, "")
	if err != nil || len(warnings) > 0 {
		t.Errorf("%q, %v", warnings, err)
	}
}

func TestOnlyEtcdsFlagsAreHidden(t *testing.T) {
	flags := NewServerCommand().Flags()
	for _, want := range loader.Flags() {
		if f := flags.Lookup(want.Name); f == nil || f.Hidden != (want.Usage == "") {
			t.Errorf("--%s: %+v", want.Name, f)
		}
	}
}

func TestNoPasswordForAnUnverifiedServer(t *testing.T) {
	t.Chdir(t.TempDir())
	c, _, err := read(t, strings.Fields("--listen-client-urls https://localhost:1 --auto-tls --join "+
		"https://localhost:2 --initial-advertise-peer-urls http://localhost:3"), []string{"BALSA_USER=root:x"}, "")
	if err == nil {
		err = c.ConfigureTLS()
	}
	if err == nil || !strings.Contains(err.Error(), "set the servers' CA with --trusted-ca-file") {
		t.Error(err)
	}
}
