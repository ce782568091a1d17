package raft

import "slices"

// Repair, replacement and the hosts' reports in the random test.

// corruptOne restarts a server without a suffix of its log. Often the leader fails during the repair.
func (w *world) corruptOne() {
	s := w.any()
	if s == nil || len(s.disk.log) == 0 || !w.mayLoseEntries(s) {
		return
	}
	w.crashServer(s)
	intact := len(s.disk.snapshot)
	s.disk.corrupt(intact+w.rand.IntN(len(s.disk.recovered())-intact+1), w.rand.IntN(2) == 0)
	w.logf("n%d finds its log corrupt after entry %d: %+v", s.id, len(s.disk.log), s.disk.lostLog)
	w.seen["corrupt logs"]++
	w.start(s)
	w.fetchEntries(s)
	if w.rand.IntN(2) == 0 {
		w.failLeader()
	}
}

// fetchEntries makes all servers respond to a request of s for the entries after its last one.
func (w *world) fetchEntries(s *server) {
	for _, other := range w.servers {
		if other != s && other.raft != nil {
			m := other.disk.repair(other.raft, s.raft.log.last, s.raft.config.Epoch)
			m.Entries = m.Entries[:min(len(m.Entries), 1+w.rand.IntN(8))]
			w.post(other, Envelope{s.id, m})
		}
	}
}

// replaceSome asks the leader to replace data directories that may still be running, often during another change.
func (w *world) replaceSome() {
	l := w.leader()
	if l == nil || w.config.UnsafeRejoin {
		return
	}
	if w.rand.IntN(4) == 0 {
		w.proposeChange()
	}
	for range 1 + w.rand.IntN(3) {
		s := w.servers[w.rand.IntN(len(w.servers))]
		err := l.raft.Replace(s.id, s.incarnation+1, w.rand.IntN(4) > 0)
		w.logf("n%d replaces the directory of n%d: %v", l.id, s.id, err)
		if err == nil {
			w.replaced = append(w.replaced, s)
			w.seen["replacements"]++
		} else {
			w.seen["replacements rejected"]++
		}
		w.settle(l)
		// The new names must not undo a change or a replacement, whichever leader continues that.
		named := []Member{{ID: s.id, Name: "directory " + NodeID(s.incarnation).Hex()}}
		if l.raft != nil && l.raft.SetNames(l.raft.Configuration().Index, named) == nil {
			w.seen["names set"]++
			w.settle(l)
		}
	}
	if w.rand.IntN(3) == 0 {
		w.failLeader()
	}
}

// startReplacement restarts s with the same settings on an empty data directory.
func (w *world) startReplacement(s *server) {
	joins := s.joins
	w.crash(s, 0, 0)
	w.wipe(s)
	s.joins, s.replacing = joins, true
	w.logf("n%d starts on directory %d", s.id, s.incarnation)
	w.seen["directories replaced"]++
	w.start(s)
}

// tendRecoveries does what hosts repeat until a repair or a replacement is complete.
func (w *world) tendRecoveries() {
	w.replaced = slices.DeleteFunc(w.replaced, func(s *server) bool {
		if m, _ := w.members().Member(s.id); m.Incarnation <= s.incarnation {
			return false
		}
		w.startReplacement(s)
		return true
	})
	for _, s := range w.servers {
		if s.raft == nil {
			continue
		}
		// Without a first entry or an unknown end, the group was removed: the host then waits for a leader.
		if s.raft.LacksFormer() && (len(s.log) > 0 || s.disk.lostLog.LastIndex == UnknownIndex) {
			w.fetchEntries(s)
		}
		if w.lost != nil && s.raft.Replace(w.lost.id, w.lost.incarnation, true) == nil {
			w.settle(s)
		}
	}
}

// reportMachine reports that a state machine has lost its state, or has it back.
func (w *world) reportMachine() {
	s := w.any()
	if s == nil {
		return
	}
	lost := !s.raft.machine.lost
	if lost {
		w.seen["states lost"]++
	}
	w.logf("n%d lacks its state: %v", s.id, lost)
	s.raft.Wake(w.silence(s))
	s.raft.ReportMachine(MachineReport{LacksState: lost})
	w.settle(s)
}

// reportHealth gives the leader arbitrary reports, on which safety must not depend.
func (w *world) reportHealth() {
	s := w.leader()
	if s == nil {
		return
	}
	s.raft.Wake(w.silence(s))
	for _, of := range w.servers {
		bits := w.rand.IntN(256)
		s.raft.ReportHealth(Health{
			ID: of.id, Degraded: bits&1 != 0, Stalled: bits&6 == 0,
			Reach: bits >> 3 & 3, Distance: Nanos(bits>>5) * 1e7,
		})
	}
	w.settle(s)
}

// pauseLeader suspends the leader's host and its clock while the others continue. Its first input then is a read.
func (w *world) pauseLeader() {
	s := w.leader()
	if s == nil || w.clocks == nil {
		return
	}
	w.logf("n%d is suspended", s.id)
	r, since := s.raft, w.clocks.now
	s.raft = nil
	for range w.rand.IntN(4 * w.config.ElectionTicks) {
		w.tickAll()
		w.hostOne()
	}
	if s.raft != nil {
		return // it was replaced meanwhile
	}
	s.raft = r
	w.clocks.paused[s.id] += w.clocks.now - since
	w.seen["paused clocks"]++
	w.connect(s)
	w.reportClock(s)
	s.raft.Slept()
	w.readAt(s)
	w.settle(s)
}

func (w *world) limitUncommitted() {
	if s := w.any(); s != nil {
		s.raft.LimitUncommitted(1 << w.rand.IntN(20))
		w.seen["limits changed"]++
	}
}

// idle lets time pass without requests, so that the group can quiesce.
func (w *world) idle() {
	for range w.config.ElectionTicks {
		for range 10 {
			w.hostOne()
			w.deliverOne()
		}
		w.tickAll()
	}
}
