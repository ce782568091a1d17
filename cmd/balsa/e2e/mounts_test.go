package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/condition"
)

// mounts is a cluster with one key, whose directories are moved as if volumes were mounted and unmounted.
type mounts struct {
	*testing.T
	dir string
	all []*process
}

func newMounts(t *testing.T, flags ...string) mounts {
	t.Parallel()
	m := mounts{T: t, dir: t.TempDir()}
	flags = append(flags, "--heartbeat-interval=50", "--election-timeout=500")
	m.all = startClusterIn(t, m.dir, binary(t), flags...).processes
	m.awaitOutput(m.all[0], "OK", "put", "key", "precious")
	m.awaitKey(m.all...)
	return m
}

func (m mounts) awaitOutput(p *process, want string, args ...string) (out string) {
	await(m.T, want, func() bool {
		out = try(m.T, "", append(args, "--endpoints", p.Client)...).out
		return strings.Contains(out, want)
	})
	return out
}

func (m mounts) awaitKey(all ...*process) {
	for _, p := range all {
		m.awaitOutput(p, "precious", "get", "key")
	}
}

func (m mounts) awaitReadyz(p *process, want condition.Kind) {
	await(m.T, p.Name+" to report "+string(want), func() bool {
		r, err := http.Get("http://" + p.Client + "/readyz")
		return err == nil && r.Body.Close() == nil && r.Header.Get(condition.Header) == string(want) &&
			(want != "" || r.StatusCode == http.StatusOK)
	})
}

// toggle unmounts the volume at a path in a member's directory, or mounts it over what is there.
func (m mounts) toggle(p *process, below string) {
	at, volume := filepath.Join(m.dir, p.Name, below), filepath.Join(m.dir, p.Name+".volume")
	from, to := at, volume
	if _, err := os.Stat(volume); err == nil {
		os.Rename(at, filepath.Join(m.TempDir(), "hidden")) // there may be nothing
		from, to = volume, at
	}
	if err := os.Rename(from, to); err != nil {
		m.Fatal(err)
	}
}

func (m mounts) restartToggled(below string, all ...*process) {
	for _, p := range all {
		p.Kill()
	}
	for _, p := range all {
		m.toggle(p, below)
		p.start(m.T)
	}
}
