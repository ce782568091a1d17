package cluster

import (
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Strike is a fault that triggers at a later operation of its member, so that it hits in the middle of a step.
type Strike struct {
	In    int    // operations until it triggers: disk changes, and also messages if Death is set
	Death *Death // if nil, the operation fails and the process survives
}

// hook is called before every disk operation. If it returns an error, the operation fails with it.
func (m *Member) hook(op memfs.Op, name string) error {
	if !isMutation(op) {
		return m.callDiskHooks(m.W.Hooks.Reads, op, name)
	}
	m.W.Mix(uint64(op))
	if op == memfs.OpWriteAt && m.Part == host.PartWriter && strings.HasPrefix(name, LogDir+"/") {
		m.Disk.Writes++
	}
	if OfSnapshots(name) {
		// Deferred, because a hook that reads the snapshots meanwhile caches their state before the operation.
		defer func() { m.Disk.Kept.Stale = true }()
	}
	if err := m.callDiskHooks(m.W.Hooks.Changes, op, name); err != nil {
		return err
	}
	if m.Fails || m.countStrike() {
		m.Fails = false
		m.W.Strikes(plan.FaultDiskError, m)
		m.Logf("the disk fails to %v %s", op, name)
		if m.Host != nil && OfSnapshots(name) {
			m.W.Report.SnapshotErrors++
			for _, f := range m.W.Hooks.SnapshotFailed {
				f(m, op, name)
			}
			return syscall.EIO
		}
		m.DiskFailed = true
		m.W.Report.DiskErrors++
		if m.W.Attempt.Planted {
			m.W.Fail(record.PlantedProperty, "n%d's disk errs", m.ID)
		}
		return syscall.EIO
	}
	m.interleave()
	return nil
}

// isMutation reports whether an operation changes a disk. The others need no crash points: a crash before a read leaves
// the same disk as a crash before the next change.
func isMutation(op memfs.Op) bool {
	return op != memfs.OpReadAt && op != memfs.OpOpen && op != memfs.OpList && op != memfs.OpLock
}

// callDiskHooks calls hooks for an operation on the disk. It returns the first error.
func (m *Member) callDiskHooks(hooks []func(*Member, memfs.Op, string) error, op memfs.Op, name string) error {
	for _, f := range hooks {
		if err := f(m, op, name); err != nil {
			return err
		}
	}
	return nil
}

// countStrike counts an operation toward the member's Strike, and reports whether the operation fails. If the process
// dies here, it does not return.
func (m *Member) countStrike() bool {
	s := m.Strike
	if s == nil {
		return false
	}
	if s.In--; s.In > 0 {
		return false
	}
	m.Strike = nil
	if s.Death != nil {
		m.W.Report.DeathsInside++
		m.W.ReachIf(record.DiesStarting, m.Host == nil)
		m.Die(*s.Death)
		panic(Died{})
	}
	return true
}

// crashConfig returns the effect of a power loss on the disk.
func (m *Member) crashConfig(d Death) memfs.CrashConfig {
	c := memfs.CrashConfig{Probability: d.Keep, Rand: m.W.Rand}
	if m.W.Chaos && m.W.Knobs.Faults.Has(plan.FaultTear) && d.Keep > 0 {
		m.W.Strikes(plan.FaultTear, m)
		c.Tear = 0.4
	}
	return c
}
