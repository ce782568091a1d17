package waiting

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

const (
	// diskPollInterval is how often AwaitSpace checks the disk, and diskReminder how often it repeats its warning.
	diskPollInterval = time.Second
	diskReminder     = 10 * time.Minute
)

// DiskFullPrefix is the prefix of the /readyz response while a member waits for free space. The reason follows it.
const DiskFullPrefix = "[-]disk failed: "

// AwaitSpace serves the probes, and returns when a member that cause has stopped has enough free space to run again and
// atLeast has passed. It fails only if ctx ends. Enough space is the member's disk reserve. A member that stopped
// voluntarily waits for more, so that it is not short of space as soon as it is back.
func (p *Ports) AwaitSpace(ctx context.Context, cause error, atLeast time.Duration) error {
	w := newDiskWaiter(p.deps.Env.MonitorDisk(p.settings.Dir), p.deps.Logger, cause)
	p.serve(w.probes())
	return w.wait(ctx, atLeast)
}

// diskWaiter waits for disk space.
type diskWaiter struct {
	disk *platform.Disk
	next int64 // bytes that the member needs in addition to the reserve
	log  *slog.Logger
	// failure is the error of the write that has stopped the member, or nil if a measurement has.
	failure error
}

func newDiskWaiter(disk *platform.Disk, log *slog.Logger, cause error) *diskWaiter {
	w := &diskWaiter{disk: disk, log: log}
	if !errors.Is(cause, platform.ErrDiskFull) {
		w.failure = cause
	}
	var full *platform.DiskFullError
	if errors.As(cause, &full) {
		r := full.Status
		w.next = r.Needs - r.Reserve() + r.Reserve()/4
	}
	return w
}

func (w *diskWaiter) wait(ctx context.Context, atLeast time.Duration) error {
	tick := time.NewTicker(diskPollInterval)
	defer tick.Stop()
	var lastWarned time.Time
	lackedBytes := w.lacksBytes(w.disk.Tightest(w.next))
	for started := time.Now(); ; {
		r := w.disk.Tightest(w.next)
		if r.Surplus() >= 0 && time.Since(started) >= atLeast {
			if lackedBytes {
				w.log.Info("disk space recovered; starting member", r.LogAttrs()...)
			} else {
				w.log.Info("starting member to retry the failed write")
			}
			return nil
		}
		if time.Since(lastWarned) >= diskReminder {
			lastWarned = time.Now()
			w.warn(r)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// lacksBytes reports whether the free bytes explain why the member has stopped.
func (w *diskWaiter) lacksBytes(r platform.DiskStatus) bool {
	return r.Surplus() < 0 || w.failure == nil
}

func (w *diskWaiter) warn(r platform.DiskStatus) {
	if !w.lacksBytes(r) {
		w.log.Warn("failed to write to the disk; this member retries automatically", "error", w.reason(r))
		return
	}
	w.log.Warn("the disk is full; this member starts automatically once space is freed. The cluster stays "+
		"available if the other members have a quorum", r.LogAttrs()...)
}

// reason names what the disk lacks. If no measurement shows that, as with a quota, it has the write's own error.
func (w *diskWaiter) reason(r platform.DiskStatus) error {
	switch {
	case w.lacksBytes(r):
		return fmt.Errorf("%w: %s has %d MiB free, and this member starts again when there are %d MiB",
			platform.ErrDiskFull, r.Dir, r.Free>>20, r.Needs>>20)
	case r.Inodes.AreExhausted():
		return condition.New(condition.DiskFull, fmt.Errorf("%w: %v", platform.ErrDiskFull, r.Inodes), remedy.Join(
			remedy.Do(remedy.FreeSpace, "Delete other programs' files there"),
			remedy.Args{Dir: r.Inodes.Dir}.Do(remedy.ShowFreeInodes, `, and check with "{command}"`)))
	}
	first, _, _ := strings.Cut(w.failure.Error(), "\n") // the errors of closing the member follow
	return condition.New(condition.DiskFull, errors.New("a write has failed: "+first), remedy.Join(
		remedy.Do(remedy.FreeSpace, "This member retries by itself. If that fails again, free space, "),
		remedy.Do(remedy.ShowQuota, "and check the disk quota of its user or volume")))
}

func (w *diskWaiter) probes() *probes {
	p := &probes{why: func() error { return w.reason(w.disk.Tightest(w.next)) }}
	gauges := []platform.DiskGauge{platform.DiskFreeGauge, platform.DiskNeededGauge}
	if w.disk.Tightest(w.next).Inodes.Total > 0 {
		gauges = append(gauges, platform.FreeInodesGauge, platform.InodesGauge)
	}
	for _, g := range gauges {
		p.gauges = append(p.gauges, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: g.Name, Help: g.Help},
			func() float64 {
				value, _ := g.Value(w.disk.Tightest(w.next))
				return float64(value)
			}))
	}
	return p
}
