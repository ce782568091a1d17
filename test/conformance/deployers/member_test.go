package deployers

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// settings are etcd's flags, by name.
type settings map[string]string

// set takes words of the form NAME=VALUE.
func (s settings) set(words ...string) {
	for word := range strings.FieldsSeq(strings.Join(words, " ")) {
		name, value, _ := strings.Cut(word, "=")
		s[name] = value
	}
}

// member is one host.
type member struct {
	*proctest.Process // of the latest start

	c         *cluster
	name, dir string
	settings  settings
	binary    string
	env       []string
}

func (m *member) peerURL() string { return m.settings["initial-advertise-peer-urls"] }

func (m *member) addArgs() []string {
	return []string{"member", "add", m.name, "--peer-urls=" + m.peerURL()}
}

func (m *member) path(name string) string { return filepath.Join(m.dir, name) }

// has reports whether a pattern matches a file in the data directory.
func (m *member) has(pattern string) bool {
	found, err := filepath.Glob(m.path(pattern))
	check(m.c.t, err)
	return len(found) > 0
}

func (m *member) wipe() { check(m.c.t, os.RemoveAll(m.dir)) }

func (m *member) start() {
	cmd := exec.Command(m.binary)
	cmd.Dir, cmd.Env = m.c.dir, append([]string{}, m.env...)
	m.c.style(m, cmd)
	m.Process = proctest.Start(m.c.t, cmd)
}

// stop ignores the exit status, because etcd exits by the signal.
func (m *member) stop() {
	m.c.t.Helper()
	m.Signal(syscall.SIGTERM)
	proctest.Await(m.c.t, m.name+" to exit", m.Exited)
}

// restore runs "snapshot restore" with the member's settings.
func (m *member) restore(etcdutl tool, snapshot string, flags ...string) {
	m.c.t.Helper()
	for _, name := range []string{"name", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls"} {
		if value := m.settings[name]; value != "" {
			flags = append(flags, "--"+name, value)
		}
	}
	etcdutl.run(append([]string{"snapshot", "restore", snapshot}, flags...)...)
}

// A style passes a member's settings to its process.
type style func(*member, *exec.Cmd)

func asFlags(m *member, cmd *exec.Cmd) {
	cmd.Args = append(cmd.Args, "--name="+m.name) // first, for the title of its log
	for _, name := range slices.Sorted(maps.Keys(m.settings)) {
		if name != "name" {
			cmd.Args = append(cmd.Args, "--"+name+"="+m.settings[name])
		}
	}
}

func asVariables(m *member, cmd *exec.Cmd) {
	for name, value := range m.settings {
		cmd.Env = append(cmd.Env, "ETCD_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+value)
	}
}

func asFile(m *member, cmd *exec.Cmd) {
	var text []byte
	rest := maps.Clone(m.settings)
	for section, prefix := range map[string]string{"client": "", "peer": "peer-"} {
		if rest[prefix+"cert-file"] == "" {
			continue // etcd rejects an empty section
		}
		text = fmt.Appendf(text, "%s-transport-security:\n", section)
		for _, name := range []string{"cert-file", "key-file", "trusted-ca-file", "client-cert-auth"} {
			if value, isSet := rest[prefix+name]; isSet {
				text = fmt.Appendf(text, "  %s: %s\n", name, value)
				delete(rest, prefix+name)
			}
		}
	}
	for name, value := range rest {
		text = fmt.Appendf(text, "%s: %s\n", name, value)
	}
	check(m.c.t, os.WriteFile(m.dir+".yaml", text, 0o600))
	cmd.Args = append(cmd.Args, "--config-file", m.dir+".yaml")
}
