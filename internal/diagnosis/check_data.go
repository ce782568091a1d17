package diagnosis

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The checks of the data: corruption, space and compaction.

func checkCorruption(c *cluster) (found []Finding) {
	for _, id := range c.alarms("CORRUPT") {
		found = append(found, c.corruptAlarm(id))
	}
	for _, m := range c.running() {
		switch r := m.seen.Report; {
		case r.Repair != "":
			found = append(found, c.repair(m))
		case r.Divergence != "" && len(c.alarms("CORRUPT")) == 0:
			f := c.corruptAlarm(0)
			f.Problem = m.title + " has applied entries differently than another member."
			f.Evidence = []string{r.Divergence}
			f.forApplication = remedy.Do(remedy.KeepDirectory, "Stop the writes, and keep all data directories. Find "+
				"what makes Apply nondeterministic, such as different builds, and replace the member that is wrong.")
			found = append(found, f)
		case len(r.Repaired) > 0:
			found = append(found, Finding{
				Severity: Notice, Members: []string{m.title},
				Problem: m.title + " has found corrupt data, and has repaired it.",
				Evidence: []string{sprintf("%s within a day, the last at %s",
					plural(len(r.Repaired), "repair", "repairs"), moment(r.Repaired[len(r.Repaired)-1]))},
				advice: remedy.Do(remedy.FixHost,
					"No data was lost. Check its disk and memory, because corruption tends to recur."),
				commands: onHost(remedy.ReadKernelLog, m.title),
			})
		}
	}
	return found
}

// corruptAlarm explains the CORRUPT alarm of a member, or of none if the ID is zero.
func (c *cluster) corruptAlarm(id ID) Finding {
	f := Finding{
		Severity: Critical,
		Problem:  "The members' data differs and no majority agrees (CORRUPT alarm), so the cluster rejects writes.",
		Evidence: []string{"the CORRUPT alarm is active for member " + id.String()},
		advice: remedy.Do(remedy.CompareHashes, "Stop all members, and copy their data directories. Compare the "+
			"copies, and recover the cluster from the correct one."),
		commands: c.command(remedy.CompareHashes),
	}
	if id == 0 {
		return f
	}
	f.Members = []string{c.title(id)}
	f.Problem = c.title(id) + " has data that differs from the other members' (CORRUPT alarm), so the cluster " +
		"rejects writes."
	disarm := c.command(remedy.DisarmAlarm)
	if m := c.member(id); m != nil {
		f.advice = c.adviseReplacement(m, remedy.Text("To discard its data"),
			remedy.Args{Flags: c.flags}.Show(remedy.DisarmAlarm, "Disarm the alarm"))
		if c.verdictOn(m) == replaceable {
			f.commands = remedy.Join(c.replaceArgs(m).Run(remedy.ReplaceMember), disarm)
		}
	} else {
		f.advice = remedy.Do(remedy.DisarmAlarm, "That member is gone, so disarm the alarm.")
		f.commands = disarm
	}
	return f
}

func (c *cluster) repair(m *member) Finding {
	f := Finding{
		Severity: Warning, Members: []string{m.title}, Problem: m.title + " has corrupt data, and needs repair.",
		Evidence: []string{trim(m.seen.Report.Repair)},
		advice: remedy.Do(remedy.Wait, "It repairs itself from the other members, and is not ready until then. "+
			"Keep all members running, and check its disk."),
		commands: c.command(remedy.RunDoctor),
	}
	f.forApplication = remedy.Join(
		remedy.Do(remedy.StartMembers, "It repairs itself from a member that has the lost data. Start all members, "+
			"delete no data directory, and check its disk. "),
		recoverApplication("If no member has that data,"))
	switch {
	case len(c.members) == 1:
		f.Severity = Critical
		f.advice = remedy.Join(
			remedy.Do(remedy.SaveSnapshot, "No other member has a copy. Try to take a backup now. "),
			remedy.Do(remedy.RestoreBackup, "If that fails, stop the member, and either restore an earlier backup, "),
			remedy.Do(remedy.Salvage, `or save what is readable with "{command}".`))
		f.commands = c.saveSnapshot()
	case !slices.ContainsFunc(c.running(), func(o *member) bool { return o.seen.Report.Repair == "" }):
		f.Severity = m.outageSeverity()
		f.advice = remedy.Join(
			remedy.Text("No running member has intact data. "),
			condition.MountWAL(),
			remedy.Do(remedy.StartMembers,
				"Start all members, so that they can repair each other, and delete no data directory. If that fails, "),
			condition.RestoreOrRecover(),
			remedy.Text("."))
	case c.leader == nil: // the others may be intact, but stale
		f.advice = remedy.Join(
			remedy.Text("It can repair itself only from a member that has the lost data. "),
			remedy.Do(remedy.StartMembers,
				"Start all members, and delete no data directory. If there is still no leader, follow that finding."))
	case c.lacksRepairSource(m):
		f.Severity = m.outageSeverity()
		f.advice = remedy.Join(
			remedy.Text("The members with intact data are not up to date, so it may have the only copy of recent "+
				"writes. "),
			remedy.Do(remedy.StartMembers,
				"Start all members, and delete no data directory. If none of them catches up, "),
			condition.RestoreOrRecover(),
			remedy.Text("."))
	case m.seen.Report.First == 0: // the report does not show how current a source has to be
		f.advice = remedy.Join(
			remedy.Text("It can repair itself only from a member that is up to date. "),
			remedy.Do(remedy.StartMembers, "Start all members, delete no data directory, and check its disk. If its "+
				"log keeps reporting a failed rebuild, "),
			condition.RestoreOrRecover(),
			remedy.Text("."))
	}
	return f
}

