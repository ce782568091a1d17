package api_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// hostSet is a set of hosts with AutoReplace, in a bubble. Hosts that are not initial ones have only Listen.
type hostSet struct {
	*wipeable
	hosts map[balsa.NodeID]*balsa.Host
	logs  map[balsa.NodeID]*lockedLog // of the current process
}

// withHosts opens the hosts 1 to total, of which the first size are the initial ones.
func withHosts(t *testing.T, size, total int, test func(*hostSet)) {
	withWipeable(t, size, func(_ *testing.T, w *wipeable) {
		s := &hostSet{w, map[balsa.NodeID]*balsa.Host{}, map[balsa.NodeID]*lockedLog{}}
		all := []balsa.NodeID{1, 2, 3, 4, 5}[:total]
		s.open(all...)
		s.soloCluster.change(s.hosts[1].ChangeHosts, all...)
		test(s)
	})
}

func (s *hostSet) open(ids ...balsa.NodeID) {
	s.t.Helper()
	for _, id := range ids {
		c := s.config(id)
		if int(id) > s.size {
			unbound(&c)
		}
		s.logs[id] = &lockedLog{}
		c.Logger = slog.New(slog.NewTextHandler(s.logs[id], nil))
		s.hosts[id] = started(balsa.OpenHost(simulatedMinute(s.t), c))(s.t)
	}
}

func (s *hostSet) restart(id balsa.NodeID) {
	s.t.Helper()
	s.must(s.hosts[id].Abort())
	s.open(id)
}

// loseDisk restarts a host with an empty disk, once its peers dial it at their lowest rate.
func (s *hostSet) loseDisk(id balsa.NodeID) {
	s.t.Helper()
	s.must(s.hosts[id].Abort())
	delete(s.disks, id)
	time.Sleep(10*time.Second + 300*time.Millisecond)
	s.open(id)
}

func (s *hostSet) startGroup(id balsa.NodeID, c balsa.GroupConfig) member {
	s.t.Helper()
	machine := &adder{}
	return member{started(balsa.StartGroup(simulatedMinute(s.t), s.hosts[id], c, machine))(s.t), machine}
}

// create starts a group on its members, and makes the sum 5.
func (s *hostSet) create(group balsa.GroupID, ids ...balsa.NodeID) (all []member) {
	s.t.Helper()
	for _, id := range ids {
		all = append(all, s.startGroup(id, balsa.GroupConfig{ID: group, Members: servers(ids...)}))
	}
	all[0].add(s.t, 5, 5)
	return all
}

// recover starts groups by their IDs, and waits until the host votes in them.
func (s *hostSet) recover(id balsa.NodeID, groups ...balsa.GroupID) {
	s.t.Helper()
	for _, group := range groups {
		s.startGroup(id, balsa.GroupConfig{ID: group}).expectVoter(s.t, 5)
	}
}

func (s *hostSet) expectGroups(id balsa.NodeID, want ...balsa.GroupID) {
	s.t.Helper()
	if got := s.hosts[id].Groups(); !slices.Equal(got, want) {
		s.t.Fatalf("host %d has the groups %v, want %v", id, got, want)
	}
}

func (s *hostSet) warnings(id balsa.NodeID) int {
	return strings.Count(s.logs[id].String(), "groups that list this host are not started")
}

// expectNotStarted checks what a host reports within 20 seconds: in its events, its status and its log.
func (s *hostSet) expectNotStarted(id balsa.NodeID, want ...balsa.GroupID) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	var got []balsa.GroupID
	warnings := s.warnings(id)
	for e, status := range s.hosts[id].Events(ctx) {
		if e.Kind != balsa.EventNotStarted {
			continue
		}
		if got = append(got, e.Group); e.Err != nil || status.ID != id || status.Cluster == 0 {
			s.t.Errorf("the event is %+v, with the status %+v", e, status)
		}
	}
	slices.Sort(got)
	if listed := s.hosts[id].Status().NotStarted; !slices.Equal(got, want) || !slices.Equal(listed, want) {
		s.t.Fatalf("host %d has events for the groups %v, and its status lists %v; want %v", id, got, listed, want)
	}
	if n := s.warnings(id); len(want) > 0 && n == 0 || len(want) == 0 && n > warnings {
		s.t.Fatalf("host %d has logged %d warnings about the groups %v", id, n, want)
	}
}

