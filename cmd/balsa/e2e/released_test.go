package e2e

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// TestReleasedCommands: every command and flag of the latest release still exists, with the same default. A flag takes
// a value if it did in that release, and not otherwise.
func TestReleasedCommands(t *testing.T) {
	root := root.Command(clitest.NewApp(nil))
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	var lines []string
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		lines = append(lines, cmd.CommandPath())
		for _, alias := range cmd.Aliases {
			lines = append(lines, cmd.CommandPath()+" is also "+alias)
		}
		cmd.InitDefaultHelpFlag()
		cmd.Flags().VisitAll(func(f *pflag.Flag) { lines = append(lines, cmd.CommandPath()+" "+describe(f)) })
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(root)
	released.Hold(t, released.Commands, lines)
}

func describe(f *pflag.Flag) string {
	line := "--" + f.Name
	if f.Shorthand != "" {
		line += ", -" + f.Shorthand
	}
	if f.NoOptDefVal == "" {
		line += " VALUE"
	}
	if f.Name == "parallel" {
		return line // the default is the number of CPUs
	}
	value := f.DefValue
	if f.NoOptDefVal != "" {
		value = cmp.Or(value, "false") // no default means the same
	}
	return fmt.Sprintf("%s (%q)", line, value)
}

// textSettings accept any text, so they have no wrong value.
var textSettings = []string{"name", "data-dir", "initial-cluster-token", "log-outputs", "host-whitelist"}

// serverFlags returns the flags that "balsa server" had in the latest release.
func serverFlags(t *testing.T) (flags []string) {
	t.Helper()
	for line := range strings.Lines(released.Latest(t).Text(t, "commands.txt")) {
		words := strings.Fields(line)
		if len(words) < 3 || words[1] != "server" {
			continue
		}
		flag := strings.Trim(words[2], "-,")
		if !slices.Contains([]string{"help", "version", "config-file"}, flag) {
			flags = append(flags, flag)
		}
	}
	return flags
}

// TestReleasedSettings: each setting of the server can still be set in the environment, under both names, and in a
// configuration file.
func TestReleasedSettings(t *testing.T) {
	long.Test(t)
	if released.Recording() != "" {
		t.Skip("the settings are those of the flags")
	}
	t.Parallel()
	const wrong = "ftp://nowhere"
	dir, etcdDir := t.TempDir(), etcdDataDir(t)
	environ, file := []string{"BALSA_CONFIG_FILE=" + filepath.Join(dir, "balsa.yml")}, ""
	key, err := age.GenerateX25519Identity()
	noError(t, err)
	// The errors of these settings do not quote the value, which may be a secret.
	valid := map[string]string{"backup-url": t.TempDir(), "backup-recipients": key.Recipient().String(),
		"backup-identity-file": filepath.Join(dir, "identity.txt")}
	noError(t, os.WriteFile(valid["backup-identity-file"], []byte(key.String()), 0o600))
	read := 0
	for _, flag := range serverFlags(t) {
		variable := strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
		isText := slices.Contains(textSettings, flag)
		if !isText {
			text := tryWith(t, nil, "", "server", "--data-dir", etcdDir, "--"+flag+"="+wrong).err
			rejections := []string{wrong, "is not supported", "would not be in force", "unknown token type"}
			isText = !slices.ContainsFunc(rejections, func(s string) bool { return strings.Contains(text, s) })
		}
		if isText {
			text := cmp.Or(valid[flag], "text")
			environ = append(environ, "BALSA_"+variable+"="+text)
			if flag != "data-dir" { // two data directories are an error
				file += flag + ": " + text + "\n"
			}
			continue
		}
		read++
		one := filepath.Join(dir, flag+".yml")
		if err := os.WriteFile(one, []byte(flag+": "+wrong), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, test := range []struct{ environ, named string }{
			{"BALSA_" + variable + "=" + wrong, "BALSA_" + variable},
			{"ETCD_" + variable + "=" + wrong, "ETCD_" + variable},
			{"ETCD_CONFIG_FILE=" + one, flag},
		} {
			got := tryWith(t, []string{test.environ}, "", "server", "--data-dir", etcdDir)
			if got.code != cli.ExitInput || !strings.Contains(got.err, test.named) {
				t.Errorf("%s is not read: %+v", test.environ, got)
			}
		}
	}
	if read < 20 {
		t.Errorf("only %d settings have a wrong value", read)
	}
	if err := os.WriteFile(filepath.Join(dir, "balsa.yml"), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	environ = append(environ, "BALSA_LOG_OUTPUTS=stderr", "BALSA_DATA_DIR="+filepath.Join(dir, "data"))
	peer := "http://" + loopback.Address(t)
	got := tryWith(t, environ, "", "server", "--listen-client-urls", "http://"+taken.Addr().String(),
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer)
	if got.code != cli.ExitFailure || !strings.Contains(got.err, "is in use by another process") ||
		strings.Contains(got.err, "is not a known setting") {
		t.Errorf("with all other settings in the environment and in a file: %+v", got)
	}
}

// etcdDataDir returns a data directory that "balsa server" rejects, but only after it has read its settings.
func etcdDataDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "member", "wal", "0-0.wal"), 0o700); err != nil {
		t.Fatal(err)
	}
	return dir
}