// lacksRepairSource reports whether m needs a repair that no running member can provide.
func (c *cluster) lacksRepairSource(m *member) bool {
	return m.seen.Report.Repair != "" && !slices.ContainsFunc(c.running(), m.canRepairFrom)
}

// canRepairFrom reports whether source has an intact state, which the log of m continues.
func (m *member) canRepairFrom(source *member) bool {
	r := source.seen.Report
	intact := r.Repair == "" && r.Behind == "" && r.Condition == ""
	return intact && condition.LogContinues(m.seen.Report.First, r.Applied)
}

// quotaPercentMax is the share of the quota from which the log and the alerting rules warn, too.
const quotaPercentMax = 80

// isDiskFull reports whether a member has suspended itself.
func (m *member) isDiskFull() bool { return !m.runs() && m.failed.Condition == condition.DiskFull }

func checkSpace(c *cluster) (found []Finding) {
	alarms := c.alarms("NOSPACE")
	for _, m := range append(c.waitingEndpoints(), c.members...) {
		var f Finding
		switch alarmed := slices.Contains(alarms, m.ID); {
		case m.isDiskFull():
			f = c.suspended(m)
		case m.runs():
			f = c.spaceOf(m, alarmed)
		}
		if f.Problem != "" {
			f.Members = []string{m.title}
			found = mergeQuota(found, f)
		}
	}
	if len(alarms) > 0 {
		found = c.noSpaceAlarm(alarms, found)
	}
	return append(found, checkInodes(c)...)
}

// suspended returns the finding about a member that waits for space. Its own remedy shows what it lacks.
func (c *cluster) suspended(m *member) Finding {
	const lacksBytes = "the disk is full"
	cause, advice := lacksBytes, "Free space on its disk, or grow the disk."
	f := Finding{Severity: Warning, Evidence: []string{c.describeDown(m)}, commands: onHost(remedy.ShowDisks, m.title)}
	for _, step := range m.failed.Detail.Remedy {
		switch step.Action {
		case remedy.ShowFreeInodes:
			cause, advice = "the disk is out of inodes", freeInodesAdvice
			f.commands = remedy.Args{Dir: step.Dir, Hosts: []string{m.title}}.Run(step.Action)
		case remedy.ShowQuota:
			cause, advice = "a write has failed", "Raise the disk quota of its user or volume, or delete other files."
			f.commands = onHost(step.Action, m.title)
		}
	}
	f.Problem = sprintf("%s is unreachable: %s, so it has suspended itself.", m.title, cause)
	f.advice = remedy.Do(remedy.FreeSpace, "%s The member resumes by itself.", advice)
	if c.newest == nil {
		f.Severity = Critical
	}
	if m.Replica && cause == lacksBytes {
		f.advise(c.adviseNewCopy(m))
	}
	return f
}

// adviseNewCopy is for a replica with a full disk. It applies no deletions, so only a new copy is smaller.
func (c *cluster) adviseNewCopy(m *member) remedy.Remedy {
	return remedy.Join(
		remedy.Text(" Deleting keys frees no space on it until it copies the data again. With --replica, --join and "+
			"--auto-replace, it does that by itself once the data fits.\n"),
		c.adviseReplacement(m, remedy.Text("Otherwise, if the data fits and you can move its files to another disk")))
}

// mergeQuota keeps one finding for a quota, because all members have the same data.
func mergeQuota(found []Finding, f Finding) []Finding {
	i := slices.IndexFunc(found, func(o Finding) bool { return o.aboutQuota && f.aboutQuota })
	if i < 0 {
		return append(found, f)
	}
	found[i].Members = append(found[i].Members, f.Members...)
	return found
}

