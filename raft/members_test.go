package raft

import (
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/dev/testkit/script"
)

// Membership in the test cluster: servers that join and leave, and the host's tracking of incarnations.

// addJoiners adds servers that are not members yet.
func (c *cluster) addJoiners(n int) {
	for range n {
		id := NodeID(len(c.servers) + 1)
		c.servers = append(c.servers,
			&server{id: id, rand: &fixedRand{5}, joins: true, incarnation: nthIncarnation(id, 1)})
	}
}

// nthIncarnation returns the ID of a server's nth data directory.
func nthIncarnation(id NodeID, n uint64) uint64 { return uint64(id)*100 + n }

// initialConfig returns the configuration with which a server is started.
func (c *cluster) initialConfig(s *server) Configuration {
	if s.joins {
		return Configuration{}
	}
	return c.config.Configuration
}

// baseAt returns the configuration that a host puts into a snapshot of the first n entries of its log.
func (c *cluster) baseAt(s *server, n Index) ConfigurationAt {
	base := ConfigurationAt{Index: n, Configuration: c.initialConfig(s)}
	if len(s.disk.snapshot) > 0 {
		base.Configuration = s.disk.base.Configuration
	}
	for _, at := range s.configs {
		if at.Index <= n {
			base.Configuration = at.Configuration
		}
	}
	return base
}

// baseOf returns the configuration in a snapshot that has arrived.
func baseOf(m InstallSnapshot) ConfigurationAt {
	configuration, err := DecodeConfiguration(m.Configuration)
	if err != nil {
		panic(err)
	}
	return ConfigurationAt{Index: m.LastIncludedIndex, Configuration: configuration}
}

// configurationOf returns the last configuration among entries, or else the initial one.
func (c *cluster) configurationOf(es []Entry) ConfigurationAt {
	for _, e := range slices.Backward(es) {
		if e.Type == EntryConfiguration {
			return decoded(e)
		}
	}
	return ConfigurationAt{Configuration: c.config.Configuration}
}

// configurationsOf returns all configurations among entries.
func configurationsOf(es []Entry) (all []ConfigurationAt) {
	for _, e := range es {
		if e.Type == EntryConfiguration {
			all = append(all, decoded(e))
		}
	}
	return all
}

func decoded(e Entry) ConfigurationAt {
	configuration, err := DecodeConfiguration(e.Data)
	if err != nil {
		panic(err)
	}
	return ConfigurationAt{Index: e.Index, Configuration: configuration}
}

// connect exchanges incarnations between a server that has just started and all others.
func (c *cluster) connect(s *server) {
	s.unintroduced = nil
	for _, other := range c.servers {
		if other != s && other.raft != nil && s.incarnation+other.incarnation > 0 {
			s.unintroduced = append(s.unintroduced, other.id)
			other.unintroduced = append(other.unintroduced, s.id)
		}
	}
}

// introduce reports to a core the incarnations of the servers that its host has connected to. Here all servers are
// connected; the network simulates partitions and losses.
func (c *cluster) introduce(s *server) {
	for _, id := range s.unintroduced {
		s.raft.Introduce(id, c.server(id).incarnation)
	}
	s.unintroduced = nil
}

// isRejected reports whether no connection could carry a message: one of its two ends has another incarnation than when
// the message was sent, or than the other end's configuration records.
func (c *cluster) isRejected(p *packet) bool {
	if p.incarnations == [2]uint64{} {
		return false // the message is forged, or the servers have no incarnations
	}
	from, to := c.server(p.from), c.server(p.To)
	if p.incarnations != [2]uint64{from.incarnation, to.incarnation} {
		return true
	}
	if to.rejectsIncarnation(from) && !c.isConfirmed(to, from, p.Message) {
		return true
	}
	return from.raft != nil && from.rejectsIncarnation(to) && !c.isConfirmed(from, to, p.Message)
}

// isConfirmed reports whether the host of s exchanges m with other all the same, because the committed configuration
// records the incarnation of other (incarnation_confirm.go). That never covers votes.
func (c *cluster) isConfirmed(s, other *server, m Message) bool {
	switch m.(type) {
	case RequestVote, RequestVoteReply:
		return false
	}
	recorded, _ := c.members().Member(other.id)
	return c.confirms && s.raft.role != Leader && recorded.Incarnation == other.incarnation
}

// members returns the latest configuration that is committed.
func (c *cluster) members() ConfigurationAt {
	for _, committed := range slices.Backward(c.checks.committed) {
		if committed.entry.Type == EntryConfiguration {
			return decoded(committed.entry)
		}
	}
	return c.configurationOf(nil)
}

// rejectsIncarnation reports whether the host of s rejects other because of its incarnation. A server that is not a
// member with its own incarnation has nothing to protect, and accepts the other. It may need that connection to learn
// that the other has rejoined.
func (s *server) rejectsIncarnation(other *server) bool {
	c := s.raft.lastKnownConfiguration()
	me, member := c.Member(s.id)
	m, _ := c.Member(other.id)
	takesPart := member && (me.Incarnation == 0 || me.Incarnation == s.incarnation)
	return takesPart && m.Incarnation != 0 && m.Incarnation != other.incarnation
}

// wipe erases the disk of a stopped server. It then joins as a new server.
func (c *cluster) wipe(s *server) {
	s.disk, s.joins = disk{lives: s.disk.lives + 1}, true
	s.incarnation = nthIncarnation(s.id, max(s.incarnation, nthIncarnation(s.id, 0))%100+1)
	c.checks.wiped(s)
}

