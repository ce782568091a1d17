package raft

import "slices"

// Membership in the random test: servers join, leave, and come back, with their disk or without it, while
// everything else goes wrong.

// addServers draws which servers there are beside the initial members.
func (w *world) addServers() {
	w.addJoiners(w.rand.IntN(4))
	for _, s := range w.servers {
		s.folder = folderOf(s.id, 1)
		s.manualIntroduce = w.rand.IntN(3) == 0
	}
}

// changeSome asks for other members. Before all servers have heard of them it may ask for others again, or take
// the leader away.
func (w *world) changeSome() {
	for range 1 + w.rand.IntN(3) {
		w.wantMembers()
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
		w.strikeLeader()
	}
}

// wantMembers asks for a change: a few steps away from the present members, or to something quite different.
func (w *world) wantMembers() {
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
		if s.folder%100 > 1 && suffrages[i] == NonMember && w.rand.IntN(2) == 0 {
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
	w.say("n%d is told change %d on %d, %s: %v", s.id, change.ID, change.Base, describeDesired(change), err)
	if err != nil {
		w.seen["changes refused"]++
	}
	w.settle(s)
}

// wipeOne takes the disk away from a server that is no longer a member, once all members have heard of its
// removal. A member that has not would reject the server when it comes back, even if it leads.
func (w *world) wipeOne() {
	s := w.servers[w.rand.IntN(len(w.servers))]
	at := w.members()
	if _, ok := at.Member(s.id); ok || !at.AtRest() {
		return
	}
	for _, other := range w.stay() {
		if knows := w.configurationOf(other.log); knows.Index < at.Index {
			return
		}
	}
	for _, other := range w.servers {
		for _, later := range configurationsOf(other.log) {
			if _, ok := later.Member(s.id); ok && later.Index > at.Index {
				return // the server is to come back
			}
		}
	}
	if s.raft != nil {
		w.crash(s, 0, 0)
	}
	w.wipe(s)
	w.say("n%d has lost its disk", s.id)
	w.seen["disks lost"]++
}

// forgetOne lets a host remove the group and join it again, whether its server is a member or not. All servers that
// have done so cannot be elected until they have caught up. So the others must be enough, whatever configuration is in
// force.
func (w *world) forgetOne() {
	s := w.servers[w.rand.IntN(len(w.servers))]
	for _, other := range w.servers {
		if other != s && other.disk.lacksFormer() {
			return
		}
		for _, at := range append(configurationsOf(other.log), w.configurationOf(nil), w.configurationOf(other.log)) {
			if !agree(at.Configuration, func(id NodeID) bool { return id != s.id }) {
				return
			}
		}
	}
	if s.raft != nil {
		w.crashServer(s)
	}
	if len(s.disk.recovered()) == 0 {
		return
	}
	s.disk.forget()
	s.joins = s.joins || w.rand.IntN(2) == 0
	w.say("n%d has no log any more, and is in %s", s.id, describeHardState(s.disk.hardState))
	w.seen["logs removed"]++
	if w.rand.IntN(2) == 0 {
		w.start(s)
	}
}

// members returns the latest configuration that is committed.
func (w *world) members() ConfigurationAt {
	es := make([]Entry, len(w.checks.committed))
	for i, c := range w.checks.committed {
		es[i] = c.entry
	}
	return w.configurationOf(es)
}

// stay returns the servers that must come to rest with the same log.
func (w *world) stay() []*server {
	at := w.members()
	return slices.DeleteFunc(slices.Clone(w.servers), func(s *server) bool {
		_, ok := at.Member(s.id)
		return !ok
	})
}

// keepsPeace checks that no server disturbs a cluster that is well, least of all a server that has left it.
func (w *world) keepsPeace() {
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
