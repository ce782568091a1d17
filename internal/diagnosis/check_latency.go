package diagnosis

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/health"
)

// The checks of what makes a cluster slow: lag, pauses and elections.

// SamplesMin is how many operations a Latency needs. Every disk has a slow fsync now and then.
const SamplesMin = 3

// exceeds needs both the mean and the median: outliers raise the first, and the second is only known to a factor of 2.
func (l Latency) exceeds(limit time.Duration) bool {
	return l.Count >= SamplesMin && l.Mean >= limit && l.P50 >= limit/2
}

func (l Latency) String() string {
	if l.Span == 0 {
		return sprintf("%s on average in a test, while the WAL is idle", duration(l.Mean))
	}
	return sprintf("%s on average (p99 %s) over the last %s", duration(l.Mean), duration(l.P99), duration(l.Span))
}

// adviseTransfer adds a leadership transfer to a finding about the leader.
func (c *cluster) adviseTransfer(f *Finding, from, to *member) {
	if from == c.leader && to != from && !to.Learner && !movesLeadership(from, to) {
		f.advise(remedy.Do(remedy.MoveLeader,
			" Until then, transfer leadership to %s, so that fewer requests wait for %s.", to.title, from.title))
		f.commands = remedy.Join(c.about(to.argument).Run(remedy.MoveLeader), f.commands)
	}
}

func checkLag(c *cluster) (found []Finding) {
	if c.leader == nil {
		return nil // every member waits for one
	}
	for _, m := range c.running() {
		r := m.seen.Report
		if m.seen.Lag == 0 && r.Behind == "" || r.Leader == 0 || r.Repair != "" || m.Promoting {
			continue // the last three have findings of their own
		}
		cause, advice := c.lagCause(m)
		f := Finding{
			Severity: Warning, Members: []string{m.title}, Problem: m.title + " is lagging.",
			Evidence: []string{sprintf("it has yet to apply %d of %d entries", m.seen.Lag, m.seen.Lag+r.Applied)},
			advice: remedy.Join(
				advice,
				remedy.Do(remedy.Wait, " Do not stop another member until it has caught up.")),
			commands: c.command(remedy.ShowStatus),
		}
		if cause != "" {
			f.Problem = sprintf("%s is lagging, because %s.", m.title, cause)
		}
		if m.seen.Lag == 0 {
			f.Evidence = nil
		}
		if r.Behind != "" {
			f.Evidence = append(f.Evidence, trim(r.Behind))
		}
		if m.Replica {
			f.advice = remedy.Join(advice, remedy.Text(" It is a replica, so the quorum does not depend on it. Its "+
				"watches and serializable reads are stale, and its other requests wait."))
			c.addLag(&f, m)
		}
		found = append(found, f)
	}
	return found
}

// recently is how long a start or a pause explains a lag.
const recently = time.Minute

// lagCause returns no cause if the reports show none.
func (c *cluster) lagCause(m *member) (cause string, advice remedy.Remedy) {
	wait := remedy.Do(remedy.Wait, "It catches up by itself.")
	search := remedy.Do(remedy.FixHost, "Check its disk, its CPU, and its bandwidth to the leader.")
	r := m.seen.Report
	toLeader := func(l link) bool { return l == link{m, c.leader} || l == link{c.leader, m} }
	switch {
	case r.Partial:
		return "", search
	case c.lacksRepairSource(c.leader) && r.Durable+1 < c.leader.seen.Report.First:
		return "it needs a snapshot, and the leader's data is corrupt",
			remedy.Text("Follow the finding about the leader.")
	case r.OwnWork.AppliesLargeWrite:
		return "it is applying one write of very many keys", wait
	case m.lacksCPU():
		return "it lacks CPU", remedy.Do(remedy.FixHost, "Check its CPU limit, and its host's load.")
	case c.hasSlowDisk(m):
		return "its disk is slow", remedy.Do(remedy.FixHost, "Give it a faster disk.")
	case r.Health.isStalled(health.StoreWrite) || r.Health.delay(health.StoreRead) >= fsyncMax:
		return "the disk of its store is slow", remedy.Do(remedy.FixHost, "Give it a faster disk.")
	case len(r.pausesSince(recently)) > 0:
		return "its process was paused", remedy.Do(remedy.FixHost, "Check its CPU limit, and its host's load and swap.")
	case slices.ContainsFunc(c.slowLinks(), toLeader) || slices.ContainsFunc(c.brokenLinks(), toLeader):
		return "its connection to the leader is slow or broken",
			remedy.Do(remedy.FixNetwork, "Repair the network between it and the leader.")
	case c.leader.seen.Report.peer(m.ID).Snapshot:
		return "it is receiving a snapshot from the leader", wait
	case r.Health.isDegraded(health.Replication):
		return "entries reach it slowly", remedy.Do(remedy.FixNetwork, "Check its bandwidth to the leader.")
	case r.Time.Sub(r.Started) < recently && !r.Health.isDegraded(health.Apply):
		return "it has just started", wait
	case r.Durable >= r.Applied+max(m.seen.Lag, 1):
		return "it applies entries more slowly than they arrive",
			remedy.Do(remedy.FixHost, "Give it more CPU or memory, or reduce the writes.")
	}
	return "", search
}

const (
	// ElectionWindow is how far back elections and pauses count.
	ElectionWindow = 10 * time.Minute
	// electionsMax is the number of elections after a failure from which they are frequent. Leadership transfers count
	// only beyond what two rolling restarts need.
	electionsMax = 3
	pausesMax    = 3
)

