package host

import (
	"errors"
	"strings"
	"testing"
)

// TestGroupsShareWhatMayWait: a group's pending proposals use no more of the shared budget than they leave free, and
// other groups' usage counts against it.
func TestGroupsShareWhatMayWait(t *testing.T) {
	m := newCluster(t, 3).startAll().member(3) // it knows no leader, so proposals wait
	m.host.pending.max = 100_000
	fill := func() (accepted int, rejected error) {
		for rejected == nil {
			if rejected = m.group.Propose(newProposal(strings.Repeat("x", 100))); rejected == nil {
				accepted++
			}
		}
		return accepted, rejected
	}
	size := newProposal(strings.Repeat("x", 100)).size()
	taken, err := fill()
	if !errors.Is(err, ErrOverloaded) || !strings.Contains(err.Error(), "the limit is 100000") {
		t.Errorf("a flood ends with %v", err)
	}
	expect(t, "proposals of a single group", taken, (50_000+size/2)/size)
	for id := range m.group.waiting {
		m.group.Abandon(m.group.waiting[id])
	}
	expect(t, "bytes that still count", m.host.pending.used.Load(), 0)

	m.host.pending.used.Store(80_000) // used by other groups
	taken, _ = fill()
	expect(t, "proposals of a group beside others", taken, (10_000+size/2)/size)
	for id := range m.group.waiting {
		m.group.Abandon(m.group.waiting[id])
	}

	m.host.pending.used.Store(100_000)
	taken, _ = fill()
	expect(t, "proposals of a group that comes late", taken, groupBytesMin/size)
}

// TestGroupsShareWhatIsNotCommitted: an isolated leader accepts no more than it leaves free for other groups.
func TestGroupsShareWhatIsNotCommitted(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	m.host.uncommitted.max = 10_000
	propose := func() (outcome string) {
		p := m.propose(strings.Repeat("x", 1000))
		m.tick() // a few commands wait for those that are in flight, for a tick at most
		c.network = nil
		return m.outcome(p)
	}
	taken := 0
	for outcome := propose(); outcome == "waits" && taken < 100; outcome = propose() {
		taken++
	}
	expect(t, "KB of 10 that an isolated leader accepts", taken, 5)
	c.pass(50)
	expect(t, "bytes that still count when all are committed", m.host.uncommitted.used.Load(), 0)
	m.host.uncommitted.used.Store(9500)           // used by other groups
	expect(t, "the next one", propose(), "waits") // a single one is always accepted
	expect(t, "the one after it", propose(), "not committed, overloaded")
}