// membersChanged handles a core's membership effects as a host does.
func (c *cluster) membersChanged(s *server, e Effects) {
	for _, a := range e.Changes {
		if a.Err == nil {
			c.logf("n%d learns that change %d has begun", s.id, a.ID)
		} else {
			c.logf("n%d learns that change %d is refused: %v", s.id, a.ID, a.Err)
		}
	}
	if e.Configuration != nil {
		s.unintroduced = nil
		for _, other := range c.servers {
			if other != s && other.raft != nil && other.incarnation > 0 {
				s.unintroduced = append(s.unintroduced, other.id)
			}
		}
	}
}

// change starts a membership change on a server, without carrying out its effects.
func (c *cluster) change(s *server, change Change) error { return s.raft.ChangeMembers(change) }

// members executes the commands about membership.
func (i *interpreter) members(cmd script.Command) {
	c := i.c
	switch cmd.Name {
	case "members":
		i.printMembers(i.named(cmd, 0), cmd.Bool("all", false))
	case "change":
		s := i.up(cmd)
		i.logError(s, c.change(s, i.desired(cmd, s)))
		c.settle(s)
	case "introduce":
		s := i.up(cmd)
		for k := range cmd.Args[1:] {
			other := NodeID(cmd.ArgUint(k + 1))
			s.raft.Introduce(other, cmd.Uint("folder", c.server(other).incarnation))
		}
		c.settle(s)
	case "replace":
		s, other := i.up(cmd), c.server(NodeID(cmd.ArgUint(1)))
		i.logError(s, s.raft.Replace(other.id, cmd.Uint("folder", other.incarnation), cmd.Bool("lost", false)))
		c.settle(s)
	case "wipe":
		s := i.one(cmd)
		if s.raft != nil {
			cmd.Fatalf("n%d is not down", s.id)
		}
		c.wipe(s)
		s.joins = cmd.Bool("joins", true)
		c.logf("n%d has an empty disk, and data folder %d", s.id, s.incarnation)
	case "forget":
		s := i.one(cmd)
		if s.raft != nil {
			cmd.Fatalf("n%d is not down", s.id)
		}
		s.disk.removeGroup()
		s.joins = cmd.Bool("joins", true)
		c.logf("n%d has no log any more; it had one up to %s, and is in %s",
			s.id, at(s.disk.lostLog.LastIndex, s.disk.lostLog.LastTerm), describeHardState(s.disk.hardState))
	}
}

// desired parses the change in a command. Its ID defaults to the next number, and its base to the server's current
// configuration.
func (i *interpreter) desired(cmd script.Command, s *server) Change {
	i.changes++
	change := Change{
		ID: cmd.Uint("id", i.changes), Base: cmd.Uint("base", s.raft.Configuration().Change),
		Force: cmd.Bool("force", false), Apart: cmd.Bool("apart", false), Ready: cmd.Bool("ready", false),
	}
	add := func(key string, suffrage Suffrage) {
		for _, id := range cmd.List(key) {
			change.Members = append(change.Members, Member{ID: NodeID(parse(cmd, id, 0)), Suffrage: suffrage})
		}
	}
	add("voters", Voter)
	add("learners", Learner)
	for _, at := range cmd.List("addresses") {
		id, address, _ := strings.Cut(at, "@")
		for k := range change.Members {
			if change.Members[k].ID == NodeID(parse(cmd, id, 0)) {
				change.Members[k].Address = address
			}
		}
	}
	return change
}

// printMembers prints each server's view of the membership. Servers with the same view share a line.
func (i *interpreter) printMembers(servers []*server, all bool) {
	var printed []string
	for _, s := range servers {
		if s.raft == nil {
			continue
		}
		what := describeMembers(s, all)
		if slices.Contains(printed, what) {
			continue
		}
		printed = append(printed, what)
		var names []string
		for _, other := range servers {
			if other.raft != nil && describeMembers(other, all) == what {
				names = append(names, fmt.Sprintf("n%d", other.id))
			}
		}
		i.c.logf("%s: %s", strings.Join(names, ", "), what)
	}
}

// describeMembers formats a server's view of the membership; with all, also incarnations, addresses and priorities.
func describeMembers(s *server, all bool) string {
	at := s.raft.Configuration()
	var b strings.Builder
	fmt.Fprintf(&b, "%v", at)
	if at.Index > 0 {
		fmt.Fprintf(&b, " at %d, of change %d", at.Index, at.Change)
	}
	if waits := s.raft.Status().ChangeWaits; waits != "" && s.raft.role == Leader {
		fmt.Fprintf(&b, ", waits: %s", waits)
	}
	for _, m := range at.Members {
		if all {
			fmt.Fprintf(&b, "\n  n%d %v, folder %d, address %q, priority %d",
				m.ID, m.Suffrage, m.Incarnation, m.Address, m.Priority)
		}
	}
	return b.String()
}

// describeDesired formats a change briefly: voters, then learners.
func describeDesired(c Change) string {
	var voters, learners []NodeID
	for _, m := range c.Members {
		if m.Suffrage == Voter {
			voters = append(voters, m.ID)
		} else {
			learners = append(learners, m.ID)
		}
	}
	s := fmt.Sprintf("(%s)", joinIDs(voters))
	for _, id := range learners {
		s += fmt.Sprintf(" learner %d", id)
	}
	if c.Force {
		s += ", forced"
	}
	if c.Apart {
		s += ", apart"
	}
	if c.Ready {
		s += ", if ready"
	}
	return s
}
