package check

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/raft"
)

// The checker derives the configuration in effect from the logs, not from what the members report.

// configurations tracks configurations and membership changes. A change is identified by the ID that its operator gave
// it.
type configurations struct {
	first   raft.Configuration
	at      map[entryID]raft.Configuration
	indexes []raft.Index            // indexes at which some log has a configuration; ascending
	led     map[raft.NodeID]entryID // the last configuration that each member adopted in a term that it led
	own     map[raft.NodeID]entryID // the last one that each member adopted, with its current term at the time

	started  map[uint64]bool          // changes with at least one committed configuration
	done     map[uint64][]raft.Member // completed changes, and the resulting members
	Rejected map[uint64]bool          // changes that were reported to an operator as rejected
	Bases    map[uint64]uint64        // the preceding change, as the operator knew it when requesting this one

	lastChange    uint64 // the last committed change
	lastCommitted raft.Configuration
	lastBy        raft.NodeID // the leader that committed it
}

func newConfigurations(first raft.Configuration) configurations {
	return configurations{
		first: first, lastCommitted: first, at: make(map[entryID]raft.Configuration),
		led: make(map[raft.NodeID]entryID), own: make(map[raft.NodeID]entryID),
		started: make(map[uint64]bool), done: make(map[uint64][]raft.Member),
		Rejected: make(map[uint64]bool), Bases: make(map[uint64]uint64),
	}
}

// observeConfiguration records an entry if it is a configuration.
func (c *Checker) observeConfiguration(m *cluster.Member, e *raft.Entry) {
	if e.Type != raft.EntryConfiguration {
		return
	}
	cfg, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		c.W.Fail("Assertion", "n%d's entry %d is not a valid configuration: %v", m.ID, e.Index, err)
		return
	}
	c.noteConfiguration(m, entryID{e.Index, e.Term}, cfg)
}

func (c *Checker) noteConfiguration(m *cluster.Member, at entryID, cfg raft.Configuration) {
	if was, ok := c.Configurations.at[at]; ok && was.String() != cfg.String() {
		c.W.Fail("Log Matching", "n%d has the configuration %v at %d (t%d), others have %v",
			m.ID, cfg, at.index, at.term, was)
	}
	c.Configurations.at[at] = cfg
	if i, ok := slices.BinarySearch(c.Configurations.indexes, at.index); !ok {
		c.Configurations.indexes = slices.Insert(c.Configurations.indexes, i, at.index)
	}
}

// recordUnsentConfiguration records a leader's current configuration, which takes effect even before the leader has
// sent or saved it. It is compared with what the leader sends later.
func (c *Checker) recordUnsentConfiguration(m *cluster.Member, term raft.Term) {
	if m.Group == nil {
		return // a stub member that a test has constructed
	}
	cfg, log := m.Group.Configuration(), c.Logs[term]
	if _, ok := log[cfg.Index]; !ok {
		log[cfg.Index] = term
	}
	at := entryID{cfg.Index, log[cfg.Index]}
	// The log may already have the index and term: a probe carries them as PrevLogIndex and PrevLogTerm.
	if _, ok := c.Configurations.at[at]; !ok && cfg.Index > 0 {
		c.noteConfiguration(m, at, cfg.Configuration)
	}
}

// inferConfiguration records a configuration that was never observable. Within one step, a leader can roll back a joint
// configuration, act on the result, and have it overwritten by the next leader. That result consists of the joint
// configuration's old voters.
func (c *Checker) inferConfiguration(m *cluster.Member, term raft.Term) {
	was := c.Configurations.led[m.ID]
	log := c.Logs[term]
	if _, known := log[was.index]; known || was.term != term || was.index == 0 {
		return
	}
	_, before := c.configurationIn(func(i raft.Index) raft.Term { return log[i] }, was.index-1)
	if !before.Joint() {
		return
	}
	log[was.index] = term
	c.noteConfiguration(m, was, raft.NewConfiguration(oldVoters(before)...))
}

// configurationIn returns the latest configuration in a log that ends at last, and its index.
func (c *Checker) configurationIn(log func(raft.Index) raft.Term, last raft.Index) (raft.Index, raft.Configuration) {
	for k := len(c.Configurations.indexes) - 1; k >= 0; k-- {
		i := c.Configurations.indexes[k]
		if i > last {
			continue
		}
		if cfg, ok := c.Configurations.at[entryID{i, log(i)}]; ok {
			return i, cfg
		}
	}
	return 0, c.Configurations.first
}

// CommittedConfiguration returns the last committed configuration at or before i, and its index.
func (c *Checker) CommittedConfiguration(i raft.Index) (raft.Index, raft.Configuration) {
	return c.configurationIn(func(i raft.Index) raft.Term { return c.CommittedEntry(i).Term }, min(i, c.CommittedTo()))
}

// IsMemberAt reports whether a server is in the last committed configuration at or before i.
func (c *Checker) IsMemberAt(i raft.Index, id raft.NodeID) bool {
	_, cfg := c.CommittedConfiguration(i)
	return c.IsMember(cfg, id)
}

