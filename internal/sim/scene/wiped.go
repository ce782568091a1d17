package scene

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes with members that lose their disks and replace themselves. The scenes stand in for the query with which
// package balsa reaches the leader.

// demandWiped wipes all voters, one after another or, if the rest is a quorum, two at once.
func demandWiped(w *cluster.World) {
	voters := check.Voters(w)
	w.Rand.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	for batch := range slices.Chunk(voters, min(2, (len(voters)-1)/2)) {
		late := delayVotes(w, batch)
		if awaitConverged(w); w.Failure != nil || !allRecorded(w) {
			return
		}
		mustJoin := operator.WouldBootstrapAgainTogether(w, batch)
		for _, m := range batch {
			operator.Lose(m)
			m.AutoReplace, m.Old, m.Joins = true, nil, m.Joins || mustJoin
			m.Restart()
		}
		demandReturned(w, batch, late)
	}
}

// LoseDisk wipes one member, calls wiped, and checks that the member is replaced. It does nothing unless all members
// know each other's data directories.
func LoseDisk(m *cluster.Member, wiped func()) {
	w := m.W
	if awaitConverged(w); w.Failure != nil || !allRecorded(w) {
		return
	}
	operator.Lose(m)
	wiped()
	m.AutoReplace, m.Old = true, nil
	m.Restart()
	demandReturned(w, []*cluster.Member{m}, nil)
}

// allRecorded reports whether all members run, and know each other's data directories.
func allRecorded(w *cluster.World) bool {
	all := check.Cluster(w)
	for _, m := range all {
		if !m.Up || !m.Group.Configuration().AtRest() {
			return false
		}
		for _, o := range all {
			if member, _ := m.Group.Configuration().Member(o.ID); member.Incarnation != o.Identity.Incarnation {
				return false
			}
		}
	}
	return w.Leader() != nil
}

// delayVotes causes an election, and withholds the votes and acknowledgements of some members. Each returned function
// delivers one of them.
func delayVotes(w *cluster.World, members []*cluster.Member) (late []func()) {
	const lateMax = 32
	dropOnArrival(w, func(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
		switch m.(type) {
		case raft.RequestVoteReply, raft.AppendEntriesReply:
			if slices.Contains(members, w.Member(p.From)) && len(late) < lateMax {
				late = append(late, func() { w.Network.Arrive(p, to) })
				return true
			}
		}
		return false
	})
	if next := anotherVoter(w); next != nil {
		transferTo(w, next)
	}
	clearFilters(w)
	return late
}

// demandReturned checks that wiped members become voters again, although the leader may crash once meanwhile.
func demandReturned(w *cluster.World, wiped []*cluster.Member, late []func()) {
	crashes := w.Chance(400)
	writes := 10 // without a bound, the log outruns a snapshot that is sent at the lowest rate
	for end := w.Now + w.Patience(); w.Failure == nil && !allRecorded(w); {
		if w.Now >= end {
			w.Fail("Liveness", "%v lost the data directory, and is not replaced: %v", wiped, w.Leader())
		}
		leader := w.Leader()
		if leader != nil {
			if writes--; writes >= 0 {
				write(w, leader, 0)
			}
			for _, m := range wiped {
				leader.Group.Replace(m.ID, m.Identity.Incarnation)
			}
			leader.Wake()
		}
		due := func() bool { return crashes && leader != nil && leader.Up && !leader.Group.Configuration().AtRest() }
		w.Run(w.Now+loop.Between(w.Rand, w.Knobs.ElectionTimeout()/4, w.Knobs.ElectionTimeout()), due)
		if due() {
			w.Run(w.Now+loop.Between(w.Rand, 0, w.Knobs.ElectionTimeout()/20), nil)
			crashes = false
			leader.Die(cluster.Death{Power: true, Keep: 0.5})
			leader.Restart()
		}
		if len(late) > 0 && w.Chance(300) {
			late[0]()
			late = late[1:]
		}
	}
	for _, deliver := range late {
		deliver()
	}
	for _, m := range wiped {
		m.Wiped, m.Had, m.Recycled = false, cluster.DirContent{}, true
		if w.Failure == nil && !slices.Contains(check.Voters(w), m) {
			w.Fail("Members", "n%d was a voter before it was replaced, but is not one now", m.ID)
		}
	}
}

// demandNotEvicted checks that a second server with the ID of a running member does not replace it.
func demandNotEvicted(w *cluster.World) {
	if awaitConverged(w); !allRecorded(w) {
		return
	}
	m := anotherVoter(w)
	for range 6 {
		if leader := w.Leader(); leader != nil {
			leader.Group.Replace(m.ID, m.Identity.Incarnation+1)
			leader.Wake()
		}
		w.Run(w.Now+w.Knobs.ElectionTimeout(), nil)
	}
	_, c := committedConfiguration(w)
	if member, _ := c.Member(m.ID); member.Incarnation != m.Identity.Incarnation {
		w.Fail("Identity", "n%d was replaced while it was running: %v", m.ID, c)
	}
}
