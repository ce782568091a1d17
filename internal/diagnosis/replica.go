package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The replicas' replication lag, and what a takeover would lose.

// Lag describes the committed entries that a member lacks. One member measures it, so clock skew has no effect.
type Lag struct {
	Entries uint64  `json:"entries"`
	Seconds float64 `json:"seconds"`          // the age of the oldest; up to a second too low
	AtLeast bool    `json:"atLeast,omitzero"` // both are lower bounds
}

// Compare orders lags from the smallest. Lower bounds come last, since they may stand for any lag.
func (l Lag) Compare(other Lag) int {
	return cmp.Or(cmp.Compare(count(l.AtLeast), count(other.AtLeast)), cmp.Compare(l.Entries, other.Entries))
}

func (l *Lag) age() string {
	switch {
	case l == nil || l.AtLeast && l.Seconds < 1:
		return "unknown"
	case l.AtLeast:
		return sprintf("at least %d s", int64(l.Seconds))
	case l.Entries > 0 && l.Seconds < 1:
		return "<1 s"
	}
	return sprintf("%d s", int64(l.Seconds))
}

// ReplicaState is how current a replica is.
type ReplicaState struct {
	Lag     *Lag   `json:"lag,omitzero"` // nil if it is unknown
	Summary string `json:"summary"`      // for a table cell
}

// Takeover is what the cluster would lose if it had to continue from its replicas now.
type Takeover struct {
	// Replica is the most advanced one that is running, and Loss is what it has not stored. Both may be unknown.
	Replica string `json:"replica,omitzero"`
	Loss    *Lag   `json:"loss,omitzero"`
	Summary string `json:"summary"`
}

// isListedAsReplica asks all reports, because a partial one shows a replica as a plain learner.
func isListedAsReplica(id ID, all ...Observation) bool {
	return slices.ContainsFunc(all, func(o Observation) bool {
		return slices.ContainsFunc(o.Report.Members, func(m Member) bool { return m.ID == id && m.Replica })
	})
}

func (c *cluster) replicas() []*member { return c.filter(func(m *member) bool { return m.Replica }) }

func (c *cluster) runningReplicas() []*member {
	return c.filter(func(m *member) bool { return m.Replica && m.runs() })
}

// outageSeverity returns the severity of a fault that stops only this member.
func (m *member) outageSeverity() Severity {
	if m.Replica {
		return Warning
	}
	return Critical
}

// hasDoubtfulData reports whether a member may have lost entries that it has acknowledged.
func (c *cluster) hasDoubtfulData(m *member) bool {
	r := cmp.Or(m.seen.Report, &Report{})
	return r.Repair != "" || r.Resuming || c.isCorrupt(m) || problems[c.condition(m)] != ""
}

// unstored returns what a replica has not acknowledged to the leader, or nil if that is unknown.
func (c *cluster) unstored(m *member) *Lag {
	if c.leader == nil || c.hasDoubtfulData(m) {
		return nil
	}
	return c.leader.seen.Report.peer(m.ID).Unstored
}

// replicationLag adds what a replica has stored but not applied, since its clients do not see that either.
func (c *cluster) replicationLag(m *member) *Lag {
	unstored, r := c.unstored(m), m.seen.Report
	if unstored == nil || r == nil {
		return unstored
	}
	unapplied := cmp.Or(r.Unapplied, &Lag{AtLeast: true})
	return &Lag{
		Entries: max(unstored.Entries, unapplied.Entries), Seconds: max(unstored.Seconds, unapplied.Seconds),
		AtLeast: unstored.AtLeast || unapplied.AtLeast || r.Behind != "",
	}
}

// isolation returns for how long a running replica has heard from no voter, by its own clock. It is zero if the replica
// reaches one, or cannot tell.
func (c *cluster) isolation(m *member) time.Duration {
	r := m.seen.Report
	var last time.Time
	for _, voter := range c.voters() {
		p := r.peer(voter.ID)
		if !p.Down {
			return 0
		}
		if p.LastContact.After(last) {
			last = p.LastContact
		}
	}
	return max(r.Time.Sub(cmp.Or(last, r.Started)), 0)
}

func (c *cluster) replicaState(m *member) *ReplicaState {
	if !m.Replica {
		return nil
	}
	lag := c.replicationLag(m)
	s := &ReplicaState{Lag: lag, Summary: lag.age()}
	switch { // in an idle cluster, the lag alone would make these look healthy
	case !m.runs():
		s.Summary += " (unreachable)"
	case c.isolation(m) > 0:
		s.Summary += sprintf(" (no voter for %s)", duration(c.isolation(m)))
	case !c.follows(m):
		s.Summary += " (no leader)"
	}
	return s
}

// addLag adds the lag to the evidence about a replica.
func (c *cluster) addLag(f *Finding, m *member) {
	f.Evidence = append(f.Evidence, "its replication lag is "+c.replicationLag(m).age())
}