// noSpaceAlarm puts the alarm first, with the evidence and the advice of its cause.
func (c *cluster) noSpaceAlarm(alarms []ID, found []Finding) []Finding {
	f := Finding{
		Severity: Critical,
		advice: remedy.Do(remedy.Wait, "No member reports a lack of space now. The alarm clears by itself within a "+
			"minute, unless a client has raised it: then disarm it."),
		commands: c.command(remedy.DisarmAlarm),
	}
	for _, id := range alarms {
		f.Members = append(f.Members, c.title(id))
	}
	slices.Sort(f.Members)
	f.Problem = sprintf("%s %s out of space (NOSPACE alarm), so the cluster rejects writes that add data.",
		list(f.Members), pick(len(alarms), "is", "are"))
	f.Evidence = []string{"the NOSPACE alarm is active for " + list(f.Members)}
	found = slices.DeleteFunc(found, func(cause Finding) bool {
		if !slices.ContainsFunc(cause.Members, func(name string) bool { return slices.Contains(f.Members, name) }) {
			return false
		}
		f.Evidence = append(f.Evidence, cause.Evidence...)
		f.advice, f.commands = cause.advice, cause.commands
		f.advise(remedy.Text(" The alarm clears by itself once there is space."))
		return true
	})
	return append([]Finding{f}, found...)
}

// spaceOf returns the finding about one member's quota or disk, or none.
func (c *cluster) spaceOf(m *member, alarmed bool) Finding {
	r := m.seen.Report
	disk, quota := c.diskSpace(m), c.quotaSpace(r, m.title, alarmed)
	if m.Replica {
		quota = c.replicaQuota(m)
	}
	if disk.Problem != "" && (quota.Problem == "" || r.Store.Capacity < r.Store.Quota) {
		return disk
	}
	return quota
}

func (c *cluster) quotaSpace(r *Report, title string, alarmed bool) Finding {
	s := r.Store
	if s.Quota <= 0 {
		return Finding{}
	}
	percent := s.quotaPercent()
	f := Finding{
		Severity:   Warning,
		aboutQuota: true,
		Problem:    sprintf("The store uses %d%% of its quota. Writes stop when it is full.", percent),
		Evidence:   []string{sprintf("%s has %s, and a quota of %s", title, size(s.Bytes), size(s.Quota))},
		advice: remedy.Join(
			remedy.Do(remedy.Compact, "Compact the history. If that is not enough, find the largest prefixes, delete "+
				"what you can, and compact again. "),
			remedy.Do(remedy.FixSettings, "Or raise --quota-backend-bytes on all members, one at a time.")),
		commands: c.freeSpaceCommands(),
	}
	trend, left, filling := forecast(s.Growth, s.Quota-s.Bytes)
	switch {
	case filling && !alarmed && s.Bytes < s.Quota:
		f.Problem = sprintf("The store will reach its quota in about %s, and then writes stop. It is %d%% full.",
			duration(left), percent)
		f.Evidence = append(f.Evidence, "it has grown by "+trend.String())
	case percent < quotaPercentMax:
		return Finding{}
	}
	return f
}

// replicaQuota reports only a quota that is exceeded, and smaller than the voters'. Their findings cover the rest.
func (c *cluster) replicaQuota(m *member) Finding {
	s := m.seen.Report.Store
	isAsStrict := func(voter *member) bool {
		quota := voter.seen.Report.Store.Quota
		return quota > 0 && quota <= s.Quota
	}
	if s.Quota <= 0 || s.Bytes <= s.Quota || slices.ContainsFunc(c.runningVoters(), isAsStrict) {
		return Finding{}
	}
	return Finding{
		Severity: Warning,
		Problem: sprintf("The store of %s uses %d%% of its quota. A replica's quota stops no writes, but %s cannot "+
			"become a voter.", m.title, s.quotaPercent(), m.title),
		Evidence: []string{sprintf("%s has %s, and a quota of %s", m.title, size(s.Bytes), size(s.Quota))},
		advice:   remedy.Do(remedy.FixSettings, "Raise its --quota-backend-bytes to that of the voters."),
	}
}

func (s Store) quotaPercent() int { return int(100 * float64(s.Bytes) / float64(s.Quota)) }

