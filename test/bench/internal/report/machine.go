package report

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/latency"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// Machine describes the host on which the figures were measured.
type Machine struct {
	Time  string `json:"time"`
	CPU   string `json:"cpu"`
	Cores int    `json:"cores"`
	OS    string `json:"os"`
	Go    string `json:"go"`
	Dir   string `json:"dir"`
	// SyncUs is the median latency of a 4 KiB write plus sync, on a file whose blocks are already allocated.
	SyncUs   float64  `json:"syncUs"`
	Versions []string `json:"versions"`
}

// syncFastUs is a sync latency that no durable disk can reach.
const syncFastUs = 5

// DescribeMachine measures the disk of dir. modules are those whose versions matter.
func DescribeMachine(dir string, modules []string) (Machine, error) {
	m := Machine{
		Time: time.Now().UTC().Format(time.RFC3339), CPU: cpuModel(), Cores: runtime.NumCPU(),
		OS: runtime.GOOS + "/" + runtime.GOARCH + kernel(),
		Go: runtime.Version(), Dir: dir, Versions: versions(modules),
	}
	var err error
	m.SyncUs, err = syncTime(dir)
	return m, err
}

func (m Machine) String() string {
	s := fmt.Sprintf("%s, %d cores, %s, %s; a write of 4 KiB and its sync take %s us in %s",
		m.CPU, m.Cores, m.OS, m.Go, Number(m.SyncUs), m.Dir)
	if m.SyncUs < syncFastUs {
		s += "\nThat is too fast for a disk, so the figures measure memory. Set -dir to a directory on a disk."
	}
	return s
}

// syncTime measures the sync latency, before any system uses the disk.
func syncTime(dir string) (float64, error) {
	const writes, size = 200, 4096
	path := filepath.Join(dir, fmt.Sprintf("balsa-bench-sync-%d", os.Getpid()))
	f, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	defer os.Remove(path)
	defer f.Close()
	block := make([]byte, size)
	if _, err := f.Write(make([]byte, writes*size)); err != nil {
		return 0, err
	}
	if err := f.Sync(); err != nil {
		return 0, err
	}
	var h latency.Histogram
	for i := range int64(writes) {
		start := time.Now()
		if _, err := f.WriteAt(block, i*size); err != nil {
			return 0, err
		}
		if err := load.DataSync(f); err != nil {
			return 0, err
		}
		h.Add(time.Since(start))
	}
	return load.Micros(h.Quantile(0.5)), nil
}

// cpuModel returns the CPU's model name, or a placeholder if there is no /proc.
func cpuModel() string {
	b, _ := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(b)) {
		if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return "unknown CPU"
}

func kernel() string {
	b, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	if len(b) == 0 {
		return ""
	}
	return " " + strings.TrimSpace(string(b))
}

// versions returns the versions of some modules, and the commit of the working directory.
func versions(modules []string) (all []string) {
	if commit, err := exec.Command("git", "describe", "--always", "--dirty=, changed", "--abbrev=12",
		"--exclude=*").Output(); err == nil {
		all = append(all, "Balsa "+strings.TrimSpace(string(commit)))
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return all
	}
	for _, d := range info.Deps {
		if slices.Contains(modules, d.Path) {
			all = append(all, d.Path+" "+d.Version)
		}
	}
	return all
}
