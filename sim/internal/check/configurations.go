package check

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
)

// The checker reads from the logs which configuration is in force. It does not ask the members.

// configurations is what the checker knows of them. Changes are known by the ids that their operators gave them.
type configurations struct {
	first   raft.Configuration
	at      map[place]raft.Configuration
	indexes []raft.Index          // where some log has a configuration; ascending
	led     map[raft.NodeID]place // the last configuration that a member has put in force in a term that it led
	own     map[raft.NodeID]place // the last one that came into force at a member, with the term that the member was in

	begun   map[uint64]bool          // changes of which a configuration is committed
	done    map[uint64][]raft.Member // changes that have ended, and what the members are since
	Refused map[uint64]bool          // changes of which an operator was told that they have not started
	Bases   map[uint64]uint64        // the change before, as the operator knew it when it decided on this one

	lastChange    uint64 // the last that is committed
	lastCommitted raft.Configuration
	lastBy        raft.NodeID // the leader that committed it
}

func newConfigurations(first raft.Configuration) configurations {
	return configurations{
		first: first, lastCommitted: first, at: make(map[place]raft.Configuration),
		led: make(map[raft.NodeID]place), own: make(map[raft.NodeID]place),
		begun: make(map[uint64]bool), done: make(map[uint64][]raft.Member),
		Refused: make(map[uint64]bool), Bases: make(map[uint64]uint64),
	}
}

// seeConfiguration records an entry that may be a configuration.
func (c *Checker) seeConfiguration(m *cluster.Member, e *raft.Entry) {
	if e.Type != raft.EntryConfiguration {
		return
	}
	cfg, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		c.W.Fail("Assertion", "n%d has entry %d, which is no configuration: %v", m.ID, e.Index, err)
		return
	}
	c.noteConfiguration(m, place{e.Index, e.Term}, cfg)
}

func (c *Checker) noteConfiguration(m *cluster.Member, at place, cfg raft.Configuration) {
	if was, ok := c.Configurations.at[at]; ok && was.String() != cfg.String() {
		c.W.Fail("Log Matching", "n%d has the configuration %v at %d (t%d), others have %v",
			m.ID, cfg, at.index, at.term, was)
	}
	c.Configurations.at[at] = cfg
	if i, ok := slices.BinarySearch(c.Configurations.indexes, at.index); !ok {
		c.Configurations.indexes = slices.Insert(c.Configurations.indexes, i, at.index)
	}
}

// notSent records the configuration that a leader has in force. It counts already, even if the leader has neither
// sent nor saved it yet. Noted here, it is compared with what the leader sends later.
func (c *Checker) notSent(m *cluster.Member, term raft.Term) {
	if m.Group == nil {
		return // the member is one that a test has made by hand
	}
	cfg, log := m.Group.Configuration(), c.Logs[term]
	if _, ok := log[cfg.Index]; !ok {
		log[cfg.Index] = term
	}
	at := place{cfg.Index, log[cfg.Index]}
	// The log may have the index and term already: a probe names them as those of the entry before it.
	if _, ok := c.Configurations.at[at]; !ok && cfg.Index > 0 {
		c.noteConfiguration(m, at, cfg.Configuration)
	}
}