// LastWithout returns the last committed configuration that excludes a server, or else the initial configuration.
func (c *Checker) LastWithout(id raft.NodeID) (raft.Index, raft.Configuration) {
	for i := c.CommittedTo(); i > 0; {
		at, cfg := c.CommittedConfiguration(i)
		if !c.IsMember(cfg, id) {
			return at, cfg
		}
		i = max(at, 1) - 1
	}
	return 0, c.Configurations.first
}

// ConfigurationOnDisk returns the configuration that a member would recover after a crash now, and its index.
func (c *Checker) ConfigurationOnDisk(m *cluster.Member) (raft.Index, raft.Configuration) {
	last := max(m.Disk.Durable.Last(), c.SnapshotOf(m).Index)
	return c.configurationIn(func(i raft.Index) raft.Term { return c.stored(m, i).Term }, last)
}

// CommittedOnDisk returns the last committed configuration on a member's disk. A later one may still be truncated.
func (c *Checker) CommittedOnDisk(m *cluster.Member) raft.Configuration {
	_, cfg := c.configurationIn(func(i raft.Index) raft.Term {
		if term := c.CommittedEntry(i).Term; c.stored(m, i).Term == term {
			return term
		}
		return 0
	}, c.CommittedTo())
	return cfg
}

// ConfigurationsSettled reports whether no member has a configuration after the one at an index, committed or not.
func (c *Checker) ConfigurationsSettled(at raft.Index) bool {
	for _, m := range c.W.Members {
		if i, _ := c.ConfigurationOnDisk(m); i > at {
			return false
		}
		if !m.Up || m.Group == nil { // a starting member has only the configuration on its disk
			continue
		}
		// A configuration that came with a snapshot has the snapshot's index, which is committed.
		if s := m.Group.Status(); s.Configuration.Index > max(at, s.CommitIndex) {
			return false
		}
	}
	return true
}

// MayBeInForce returns the configurations that a current or future leader may use: the last committed one, later ones
// in any log that has the last committed entry, and the target of each. Configurations in other logs are stale, because
// no leader can be elected with such a log.
func (c *Checker) MayBeInForce() (of []raft.Configuration) {
	to := c.CommittedTo()
	at, cfg := c.CommittedConfiguration(to)
	of = appendWithTarget(of, cfg)
	for _, m := range c.W.Members {
		if c.stored(m, to).Term != c.CommittedEntry(to).Term {
			continue
		}
		if i, cfg := c.ConfigurationOnDisk(m); i > at {
			of = appendWithTarget(of, cfg)
		}
		if m.Up {
			if cfg := m.Group.Status().Configuration; cfg.Index > at {
				of = appendWithTarget(of, cfg.Configuration)
			}
		}
	}
	return of
}

// appendWithTarget appends a configuration and, if its change is pending, the target configuration.
func appendWithTarget(of []raft.Configuration, cfg raft.Configuration) []raft.Configuration {
	of = append(of, cfg)
	if cfg.AtRest() {
		return of
	}
	wanted := slices.Clone(cfg.Members)
	for i := range wanted {
		wanted[i].Suffrage = wanted[i].Target
	}
	voters := VotersOf(wanted)
	if len(voters) == 0 {
		return of
	}
	return append(of, raft.NewConfiguration(voters...))
}

// committedChange records a committed configuration; calls come in log order. Its change must be based on the result of
// the preceding change. Otherwise it could undo a change that its operator did not know about.
func (c *Checker) committedChange(cfg raft.Configuration) {
	if was := c.Configurations.lastChange; cfg.Change != was {
		if base := c.Configurations.Bases[cfg.Change]; base != was {
			c.W.Fail("Members", "change %x to %v is based on change %x, but follows change %x",
				cfg.Change, cfg, base, was)
		}
		c.Configurations.lastChange = cfg.Change
	}
	c.Configurations.started[cfg.Change] = true
	c.checkRejected(cfg.Change)
	if cfg.AtRest() && cfg.Change != 0 {
		c.Configurations.done[cfg.Change] = cfg.Members
	}
}

// RejectedChange records that a membership change was reported to its operator as rejected.
func (c *Checker) RejectedChange(id uint64) {
	c.Configurations.Rejected[id] = true
	c.checkRejected(id)
}

func (c *Checker) checkRejected(change uint64) {
	if c.Configurations.Rejected[change] && c.Configurations.started[change] {
		c.W.Fail("Members", "change %x was reported as rejected, but is committed", change)
	}
}

// Changed checks a membership change that was reported as complete: a configuration with the requested members must be
// committed.
func (c *Checker) Changed(m *cluster.Member, id uint64, want []raft.Member) {
	got, ok := c.Configurations.done[id]
	if !ok {
		c.W.Fail("Members", "n%d reports the change to %s as complete, but it is not committed",
			m.ID, DescribeMembers(want))
		return
	}
	same := len(got) == len(want)
	for _, w := range want {
		i := slices.IndexFunc(got, func(m raft.Member) bool { return m.ID == w.ID })
		same = same && i >= 0 && got[i].Suffrage == w.Suffrage && got[i].Priority == w.Priority &&
			(w.Data == "" || got[i].Data == w.Data)
	}
	if !same {
		c.W.Fail("Members", "n%d reports the change to %s as complete, but the members are %s",
			m.ID, DescribeMembers(want), DescribeMembers(got))
	}
}