// TestGroupsAfterTwoLostDisks: a loop over Host.Groups is enough, also for hosts that know no peer.
func TestGroupsAfterTwoLostDisks(t *testing.T) {
	for _, join := range []bool{false, true} {
		withHosts(t, 2, 3, func(s *hostSet) {
			s.create(7, 1, 2, 3)
			s.create(8, 1, 2, 3)
			if time.Sleep(5 * time.Second); join {
				s.change = joining
			}
			for _, id := range []balsa.NodeID{3, 2, 1} {
				s.loseDisk(id)
				s.expectGroups(id, 7, 8)
				s.recover(id, 7, 8)
				s.expectNotStarted(id)
			}
		})
	}
}

// TestGroupsAfterInitialPeersAreGone: Config.Members names no host that still exists, and queries to them time out.
func TestGroupsAfterInitialPeersAreGone(t *testing.T) {
	withHosts(t, 3, 5, func(s *hostSet) {
		s.soloCluster.change(s.hosts[1].ChangeHosts, 1, 4, 5)
		s.must(errors.Join(s.hosts[2].Abort(), s.hosts[3].Abort()))
		s.create(7, 1, 4, 5)
		s.net.BothWays("1", "2", memnet.Link{Down: true})
		s.net.BothWays("1", "3", memnet.Link{Down: true})
		s.loseDisk(1)
		s.expectGroups(1, 7)
		s.recover(1, 7)
	})
}

// TestGroupsWaitsBriefly: neither a new host nor one that cannot be replaced blocks its application.
func TestGroupsWaitsBriefly(t *testing.T) {
	withHosts(t, 2, 3, func(s *hostSet) {
		takes := func(what string, limit time.Duration, do func()) {
			start := time.Now()
			if do(); time.Since(start) > limit {
				s.t.Errorf("%s took %v", what, time.Since(start))
			}
		}
		takes("OpenHost of a new host", 0, func() { s.open(4) })
		takes("its first Groups", 2100*time.Millisecond, func() { s.expectGroups(4) })
		takes("its second Groups", 0, func() { s.expectGroups(4) })
		takes("a restart", 0, func() { s.restart(1); s.expectGroups(1) })

		s.create(7, 1, 2, 3)
		s.must(s.hosts[2].Abort())
		s.loseDisk(3)
		takes("Groups without a quorum", 13*time.Second, func() { s.expectGroups(3) })
		s.open(2)
		s.startGroup(2, balsa.GroupConfig{ID: 7})
		s.expectNotStarted(3, 7)
		s.recover(3, 7)
	})
}

// TestLateGroupsOfReplacedHost: groups that no reachable host ran during the replacement are reported later.
func TestLateGroupsOfReplacedHost(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		withHosts(t, 5, 5, func(s *hostSet) {
			s.create(6, 1, 2, 3)
			s.create(7, 1, 2, 3)
			closed := s.create(8, 1, 2, 3)
			s.must(errors.Join(closed[1].Close(), closed[2].Close()))
			s.loseDisk(1)
			s.expectNotStarted(1, 6, 7)
			if s.recover(1, 6); restarts {
				s.restart(1)
				s.recover(1, 6)
			}
			s.startGroup(2, balsa.GroupConfig{ID: 8})
			s.startGroup(3, balsa.GroupConfig{ID: 8})
			time.Sleep(10 * time.Second)
			s.expectNotStarted(1, 7, 8)
			s.restart(1)
			s.expectGroups(1, 6, 7, 8)
			s.recover(1, 6, 7, 8)
			s.expectNotStarted(1)
		})
	}
}

// TestLateGroupWithoutQuorum: such a group sends nothing to a replaced host, which has to ask.
func TestLateGroupWithoutQuorum(t *testing.T) {
	withHosts(t, 5, 5, func(s *hostSet) {
		s.create(7, 1, 2)
		time.Sleep(3 * time.Second)
		s.must(s.hosts[2].Abort())
		s.loseDisk(1)
		s.expectGroups(1)
		s.open(2)
		time.Sleep(3 * time.Second) // a host first connects, and then starts its groups
		s.startGroup(2, balsa.GroupConfig{ID: 7})
		s.expectNotStarted(1, 7)
	})
}