// isOngoing reports whether n events, from oldest to newest, are likely to continue.
func isOngoing(n int, oldest, newest, now time.Time) bool {
	return now.Sub(newest) < max(recently, 2*newest.Sub(oldest)/time.Duration(n-1))
}

// elections returns those that any member has seen, oldest first.
func (c *cluster) elections() []Election {
	byTerm := map[uint64]Election{}
	for _, m := range c.reporting() {
		for _, e := range m.seen.Report.Elections {
			e.At = e.At.Add(-m.seen.Skew)
			if other, ok := byTerm[e.Term]; ok {
				e.Transfer, e.Requested = e.Transfer || other.Transfer, e.Requested || other.Requested
				e.At = slices.MinFunc([]time.Time{e.At, other.At}, time.Time.Compare)
			}
			byTerm[e.Term] = e
		}
	}
	return slices.SortedFunc(maps.Values(byTerm), func(a, b Election) int { return cmp.Compare(a.Term, b.Term) })
}

func checkElections(c *cluster) []Finding {
	all := slices.DeleteFunc(c.elections(), func(e Election) bool { return e.Transfer && e.Requested })
	counted := slices.DeleteFunc(slices.Clone(all), func(e Election) bool { return e.Transfer })
	mayLead := len(c.members) - len(c.replicas())
	areMostlyTransfers := false
	if len(all) > 2*max(mayLead, electionsMax) {
		counted, areMostlyTransfers = all, len(all) > 2*len(counted)
	}
	n := len(counted)
	if n < electionsMax || mayLead == 1 {
		return nil
	}
	f := Finding{
		Severity: Notice,
		Problem: sprintf("The leader has changed %d times in the last %s", len(all),
			duration(max(c.newest.Time.Sub(all[0].At), 0))),
		advice: remedy.Join(
			remedy.Do(remedy.ReadLog, "Find out why leaders fail: restarts (see the log and the OOM killer), process "+
				"pauses, a slow disk or an unstable network. The console's timeline shows what preceded each "+
				"election. "),
			remedy.Do(remedy.FixSettings,
				"If the hosts or the network are just slow, raise --election-timeout on all members.")),
		forApplication: remedy.Join(
			remedy.Do(remedy.ReadLog, "Unless you have caused them, by restarts or transfers, find out in the logs "+
				"why leaders fail: crashes, process pauses, a slow disk or an unstable network. "),
			remedy.Do(remedy.FixSettings,
				"If the hosts or the network are just slow, raise Config.ElectionTimeout on all members.")),
		commands: remedy.Args{AllHosts: true}.Run(remedy.ReadRecentLogs),
	}
	if areMostlyTransfers {
		f.Problem += ", mostly by transfers"
		f.advice = remedy.Join(remedy.Text("If you have caused them, by restarts, switchovers or move-leader, there "+
			"is nothing to do. Otherwise:\n"), f.advice)
	}
	f.Problem += ". Writes pause at each election."
	if isOngoing(n, counted[0].At, counted[n-1].At, c.newest.Time) {
		f.Severity = Warning
	}
	for _, e := range all[max(0, len(all)-5):] {
		how := map[bool]string{false: "was elected", true: "took over by a transfer"}[e.Transfer]
		f.Evidence = append(f.Evidence, sprintf("%s: %s %s in term %d", moment(e.At), c.title(e.Leader), how, e.Term))
	}
	for _, m := range c.reporting() {
		r := m.seen.Report
		if r.Started.After(all[0].At) {
			f.Evidence = append(f.Evidence, sprintf("%s restarted at %s", m.title, moment(r.Started)))
		}
		if len(r.Pauses) > 0 {
			f.Evidence = append(f.Evidence, describePauses(m))
		}
	}
	return []Finding{f}
}

func (r *Report) pausesSince(d time.Duration) []Pause {
	return slices.DeleteFunc(slices.Clone(r.Pauses), func(p Pause) bool { return r.Time.Sub(p.At) > d+p.Took })
}

func describePauses(m *member) string {
	all := m.seen.Report.Pauses
	longest := slices.MaxFunc(all, func(a, b Pause) int { return cmp.Compare(a.Took, b.Took) })
	return sprintf("%s was paused at least %s, for up to %s, last at %s", m.title, plural(len(all), "time", "times"),
		duration(longest.Took), moment(all[len(all)-1].At))
}

func (r *Report) hasOngoingPauses() bool {
	n := len(r.Pauses)
	return n >= pausesMax && isOngoing(n, r.Pauses[0].At, r.Pauses[n-1].At, r.Time)
}

func checkPauses(c *cluster) (found []Finding) {
	for _, m := range c.reporting() {
		r := m.seen.Report
		f := Finding{
			Severity: Warning, Members: []string{m.title},
			advice: remedy.Do(remedy.FixHost, "Its host does not schedule it: look for a CPU limit, other "+
				"processes, swapping, and snapshots or migrations of its virtual machine."),
			commands: onHost(remedy.ShowCPULoad, m.title),
		}
		switch {
		case r.OwnWork.isSaturated(): // its host does schedule it: see checkOwnWork
			continue
		case r.hasOngoingPauses():
			f.Problem = sprintf("The process of %s is paused repeatedly.", m.title)
			f.Evidence = []string{describePauses(m)}
		case m.lacksCPU():
			f.Problem = sprintf("The process of %s lacks CPU.", m.title)
			f.Evidence = []string{"it waits much longer to be scheduled than the other members"}
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}

// hostOf returns the host of a URL, without scheme, port or brackets.
func hostOf(url string) string {
	_, host, _ := strings.Cut(url, "://")
	if i := strings.LastIndex(host, ":"); i >= 0 {
		host = host[:i]
	}
	return cmp.Or(strings.Trim(host, "[]"), "HOST")
}