// notSeen records a configuration that nobody could see. Within one step, a leader can take a joint configuration
// back, go by what is left, and lose that to the next leader. What was left is the old half of the joint
// configuration.
func (c *Checker) notSeen(m *cluster.Member, term raft.Term) {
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

// configurationIn returns the configuration that is in force at the end of a log that goes up to last, and its
// index.
func (c *Checker) configurationIn(log func(raft.Index) raft.Term, last raft.Index) (raft.Index, raft.Configuration) {
	for k := len(c.Configurations.indexes) - 1; k >= 0; k-- {
		i := c.Configurations.indexes[k]
		if i > last {
			continue
		}
		if cfg, ok := c.Configurations.at[place{i, log(i)}]; ok {
			return i, cfg
		}
	}
	return 0, c.Configurations.first
}

// CommittedConfiguration returns the last configuration that is committed up to i, and its index.
func (c *Checker) CommittedConfiguration(i raft.Index) (raft.Index, raft.Configuration) {
	return c.configurationIn(func(i raft.Index) raft.Term { return c.CommittedEntry(i).Term }, min(i, c.CommittedTo()))
}

// IsMemberAt reports whether a server is a member by the last configuration that is committed up to i.
func (c *Checker) IsMemberAt(i raft.Index, id raft.NodeID) bool {
	_, cfg := c.CommittedConfiguration(i)
	return c.IsMember(cfg, id)
}

// LastWithout returns the last committed configuration of which a server is no member, or the first configuration.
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

// ConfigurationOnDisk returns the configuration that would be in force on a member after a crash now, and its index.
func (c *Checker) ConfigurationOnDisk(m *cluster.Member) (raft.Index, raft.Configuration) {
	last := max(m.Disk.Durable.Last(), c.SnapshotOf(m).Index)
	return c.configurationIn(func(i raft.Index) raft.Term { return c.held(m, i).Term }, last)
}

// ConfigurationsSettled reports whether no member has a configuration after the one at an index, committed or not.
func (c *Checker) ConfigurationsSettled(at raft.Index) bool {
	for _, m := range c.W.Members {
		if i, _ := c.ConfigurationOnDisk(m); i > at {
			return false
		}
		if !m.Up || m.Group == nil { // a member that starts has no other than on its disk
			continue
		}
		// A configuration that came with a snapshot has the snapshot's index, which is committed.
		if s := m.Group.Status(); s.Configuration.Index > max(at, s.CommitIndex) {
			return false
		}
	}
	return true
}

// MayBeInForce returns the configurations by which a leader may go on from here. They are the last one that is
// committed, those that come after it in a log that has the last committed entry, and what each of these is to
// become. The configurations in other logs are outdated: no leader can be elected with such a log.
func (c *Checker) MayBeInForce() (of []raft.Configuration) {
	to := c.CommittedTo()
	at, cfg := c.CommittedConfiguration(to)
	of = appendWithTarget(of, cfg)
	for _, m := range c.W.Members {
		if c.held(m, to).Term != c.CommittedEntry(to).Term {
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

// appendWithTarget appends a configuration. If it is pending, it also appends the one that it is to become.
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

// committedChange records that a configuration is committed, and each is in its turn. Its change must have been
// decided on the members that the change before it has made. Otherwise it could undo a change that its operator
// did not know of.
func (c *Checker) committedChange(cfg raft.Configuration) {
	if was := c.Configurations.lastChange; cfg.Change != was {
		if base := c.Configurations.Bases[cfg.Change]; base != was {
			c.W.Fail("Members", "change %x to %v was decided on what change %x had made, and follows change %x",
				cfg.Change, cfg, base, was)
		}
		c.Configurations.lastChange = cfg.Change
	}
	c.Configurations.begun[cfg.Change] = true
	c.checkRejected(cfg.Change)
	if cfg.AtRest() && cfg.Change != 0 {
		c.Configurations.done[cfg.Change] = cfg.Members
	}
}

// RefusedChange records that an operator was told that its change has not started.
func (c *Checker) RefusedChange(id uint64) {
	c.Configurations.Refused[id] = true
	c.checkRejected(id)
}

func (c *Checker) checkRejected(change uint64) {
	if c.Configurations.Refused[change] && c.Configurations.begun[change] {
		c.W.Fail("Members", "change %x was said not to have begun, and it is committed", change)
	}
}

// Changed records that an operator was told that its change is done. Then a configuration with the members that
// it wanted was committed.
func (c *Checker) Changed(m *cluster.Member, id uint64, want []raft.Member) {
	got, ok := c.Configurations.done[id]
	if !ok {
		c.W.Fail("Members", "n%d says that the change to %s is done, and it is not committed",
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
		c.W.Fail("Members", "n%d says that the change to %s is done, and the members are %s",
			m.ID, DescribeMembers(want), DescribeMembers(got))
	}
}

// checkSteps checks each configuration that a leader appends. Before the leader has committed something of its own
// term, it may not know of a change that an earlier leader has started, so it must not go on with the members. To
// record data directories is no such step.
func (c *Checker) checkSteps(m *cluster.Member, msg *raft.AppendEntries) {
	log := c.Logs[msg.Term]
	for i := range msg.Entries {
		e := &msg.Entries[i]
		cfg, ok := c.Configurations.at[place{e.Index, e.Term}]
		if !ok || e.Term != msg.Term {
			continue
		}
		at, before := c.configurationIn(func(i raft.Index) raft.Term { return log[i] }, e.Index-1)
		if why := unlawful(before, at <= msg.LeaderCommit, cfg, m.ID); why != "" {
			c.W.Fail("Members", "n%d leads term %d and goes on from %v to %v at %d: %s",
				m.ID, msg.Term, before, cfg, e.Index, why)
		}
		if c.CommittedEntry(msg.LeaderCommit).Term == msg.Term {
			continue
		}
		if before.Change != cfg.Change || before.String() != cfg.String() {
			c.W.Fail("Members", "n%d leads term %d, has committed nothing of it, and goes on from %v to %v at %d",
				m.ID, msg.Term, before, cfg, e.Index)
		}
	}
}

// unlawful returns why configuration cfg must not follow before in a leader's log, or nothing if it may. known
// says whether the leader knew that before was committed. A wrong step is a failure even if no harm came of it.
func unlawful(before raft.Configuration, known bool, cfg raft.Configuration, leader raft.NodeID) string {
	if len(before.Members) == 0 {
		return ""
	}
	old := cfg.Voters()
	if cfg.Joint() {
		old = oldVoters(cfg)
	}
	switch {
	case before.Joint() && cfg.Joint():
		return "a joint configuration ends before there is another one"
	case before.Joint() && slices.Equal(cfg.Voters(), oldVoters(before)):
	case before.Joint() && (!known || !slices.Equal(cfg.Voters(), before.Voters())):
		return "a joint configuration is left for its new half, and when it is committed"
	case known && replacesOne(before, cfg):
	case !before.Joint() && !slices.Equal(old, before.Voters()):
		return "other voters come by a joint configuration alone"
	}
	for _, m := range cfg.Members {
		if was, _ := before.Member(m.ID); was.Name != "" && m.Name != was.Name || was.Data != "" && m.Data == "" {
			return "a member keeps its name and data"
		}
		if m.Suffrage == raft.Voter && !before.IsVoter(m.ID) && m.Incarnation == 0 && m.ID != leader {
			return "nobody becomes a voter whose data folder is not known"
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

// inForce is by which configuration a process goes, and which is the last that it knows to be committed.
type inForce struct {
	incarnation   int
	is, committed raft.Index
}

// checkInForce checks that a member goes by the last configuration in its log, and so at least by the last one
// that it knows to be committed.
func (c *Checker) checkInForce(m *cluster.Member, s raft.Status) {
	is := s.Configuration
	if is.Index > s.CommitIndex || len(is.Members) == 0 || s.CommitIndex > c.CommittedTo() {
		return
	}
	at, want := c.CommittedConfiguration(s.CommitIndex)
	now := inForce{m.Incarnation, is.Index, at}
	if c.inForce[m.ID] == now {
		return // that was looked at
	}
	if c.inForce[m.ID] = now; want.String() != is.String() {
		c.W.Fail("Members",
			"n%d knows that entries up to %d are committed, and goes by %v of entry %d; the last of them "+
				"is %v of entry %d",
			m.ID, s.CommitIndex, is.Configuration, is.Index, want, at)
	}
}
