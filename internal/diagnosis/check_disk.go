package diagnosis

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// The checks of slow and stalled disks. The health signal decides. The fsync latency covers what it cannot: an idle
// member, and disks that are all slow.

const (
	// A disk is slow from fsyncMax, or from fsyncUnusual if that is fsyncFactor times the fastest member's latency.
	fsyncMax     = 50 * time.Millisecond
	fsyncUnusual = 15 * time.Millisecond
	fsyncFactor  = 5
)

// fastestDisk returns the member with the lowest fsync latency, or nil. Replicas may have other hardware.
func (c *cluster) fastestDisk() (fastest *member) {
	for _, m := range c.reporting() {
		if l := m.seen.Report.Fsync; l.Count >= SamplesMin && m.seen.Report.DiskTrouble == "" && !m.Replica &&
			(fastest == nil || l.Mean < fastest.seen.Report.Fsync.Mean) {
			fastest = m
		}
	}
	return fastest
}

// diskParts describes the components of the health signal that are on a disk.
var diskParts = [...]struct{ name, dir, operation string }{
	health.WAL:        {"WAL", datadir.WALDir, "a write to its WAL"},
	health.StoreWrite: {"store", datadir.StoreDir, "a write to its store"},
	health.StoreRead:  {"store", datadir.StoreDir, "a read of its store"},
}

// diskFault returns the component whose disk is at fault, or health.None. state continues "The disk of n1 is".
func (c *cluster) diskFault(m *member) (part health.Component, state string) {
	if m.seen.Report.isBusy() {
		return health.None, ""
	}
	return c.diskDelay(m)
}

// diskDelay is diskFault, whatever else the member does.
func (c *cluster) diskDelay(m *member) (part health.Component, state string) {
	r, h := m.seen.Report, m.seen.Report.Health
	for part := health.WAL; part <= health.StoreRead; part++ {
		mayBeLargeFlush := part == health.StoreWrite && !h.isDegraded(part) && h.delay(part) < stallLong
		if h.isStalled(part) && !mayBeLargeFlush {
			return part, sprintf("stalled: %s has waited for %s", diskParts[part].operation, duration(h.delay(part)))
		}
	}
	switch {
	case m.lacksCPU(): // its pauses count as the time of its fsyncs
	case r.Fsync.Unfinished > 0:
		return health.WAL, "stalled: an fsync has not returned after " + duration(r.Fsync.Unfinished)
	case r.DiskTrouble != "" && r.Disk.Surplus >= 0:
		return health.WAL, "stalled"
	case r.Fsync.exceeds(c.fsyncLimit()):
		return health.WAL, "slow: an fsync takes " + duration(r.Fsync.Mean)
	}
	for part := health.WAL; part <= health.StoreRead; part++ {
		if h.isDegraded(part) {
			return part, sprintf("slow: %s has recently taken much longer than on the other members",
				diskParts[part].operation)
		}
	}
	return health.None, ""
}

func (c *cluster) fsyncLimit() time.Duration {
	fastest := c.fastestDisk()
	if fastest == nil {
		return fsyncMax
	}
	return min(fsyncMax, max(fsyncUnusual, fsyncFactor*fastest.seen.Report.Fsync.Mean))
}

func (c *cluster) hasSlowDisk(m *member) bool {
	part, _ := c.diskFault(m)
	return part != health.None
}

func checkSlowDisk(c *cluster) (found []Finding) {
	for _, m := range c.running() {
		if c.hasSlowDisk(m) {
			found = append(found, c.slowDisk(m))
		}
	}
	return found
}

func (c *cluster) slowDisk(m *member) Finding {
	r := m.seen.Report
	part, state := c.diskFault(m)
	f := Finding{
		Severity: Warning, Members: []string{m.title},
		Problem:  sprintf("The disk of %s is %s.", m.title, state),
		Evidence: c.diskEvidence(m, part),
		advice: remedy.Do(remedy.FixHost,
			"Stop what else uses that disk, or move the data directory to a faster one, such as a local SSD."),
		commands: onHost(remedy.ShowDiskLoad, m.title),
	}
	if r.Dir != "" {
		f.Problem += sprintf(" The %s is in %s.", diskParts[part].name, filepath.Join(r.Dir, diskParts[part].dir))
	}
	fast := c.fastestDisk()
	if part == health.WAL && fast != nil && !c.hasSlowDisk(fast) {
		f.Evidence = append(f.Evidence,
			sprintf("WAL fsync on %s: %s", fast.title, duration(fast.seen.Report.Fsync.Mean)))
		c.adviseTransfer(&f, m, fast)
	}
	return f
}