// TestGroupsThatListedAbsentHost: one group was created while the host was down, and another one added it.
func TestGroupsThatListedAbsentHost(t *testing.T) {
	withHosts(t, 3, 3, func(s *hostSet) {
		s.create(6, 1, 2, 3)
		pair := s.create(7, 1, 2)
		s.must(s.hosts[3].Abort())
		three := balsa.GroupConfig{ID: 8, Members: servers(1, 2, 3)}
		s.startGroup(1, three)
		s.startGroup(2, three).add(s.t, 5, 5)
		s.soloCluster.change(pair[0].ChangeMembers, 1, 2, 3)
		time.Sleep(20 * time.Second) // the groups quiesce
		s.open(3)
		s.expectNotStarted(3, 6, 7, 8)
		s.expectGroups(3, 6)
		s.recover(3, 6, 7, 8)
		s.expectNotStarted(3)
	})
}

// TestStoppedGroupsAreNotReported: the application has closed or removed them, although they list the host.
func TestStoppedGroupsAreNotReported(t *testing.T) {
	withHosts(t, 3, 3, func(s *hostSet) {
		closed, removed := s.create(6, 1, 2, 3), s.create(7, 1, 2, 3)
		time.Sleep(3 * time.Second)
		s.must(errors.Join(closed[2].Close(), s.hosts[3].Remove(7)))
		closed[0].add(s.t, 0, 5)
		removed[0].add(s.t, 0, 5)
		s.expectNotStarted(3)
		s.restart(3)
		s.recover(3, 6)
		s.expectNotStarted(3)

		s.soloCluster.change(removed[0].ChangeMembers, 1, 2)
		s.soloCluster.change(removed[0].ChangeMembers, 1, 2, 3)
		s.expectNotStarted(3, 7)
		s.must(s.hosts[3].Remove(7))
		s.expectNotStarted(3)
	})
}

// TestGroupAddsRemovedHostAgain: the application has closed the Node only because the group had removed it.
func TestGroupAddsRemovedHostAgain(t *testing.T) {
	withHosts(t, 3, 3, func(s *hostSet) {
		all := s.create(7, 1, 2, 3)
		s.soloCluster.change(all[0].ChangeMembers, 1, 2)
		<-all[2].Done()
		s.must(all[2].Close())
		s.expectNotStarted(3)
		s.soloCluster.change(all[0].ChangeMembers, 1, 2, 3)
		s.expectNotStarted(3, 7)
		s.recover(3, 7)
	})
}

// TestReportEndsWithMembership: a group that has dropped the host is no longer reported.
func TestReportEndsWithMembership(t *testing.T) {
	withHosts(t, 3, 3, func(s *hostSet) {
		pair := s.create(7, 1, 2)
		s.soloCluster.change(pair[0].ChangeMembers, 1, 2, 3)
		s.expectNotStarted(3, 7)
		s.soloCluster.change(pair[0].ChangeMembers, 1, 2)
		time.Sleep(20 * time.Second)
		s.expectNotStarted(3)
	})
}

// TestSlowLoopStartsAllGroups: there are more groups than a loop buffers events, and its first start fails.
func TestSlowLoopStartsAllGroups(t *testing.T) {
	const groups = 300
	withHosts(t, 2, 3, func(s *hostSet) {
		for group := range balsa.GroupID(groups) {
			for id := range balsa.NodeID(3) {
				s.startGroup(id+1, balsa.GroupConfig{ID: group + 1, Members: servers(1, 2, 3)})
			}
		}
		time.Sleep(5 * time.Second)
		s.loseDisk(3)
		ctx, cancel := context.WithTimeout(s.t.Context(), 90*time.Second)
		defer cancel()
		events := 0
		for e := range s.hosts[3].Events(ctx) {
			if time.Sleep(10 * time.Millisecond); e.Kind != balsa.EventNotStarted {
				continue
			}
			if events++; events > 1 {
				s.startGroup(3, balsa.GroupConfig{ID: e.Group})
			}
		}
		if got := s.hosts[3].Status(); got.Groups != groups || len(got.NotStarted) > 0 || s.warnings(3) > 2 {
			s.t.Errorf("%d groups run and %v do not, after %d warnings", got.Groups, got.NotStarted, s.warnings(3))
		}
		for id, log := range s.logs {
			if n := strings.Count(log.String(), "\n"); n > 40 {
				s.t.Errorf("host %d has logged %d lines", id, n)
			}
		}
	})
}