// checkTransitions checks each configuration that a leader appends. Until it has committed an entry of its own term, a
// leader may not know of a change that an earlier leader started, so it must not change the membership. Recording data
// directory incarnations does not count as a change.
func (c *Checker) checkTransitions(m *cluster.Member, msg *raft.AppendEntries) {
	log := c.Logs[msg.Term]
	for i := range msg.Entries {
		e := &msg.Entries[i]
		cfg, ok := c.Configurations.at[entryID{e.Index, e.Term}]
		if !ok || e.Term != msg.Term {
			continue
		}
		at, before := c.configurationIn(func(i raft.Index) raft.Term { return log[i] }, e.Index-1)
		if reason := transitionError(before, at <= msg.LeaderCommit, cfg, m.ID); reason != "" {
			c.W.Fail("Members", "n%d leads term %d and changes the membership from %v to %v at %d: %s",
				m.ID, msg.Term, before, cfg, e.Index, reason)
		}
		if c.CommittedEntry(msg.LeaderCommit).Term == msg.Term {
			continue
		}
		if before.Change != cfg.Change || before.String() != cfg.String() {
			c.W.Fail("Members",
				"n%d has committed no entry of its term %d, but changes the membership from %v to %v at %d",
				m.ID, msg.Term, before, cfg, e.Index)
		}
	}
}

// transitionError returns why configuration cfg must not follow before in a leader's log, or "" if it may. known says
// whether the leader knew that before was committed. An invalid transition fails the run even if it did no harm.
func transitionError(before raft.Configuration, known bool, cfg raft.Configuration, leader raft.NodeID) string {
	if len(before.Members) == 0 {
		return ""
	}
	old := cfg.Voters()
	if cfg.Joint() {
		old = oldVoters(cfg)
	}
	switch {
	case before.Joint() && cfg.Joint():
		return "a joint configuration must not follow another one"
	case before.Joint() && slices.Equal(cfg.Voters(), oldVoters(before)):
	case before.Joint() && (!known || !slices.Equal(cfg.Voters(), before.Voters())):
		return "leaving a joint configuration requires that it is committed, and must result in its new voters"
	case known && replacesOne(before, cfg):
	case !before.Joint() && !slices.Equal(old, before.Voters()):
		return "changing the voters requires joint consensus"
	}
	for _, m := range cfg.Members {
		if was, _ := before.Member(m.ID); was.Name != "" && m.Name != was.Name || was.Data != "" && m.Data == "" {
			return "a member must keep its name and data"
		}
		if m.Suffrage == raft.Voter && !before.IsVoter(m.ID) && m.Incarnation == 0 && m.ID != leader {
			return "a member must not become a voter before its data directory is known"
		}
	}
	return ""
}

// lastConfigurationOf returns the configuration that is in effect at the end of a log.
func (c *Checker) lastConfigurationOf(log *cluster.Image) raft.Configuration {
	_, cfg := c.configurationIn(func(i raft.Index) raft.Term { return log.At(i).Term }, log.Last())
	return cfg
}

// replacesOne reports whether cfg differs from before only in one member, which is a learner with a new data directory.
func replacesOne(before, cfg raft.Configuration) bool {
	for i, m := range before.Members {
		if is, _ := cfg.Member(m.ID); is.Incarnation != m.Incarnation {
			want := slices.Clone(before.Members)
			want[i].Suffrage, want[i].Incarnation = raft.Learner, is.Incarnation
			return !before.Joint() && slices.Equal(want, cfg.Members)
		}
	}
	return false
}

// oldVoters returns the voters of the old half of a joint configuration.
func oldVoters(cfg raft.Configuration) (ids []raft.NodeID) {
	for _, m := range cfg.Members {
		if m.Old == raft.Voter {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// checkedConfiguration has the indexes of a process's current configuration and of the last that it knows is committed.
type checkedConfiguration struct {
	incarnation        int
	current, committed raft.Index
}

// checkConfiguration checks that a member uses the last configuration in its log, and so none older than the last one
// that it knows is committed.
func (c *Checker) checkConfiguration(m *cluster.Member, s raft.Status) {
	current := s.Configuration
	if current.Index > s.CommitIndex || len(current.Members) == 0 || s.CommitIndex > c.CommittedTo() {
		return
	}
	at, want := c.CommittedConfiguration(s.CommitIndex)
	now := checkedConfiguration{m.Incarnation, current.Index, at}
	if c.checked[m.ID] == now {
		return // already checked
	}
	if c.checked[m.ID] = now; want.String() != current.String() {
		c.W.Fail("Members",
			"n%d has commit index %d and uses the membership %v of entry %d; the last committed one "+
				"is %v of entry %d",
			m.ID, s.CommitIndex, current.Configuration, current.Index, want, at)
	}
}