func (c *cluster) diskEvidence(m *member, part health.Component) (all []string) {
	r, h := m.seen.Report, m.seen.Report.Health
	switch {
	case part != health.WAL || h.isStalled(part) || h.isDegraded(part):
		all = append(all, describeDelays(m))
	case r.DiskTrouble != "":
		all = append(all, trim(r.DiskTrouble))
	case c.isApplication(): // its WAL may be busy
		all = append(all, sprintf("a test of fsync on %s: %s on average", m.title, duration(r.Fsync.Mean)))
	case r.Fsync.Unfinished > 0:
		all = append(all, "the fsync is a test, while the WAL is idle")
	default:
		all = append(all, sprintf("WAL fsync on %s: %s", m.title, r.Fsync))
	}
	if h != nil && h.Proxy != 0 {
		all = append(all, sprintf("%s is degraded, and forwards requests to %s", m.title, c.title(h.Proxy)))
	}
	return all
}

func describeDelays(m *member) string {
	var delays []string
	for part := health.WAL; part <= health.Apply; part++ {
		delays = append(delays, sprintf("%s %s", part, duration(m.seen.Report.Health.delay(part))))
	}
	return sprintf("current delays on %s: %s", m.title, strings.Join(delays, ", "))
}

func (r *Report) hasStalledWAL() bool {
	return r.Health != nil && r.Health.isStalled(health.WAL) || r.Fsync.Unfinished >= stallMin
}

func (r *Report) mayHaveStalledWAL() bool { return r.hasStalledWAL() || r.Fsync.Unfinished > 0 }

func (c *cluster) votersWith(has func(*Report) bool) []*member {
	return slices.DeleteFunc(c.runningVoters(), func(m *member) bool { return !has(m.seen.Report) })
}

func (c *cluster) hasQuorumWithout(voters []*member) bool {
	return len(c.runningVoters())-len(voters) >= c.quorum()
}

// blockingWrites returns the voters whose stall makes all writes fail, although there is a leader.
func (c *cluster) blockingWrites() []*member {
	stalled, h := c.votersWith((*Report).hasStalledWAL), c.leader.seen.Report.Health
	leaderLacksQuorum := h != nil && h.WritesStalled // it may be cut off from a voter that is running
	if !c.hasQuorumWithout(stalled) || leaderLacksQuorum {
		return stalled
	}
	notApplying := c.votersWith(func(r *Report) bool {
		return r.Health.delay(health.Apply) >= stallLong && !r.OwnWork.AppliesLargeWrite
	})
	if len(notApplying) == len(c.runningVoters()) {
		return notApplying
	}
	return nil
}

func checkStalledWrites(c *cluster) []Finding {
	stalled := c.blockingWrites()
	if len(stalled) == 0 {
		return nil
	}
	if !slices.ContainsFunc(stalled, (*member).waitsForDisk) {
		return []Finding{stalledAppliers(stalled)}
	}
	names := titles(stalled)
	f := Finding{
		Severity: Critical, Members: names,
		Problem: sprintf("Writes fail, because %s %s stalled, and a quorum needs %d of %s.", list(names),
			pick(len(names), "is", "are"), c.quorum(), plural(len(c.voters()), "voter", "voters")),
		advice: remedy.Join(
			remedy.Do(remedy.FixHost, "Check the disks, and any storage that they share. "),
			remedy.Do(remedy.StartMembers, "Start the voters that are down. "),
			remedy.Do(remedy.Wait, "Do not restart a stalled member: it resumes by itself when its disk does.")),
		commands: onHost(remedy.ShowDiskLoad, names...),
	}
	for _, m := range c.voters() {
		switch {
		case !m.runs():
			c.addDown(&f, m)
		case c.hasSlowDisk(m):
			f.Evidence = append(f.Evidence, trim(c.slowDisk(m).Problem))
		case slices.Contains(stalled, m):
			f.Evidence = append(f.Evidence, describeDelays(m))
		}
	}
	return []Finding{f}
}

func (m *member) waitsForDisk() bool {
	r := m.seen.Report
	storeDelay := max(r.Health.delay(health.StoreWrite), r.Health.delay(health.StoreRead))
	return r.hasStalledWAL() || storeDelay > health.OrdinaryDelay
}

// stalledAppliers is the finding for voters that do not apply their entries, although no disk holds them up.
func stalledAppliers(stalled []*member) Finding {
	names := titles(stalled)
	f := Finding{
		Severity: Critical, Members: names,
		Problem: sprintf("Writes fail, because %s %s to apply a committed write. No operation of %s is late.",
			list(names), pick(len(names), "has yet", "have yet"), pick(len(names), "its disk", "their disks")),
		advice: remedy.Join(
			remedy.Do(remedy.Wait, "One costly write may be the cause, and a restart would apply it again. "),
			remedy.Do(remedy.ReadLog, "If the stall lasts or returns, look for slow requests in the log.")),
		commands: onHost(remedy.ReadLog, names...),
	}
	for _, m := range stalled {
		f.Evidence = append(f.Evidence, describeDelays(m))
	}
	return f
}