func (c *cluster) diskSpace(m *member) Finding {
	r, title := m.seen.Report, m.title
	d := r.Disk
	if d.Total == 0 {
		return Finding{}
	}
	f := Finding{
		Severity: Warning, Problem: sprintf("The disk of %s is almost full. Writes stop when %s more are used.", title,
			size(d.Surplus)),
		Evidence: []string{sprintf("%s on %s has %s free of %s, and must keep %s free; the store has %s", d.Dir, title,
			size(d.Free), size(d.Total), size(d.Needed), size(r.Store.Bytes))},
		advice: remedy.Join(
			remedy.Do(remedy.FreeSpace, "Remove other files from that disk, or grow it. "),
			remedy.Do(remedy.Compact, "If the store is what fills it, compact the history, then find the largest "+
				"prefixes and delete what you can.")),
		commands: remedy.Join(remedy.Args{Dir: d.Dir, Hosts: []string{title}}.Run(remedy.ShowFreeSpace),
			c.freeSpaceCommands()),
	}
	trend, left, filling := forecast(d.Growth, d.Surplus)
	outlook := "almost full"
	switch {
	case d.Surplus < 0:
		f.Severity = m.outageSeverity()
		f.Problem = sprintf("The disk of %s is full, so it rejects writes that add data.", title)
	case filling:
		f.Problem = sprintf("The disk of %s will be full in about %s, and then writes stop.", title, duration(left))
		outlook = "filling up"
		f.Evidence = append(f.Evidence, "its free space has shrunk by "+trend.String())
	case !d.isLow():
		return Finding{}
	}
	if c.hasSpaceWithout(m) {
		f.Severity = Warning
		state := "is almost full"
		if filling && d.Surplus >= 0 {
			state = "will be full in about " + duration(left)
		}
		f.Problem = sprintf("The disk of %s %s. A quorum of other voters has space, so writes continue, and only %s "+
			"stops when no space is left.", title, state, title)
	}
	if c.isApplication() { // the library rejects no write in advance
		f.Problem = sprintf("The disk of %s is almost full. The member stops when its WAL cannot grow.", title)
		f.Evidence[0] = sprintf("%s on %s has %s free of %s, and needs %s for its WAL and its next snapshot", d.Dir,
			title, size(d.Free), size(d.Total), size(d.Needed))
		f.forApplication = remedy.Do(remedy.FreeSpace, "Remove other files from that disk, or grow it. Delete nothing "+
			"in the data directory.")
	}
	if m.Replica {
		f.Problem = sprintf("The disk of %s is %s. It is a replica, so writes continue, and only %s stops when no "+
			"space is left.", title, outlook, title)
	}
	return f
}

// hasSpaceWithout reports whether a server's disk stops no writes, because the other voters are a quorum with space.
// While m still has a surplus, disks that are filling up too do not count: they may be short by the time that it is.
func (c *cluster) hasSpaceWithout(m *member) bool {
	own := m.seen.Report
	lacking := c.votersWith(func(r *Report) bool {
		_, _, filling := forecast(r.Disk.Growth, r.Disk.Surplus)
		isNext := own.Disk.Surplus >= 0 && (filling || r.Disk.isLow())
		return r == own || r.Disk.Surplus < 0 || isNext
	})
	return !c.isApplication() && c.hasQuorumWithout(lacking) && !slices.Contains(c.alarms("NOSPACE"), m.ID)
}

func (c *cluster) freeSpaceCommands() (commands remedy.Remedy) {
	if s := c.newest.Store; s.Revision > s.Compacted { // otherwise the compaction would fail
		commands = remedy.Args{Revision: s.Revision, Flags: c.flags}.Run(remedy.Compact)
	}
	return remedy.Join(commands, c.command(remedy.ShowUsage))
}

// A history that nobody compacts is reported if it is most of the store, and large, or close to the capacity, or has
// been growing for a long time. Less is normal during the first minutes of a load.
const (
	oldBytesMax       = 500_000_000
	oldCapacityShare  = 4
	oldRevisionsMax   = 100_000
	oldRevisionsAfter = time.Hour
)

// NeedsOldBytes reports whether Store.OldBytes could lead to a finding. Counting them scans all keys.
func (r *Report) NeedsOldBytes() bool {
	return r.leads() && r.Store.Revision > r.Store.Compacted && r.isTooMuchHistory(r.Store.Bytes)
}

func (r *Report) isTooMuchHistory(bytes int64) bool {
	s := r.Store
	long := s.Revision-s.Compacted >= oldRevisionsMax && r.Time.Sub(r.Started) >= oldRevisionsAfter
	return !s.Compacts && bytes > s.Bytes/2 &&
		(bytes >= oldBytesMax || s.Capacity > 0 && bytes >= s.Capacity/oldCapacityShare || long)
}

func checkCompaction(c *cluster) []Finding {
	r := c.newest
	if !r.isTooMuchHistory(r.Store.OldBytes) {
		return nil
	}
	return []Finding{{
		Severity: Warning, Problem: "The history is not compacted, so the store grows with every write.",
		Evidence: []string{
			sprintf("old versions take %s of the store's %s", size(r.Store.OldBytes), size(r.Store.Bytes)),
			sprintf("%s are kept for %s, and auto-compaction is off",
				plural(r.Store.Revision-r.Store.Compacted, "revision", "revisions"),
				plural(r.Store.Keys, "key", "keys")),
		},
		advice: remedy.Join(
			remedy.Do(remedy.Compact, "Compact now, which discards the old versions permanently. "),
			remedy.Do(remedy.FixSettings,
				"Then restart the members one at a time with --auto-compaction-retention 1h.")),
		commands: c.freeSpaceCommands(),
	}}
}
