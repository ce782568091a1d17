package discovery

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// Round is the input of Sweep and Step.
type Round struct {
	Now     time.Duration // by a monotonic clock
	Timeout time.Duration // the election timeout
	Hosts   []raft.NodeID // the other hosts
	// IsConnected reports whether a query to a host is likely to get a response.
	IsConnected func(raft.NodeID) bool
	// NextGroup returns the result of Next on another host.
	NextGroup func(host raft.NodeID, after raft.GroupID) (Listing, error)
	// Record makes a group durable on a replaced host: see host.Host.Expect.
	Record func(raft.GroupID) error
}

// Periods, in election timeouts.
const (
	// graceTimeouts is how long an application has to start a group by itself, before it is reported. A warning follows
	// after the same time again.
	graceTimeouts = 2
	// recheckTimeouts is the time between two queries about one group.
	recheckTimeouts = 10
)

const (
	// checksMax bounds the groups that one Step asks about. Each query is a connection. The others wait for a later
	// Step.
	checksMax = 256
	// remindInterval is the time between two warnings.
	remindInterval = time.Minute
	// loggedGroupsMax bounds the IDs in a warning, which also has their number.
	loggedGroupsMax = 10
)

// Step checks the candidates that are due, and warns of groups that are not started. It returns the groups to announce:
// new ones, and with each reminder all. Call it a few times per election timeout, once the host is not being replaced.
// An error is that of Round.Record.
func (t *Tracker) Step(r Round) (announce []raft.GroupID, err error) {
	t.load()
	if err := t.continueSweeps(r); err != nil {
		return nil, err
	}
	failed := map[raft.NodeID]bool{}
	for _, group := range t.due(r) {
		if err := t.check(r, group, failed); err != nil {
			return nil, err
		}
	}
	announce, t.found = t.found, nil
	return append(announce, t.warn(r)...), nil
}

// load makes the stored groups candidates, at the first call.
func (t *Tracker) load() {
	if t.loaded {
		return
	}
	t.loaded = true
	stored := t.local.Stored()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, group := range stored {
		t.candidate(group)
	}
}

// due returns the candidates to ask about.
func (t *Tracker) due(r Round) []raft.GroupID {
	groups := t.unclaimed(func(c *candidate) bool {
		stillSends := c.reported && c.heard && c.due <= r.Now
		if c.due == 0 || stillSends {
			c.due, c.heard = r.Now+graceTimeouts*r.Timeout, false
		}
		return c.due <= r.Now
	})
	// Continue after the last group, or with enough groups the highest ones would never be checked.
	i := slices.IndexFunc(groups, func(g raft.GroupID) bool { return datadir.PublicID(g) > t.checked })
	if groups = groups[max(i, 0):]; len(groups) > checksMax {
		groups = groups[:checksMax]
		t.checked = datadir.PublicID(groups[checksMax-1])
	} else {
		t.checked = 0
	}
	return groups
}

// check asks the hosts about a candidate, until one confirms it. It skips the hosts in failed, and adds to them.
func (t *Tracker) check(r Round, group raft.GroupID, failed map[raft.NodeID]bool) error {
	var from raft.NodeID
	t.update(group, func(c *candidate) { from, c.due, c.heard = c.from, r.Now+recheckTimeouts*r.Timeout, false })
	hosts := slices.Clone(r.Hosts)
	if i := slices.Index(hosts, from); i > 0 {
		hosts[0], hosts[i] = hosts[i], hosts[0]
	}
	for _, host := range hosts {
		if failed[host] = failed[host] || !r.IsConnected(host); failed[host] {
			continue
		}
		l, err := r.NextGroup(host, group-1)
		if failed[host] = err != nil; err == nil && l.Group == group {
			return t.report(r, host, l)
		}
	}
	if !failed[from] { // otherwise the only host that runs the group may be down
		t.update(group, func(*candidate) { delete(t.pending, datadir.PublicID(group)) })
	}
	return nil
}

// update calls change with mu held, if the group is still a candidate.
func (t *Tracker) update(group raft.GroupID, change func(*candidate)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.pending[datadir.PublicID(group)]; c != nil && c.group == group {
		change(c)
	}
}

// report handles another host's confirmation that a group lists this one.
func (t *Tracker) report(r Round, from raft.NodeID, l Listing) error {
	removedAt := t.local.RemovedAt(l.Group)
	t.mu.Lock()
	declined := t.declined[l.Group]
	t.mu.Unlock()
	//mutant:false 2 removed-group-announced
	if declined || removedAt > 0 && l.LearnerAt <= removedAt {
		return nil
	}
	// The lost directory may have been an initial member, so this one must not bootstrap the group again.
	//mutant:false discovered-group-not-recorded
	if t.hasReplaced() {
		if err := r.Record(l.Group); err != nil {
			return err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.candidate(l.Group)
	if c == nil {
		return nil
	}
	c.from, c.due, c.addedAgain = from, r.Now+recheckTimeouts*r.Timeout, removedAt > 0
	if !c.reported {
		c.reported, c.reportedAt = true, r.Now
		t.found = append(t.found, l.Group)
	}
	return nil
}

// warn logs one line for all groups that the application has not started in time. It returns those that were reported a
// remindInterval ago, because an attempt to start them may have failed.
func (t *Tracker) warn(r Round) (remind []raft.GroupID) {
	olderThan := func(age time.Duration) []raft.GroupID {
		return t.unclaimed(func(c *candidate) bool { return c.reported && r.Now-c.reportedAt >= age })
	}
	if r.Now < t.warnAt {
		if t.warnAt-r.Now < remindInterval-recheckTimeouts*r.Timeout && len(t.NotStarted()) == 0 {
			t.warnAt = 0 // the next group is a new problem
		}
		return nil
	}
	late := olderThan(graceTimeouts * r.Timeout)
	if len(late) == 0 {
		return nil
	}
	var ids []uint64
	for _, group := range late[:min(len(late), loggedGroupsMax)] {
		ids = append(ids, datadir.PublicID(group))
	}
	t.warnAt = r.Now + remindInterval
	t.logger.Warn("groups that list this host are not started, and each lacks a replica", "count", len(late),
		"groups", ids, "advice", "call StartGroup for each EventNotStarted of Host.Events, or remove this host from "+
			"those groups")
	return olderThan(remindInterval)
}