func (c *cluster) takeover() *Takeover {
	const unknown = "What a takeover would lose is unknown: "
	running := c.runningReplicas()
	measured := slices.DeleteFunc(slices.Clone(running), func(m *member) bool { return c.unstored(m) == nil })
	switch {
	case len(c.replicas()) == 0:
		return nil
	case len(running) == 0:
		return &Takeover{Summary: unknown + "no replica responds."}
	case c.leader == nil:
		return &Takeover{Summary: unknown + "no leader responds."}
	case len(slices.DeleteFunc(running, c.hasDoubtfulData)) == 0:
		return &Takeover{Summary: unknown + "no running replica has intact data."}
	case len(measured) == 0:
		return &Takeover{Summary: unknown + "the leader has not measured the lag, as right after an election."}
	}
	best := slices.MinFunc(measured, func(a, b *member) int { return c.unstored(a).Compare(*c.unstored(b)) })
	loss := c.unstored(best)
	return &Takeover{Replica: best.title, Loss: loss, Summary: describeLoss(best.title, loss) + c.lossCaveat(best)}
}

// lossCaveat names the replicas that are worse off. Sites are unknown, so the best one may be lost with the voters.
func (c *cluster) lossCaveat(best *member) string {
	worse := slices.DeleteFunc(c.replicas(), func(m *member) bool {
		lag := c.unstored(m)
		return m == best || m.runs() && lag != nil && !lag.AtLeast && lag.Seconds < c.unstored(best).Seconds+1
	})
	if len(worse) == 0 {
		return ""
	}
	return sprintf(" With only %s, it may lose more.", list(titles(worse)))
}

func describeLoss(replica string, loss *Lag) string {
	entries := plural(loss.Entries, "entry", "entries")
	switch {
	case loss.AtLeast:
		return sprintf("A takeover now would lose at least %s, and at least %d s of writes: no running replica has "+
			"caught up since the last election.", entries, int64(loss.Seconds))
	case loss.Entries == 0:
		return sprintf("A takeover now would lose nothing: %s has all committed entries.", replica)
	}
	return sprintf("A takeover now would lose %s, or %s of writes: %s is the most advanced replica.", entries,
		loss.age(), replica)
}

// adviseTakeover is for a survey in which only replicas respond.
func (c *cluster) adviseTakeover() remedy.Remedy {
	return remedy.Join(
		remedy.Text("\nReplicas never take over by themselves. The voters may merely be cut off, and still accept "+
			"writes: a takeover would then create a second cluster. It also loses the writes that no replica has. "+
			"Only if the voters are lost, or are stopped and will stay stopped, follow "+
			manual.URL("docs/operate/disaster-recovery.md#take-over-with-a-standby-site")+" and these steps:\n"),
		remedy.Numbered(
			remedy.Do(remedy.StartRecovery, `Stop all replicas, and run "{command}" for each. Copy the reports to `+
				`one host, under different names. Every replica with a report becomes a voter.`),
			remedy.Do(remedy.PlanRecovery, `Run "{command} REPORT... --dead %s --keep-site". It says what may be `+
				`lost, and how to continue. Do not delete any data directory.`, commaList(c.voters()))))
}

// adviseRejectedReplicas comes before the advice to take over, which would create a second cluster beside restored
// voters.
func (c *cluster) adviseRejectedReplicas() remedy.Remedy {
	for _, m := range c.runningReplicas() {
		for _, voter := range c.voters() {
			if p := m.seen.Report.peer(voter.ID); p.Down && p.Rejected {
				return remedy.Join(remedy.Text("\nA server runs at the address of %s, and rejects %s. ", voter.title,
					m.title), condition.RestoredWithoutReplica())
			}
		}
	}
	return nil
}

// hasClusterOfReplicas reports whether only replicas respond for one of several clusters, while another has a quorum.
func (c *cluster) hasClusterOfReplicas() bool {
	return len(c.quorums()) > 0 && slices.ContainsFunc(c.histories, func(history []Observation) bool {
		other := newCluster(Survey{Observations: history}, "")
		return len(other.runningVoters()) == 0 && len(other.runningReplicas()) > 0
	})
}

// addReplicas adds them to the evidence of a lost quorum, where they would otherwise seem to be overlooked.
func (c *cluster) addReplicas(f *Finding) {
	for _, m := range c.replicas() {
		text := m.title + " is a replica, and does not vote"
		if !m.runs() {
			text += "; it is unreachable too"
		} else if d := c.isolation(m); d > 0 {
			text += "; it has heard from no voter for at least " + duration(d)
		}
		f.Evidence = append(f.Evidence, text)
	}
}

// keepReplica follows advice to join. A server that joins without the flag may become a voter.
func keepReplica(isReplica bool) string {
	if !isReplica {
		return ""
	}
	return " Set --replica, so that it stays a replica."
}
