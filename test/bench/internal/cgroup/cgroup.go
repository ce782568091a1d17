// Package cgroup limits the memory of a process, including its page cache, with Linux's cgroups v1 or v2. It writes
// only to the cgroups that it creates.
package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const mountPoint = "/sys/fs/cgroup"

// version names the files of the memory controller.
type version struct{ limit, swap, events string }

var versions = []version{
	{"memory.limit_in_bytes", "memory.swappiness", "memory.oom_control"},
	{"memory.max", "memory.swap.max", "memory.events"},
}

// Group is a memory cgroup without swap.
type Group struct {
	dir   string
	files version
}

// New creates a cgroup without a limit in the directory parent, or in this process's cgroup if that is empty.
func New(parent string) (*Group, error) {
	if parent == "" {
		memberships, err := os.ReadFile("/proc/self/cgroup")
		if err != nil {
			return nil, err
		}
		parent = memoryDir(string(memberships))
	}
	dir, err := os.MkdirTemp(parent, "balsa-bench-*")
	if err != nil {
		return nil, err
	}
	for _, files := range versions {
		if _, err := os.Stat(filepath.Join(dir, files.limit)); err != nil {
			continue
		}
		g := &Group{dir, files}
		if err := g.write(files.swap, 0); err != nil && !errors.Is(err, fs.ErrNotExist) { // a kernel without swap
			return nil, errors.Join(err, g.Remove())
		}
		return g, nil
	}
	return nil, errors.Join(fmt.Errorf("%s does not delegate the memory controller", parent), os.Remove(dir))
}

// memoryDir returns the directory of the memory cgroup, given the contents of /proc/PID/cgroup.
func memoryDir(memberships string) string {
	unified := ""
	for line := range strings.Lines(memberships) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":")
		if slices.Contains(strings.Split(controllers, ","), "memory") {
			return filepath.Join(mountPoint, "memory", path)
		}
		if controllers == "" {
			unified = path
		}
	}
	return filepath.Join(mountPoint, unified)
}

// Wrap returns a command line that joins the cgroup and then executes command. A process that is moved after its start
// may already have read its limit.
func (g *Group) Wrap(command []string) []string {
	return append([]string{"sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(g.dir, "cgroup.procs")}, command...)
}

// Limit sets the limit, and evicts the page cache above it. If that is not enough, v1 returns EBUSY, and v2 kills.
func (g *Group) Limit(bytes int64) error { return g.write(g.files.limit, bytes) }

// OOMKilled reports whether the kernel has killed a process of the cgroup for lack of memory.
func (g *Group) OOMKilled() bool {
	events, _ := os.ReadFile(filepath.Join(g.dir, g.files.events))
	_, count, found := strings.Cut(string(events), "oom_kill ")
	return found && !strings.HasPrefix(count, "0")
}

// Remove removes the cgroup. Its processes must have exited.
func (g *Group) Remove() error { return os.Remove(g.dir) }

func (g *Group) write(name string, value int64) error {
	f, err := os.OpenFile(filepath.Join(g.dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(strconv.FormatInt(value, 10))
	return errors.Join(err, f.Close())
}
