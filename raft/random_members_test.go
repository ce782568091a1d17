package raft

import "slices"

// Membership in the random test: servers join, leave and rejoin, with or without their disk, under all the other
// faults.

// addServers adds a random number of servers besides the initial members.
func (w *world) addServers() {
	w.addJoiners(w.rand.IntN(4))
	for _, s := range w.servers {
		s.incarnation = nthIncarnation(s.id, 1)
		s.manualIntroduce = w.rand.IntN(3) == 0
	}
}

// changeSome requests a membership change. Before all servers have learned of it, it may request another one, or take
// down the leader.
func (w *world) changeSome() {
	for range 1 + w.rand.IntN(3) {
		w.proposeChange()
		for range w.rand.IntN(100) {
			w.deliverOne()
			if w.rand.IntN(8) == 0 {
				w.tickAll()
			}
			if w.rand.IntN(3) == 0 {
				w.hostOne()
			}
		}
	}
	if w.rand.IntN(3) == 0 {
		w.failLeader()
	}
}

// proposeChange requests a change: a few steps away from the current members, or to an unrelated set.
func (w *world) proposeChange() {
	s := w.leader()
	if s == nil || w.rand.IntN(4) == 0 {
		s = w.any()
	}
	if s == nil {
		return
	}
	at := s.raft.Configuration()
	change := Change{
		ID: w.lastChange + 1, Base: at.Change,
		Force: w.rand.IntN(4) == 0, Apart: w.rand.IntN(2) == 0, Ready: w.rand.IntN(8) == 0,
	}
	switch w.rand.IntN(12) {
	case 0:
		change.ID = max(1, w.lastChange) // the same change again, perhaps with other contents
	case 1:
		change.Base = uint64(w.rand.IntN(int(w.lastChange) + 1))
	}
	w.lastChange = max(w.lastChange, change.ID)
	suffrages, priorities := make([]Suffrage, len(w.servers)), make([]uint8, len(w.servers))
	for i := range suffrages {
		m, _ := at.Member(NodeID(i + 1))
		suffrages[i], priorities[i] = m.Target, m.Priority
	}
	if w.rand.IntN(8) == 0 {
		priorities[w.rand.IntN(len(priorities))] = uint8(w.rand.IntN(3))
	}
	for range 1 + w.rand.IntN(3) {
		suffrages[w.rand.IntN(len(suffrages))] = Suffrage(w.rand.IntN(3))
	}
	if w.rand.IntN(8) == 0 {
		for i := range suffrages {
			suffrages[i] = Suffrage(w.rand.IntN(3))
		}
	}
	for i, s := range w.servers {
		if s.incarnation%100 > 1 && suffrages[i] == NonMember && w.rand.IntN(2) == 0 {
			suffrages[i] = Voter // it comes back without its disk
		}
	}
	for i, suffrage := range suffrages {
		if suffrage != NonMember {
			change.Members = append(change.Members,
				Member{ID: NodeID(i + 1), Suffrage: suffrage, Priority: priorities[i]})
		}
	}
	w.rand.Shuffle(len(change.Members), func(i, j int) {
		change.Members[i], change.Members[j] = change.Members[j], change.Members[i]
	})
	err := w.change(s, change)
	w.logf("n%d starts change %d on %d, %s: %v", s.id, change.ID, change.Base, describeDesired(change), err)
	if err != nil {
		w.seen["changes refused"]++
	}
	w.settle(s)
}

// wipeOne erases the disk of a removed server, once all members have learned of its removal. A member that has not
// would reject the server when it rejoins, even as leader.
func (w *world) wipeOne() {
	s := w.servers[w.rand.IntN(len(w.servers))]
	at := w.members()
	if _, ok := at.Member(s.id); ok || !at.AtRest() || w.config.UnsafeRejoin {
		return
	}
	for _, other := range w.survivors() {
		if knows := w.configurationOf(other.log); knows.Index < at.Index {
			return
		}
	}
	for _, other := range w.servers {
		for _, later := range configurationsOf(other.log) {
			if _, ok := later.Member(s.id); ok && later.Index > at.Index {
				return // the server is about to be re-added
			}
		}
	}
	if s.raft != nil {
		w.crash(s, 0, 0)
	}
	w.wipe(s)
	w.logf("n%d has lost its disk", s.id)
	w.seen["disks lost"]++
}

// mayLoseEntries reports whether the cluster can recover if s loses entries. It cannot be elected until it has caught
// up, so the others must be a quorum in any configuration that may be in force.
func (w *world) mayLoseEntries(s *server) bool {
	for _, other := range w.servers {
		// A server that has rejoined without the initial members votes only once its log has a configuration.
		unconfigured := other.joins && other.disk.lives > 0 && len(configurationsOf(other.disk.recovered())) == 0
		if other != s && (other.disk.isBehindLostLog() || unconfigured) {
			return false
		}
		for _, at := range append(configurationsOf(other.log), w.configurationOf(nil)) {
			if !isQuorum(at.Configuration, func(id NodeID) bool { return id != s.id }) {
				return false
			}
		}
	}
	return true
}

// removeGroupOne makes a host remove the group and rejoin it, whether or not its server is a member.
func (w *world) removeGroupOne() {
	s := w.servers[w.rand.IntN(len(w.servers))]
	if !w.mayLoseEntries(s) {
		return
	}
	if s.raft != nil {
		w.crashServer(s)
	}
	if len(s.disk.recovered()) == 0 {
		return
	}
	s.disk.removeGroup()
	if len(s.disk.lostLog.Members.Members) > 0 { // otherwise only its settings say that it may vote
		s.joins = s.joins || w.rand.IntN(2) == 0
	}
	w.logf("n%d has no log any more, and is in %s", s.id, describeHardState(s.disk.hardState))
	w.seen["logs removed"]++
	if w.rand.IntN(2) == 0 {
		w.start(s)
	}
}

// survivors returns the servers that must converge on the same log.
func (w *world) survivors() []*server {
	at := w.members()
	return slices.DeleteFunc(slices.Clone(w.servers), func(s *server) bool {
		_, ok := at.Member(s.id)
		return !ok
	})
}

// checkNoDisruption checks that no server disrupts a healthy cluster, in particular no removed server.
func (w *world) checkNoDisruption() {
	l := w.leader()
	term := l.raft.Term()
	for range 6 * w.config.ElectionTicks {
		w.deliverAll()
		w.tickAll()
	}
	w.deliverAll()
	for _, s := range w.servers {
		if s.raft.Term() > term || l.raft.role != Leader {
			violate("peace", "n%d led term %d; now n%d is in term %d", l.id, term, s.id, s.raft.Term())
		}
	}
}
