package serverflags

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

var environmentFiles = map[string]string{ // with the value of A
	"A=1\nA=2":                  "2",
	" A = 1 2 \r\n":             "1 2",
	"A=1\n#A=2\n ;ETCD_X='\nB":  "1",
	"A=1 # note":                "1 # note",
	`A="1" # note`:              "1# note",
	`A=1"2"$B`:                  `1"2"$B`,
	"A=1,\\\n2\\ ":              "1,2 ",
	"A=\"1,\\\n2\\\"\\n\nB=3\"": "1,2\"\\n\nB=3",
	`A='1\' "2"`:                `1\2`,
	"A=\nB=1":                   "",
}

func TestEnvironmentFileSyntax(t *testing.T) {
	for text, want := range environmentFiles {
		if got, err := parseEnvironmentFile(text); err != nil || got["A"] != want {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
}

func FuzzEnvironmentFile(f *testing.F) {
	for text := range environmentFiles {
		f.Add(text)
	}
	f.Fuzz(func(_ *testing.T, text string) {
		parseEnvironmentFile(text)
		splitWords(text)
	})
}

func TestMemberInput(t *testing.T) {
	t.Chdir(t.TempDir())
	os.Mkdir("default", 0o700)
	host, _ := os.Hostname()
	for _, c := range []struct{ path, text, env, want string }{
		{"default/etcd", "## ETCD_NAME=x", "", "[ETCD_DATA_DIR=/var/lib/etcd/default ETCD_NAME=" + host + "]"},
		{"default/etcd", "ETCD_NAME=a", "ETCD_NAME=b ETCD_DATA_DIR=d", "[ETCD_DATA_DIR=d ETCD_NAME=a]"},
		{"default/etcd", "name: a", "", "map[config-file:default/etcd wal-dir:w] []"},
		{"etcd.env", "ETCD_NAME=a", "", "map[wal-dir:w] [ETCD_NAME=a]"},
		{"etcd.env", `DAEMON_ARGS="--config-file 'a b' -wal-dir=x"`, "", "map[config-file:a b wal-dir:w]"},
		{"etcd.env", "\nexport ETCD_NAME=a", "", "line 2: systemd ignores"},
		{"etcd.env", "\ufeffETCD_NAME=a\r\n# B\xfcro\r\n", "", "[ETCD_NAME=a]"},
		{"etcd.env", "\nETCD_NAME=B\xfcro", "", "line 2: it is not valid UTF-8"},
		{"default/etcd", "#\x00\n\x00E\x00T\x00C\x00D\x00_\x00A\x00=\x00", "", "line 2: it is not valid UTF-8"},
		{"etcd.env", `ETCD_NAME="a`, "", "line 1: a quote is not closed"},
	} {
		os.WriteFile(c.path, []byte(c.text), 0o600)
		a := &cli.App{Getenv: os.Getenv, Environ: func() []string { return strings.Fields(c.env) }}
		in, err := MemberInput(a, []string{"--config-file", c.path, "--wal-dir=w"})
		if got := fmt.Sprint(in.Flags, in.Environ, err); !strings.Contains(got, c.want) {
			t.Errorf("%s with %q: got %s, want %s", c.path, c.text, got, c.want)
		}
	}
}
