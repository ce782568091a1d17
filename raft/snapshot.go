package raft

import "github.com/balsa-raft/balsa/internal/base/must"

// Log compaction and snapshots: ch. 5. The core decides which peers need a snapshot, and how a snapshot changes the
// log. The host writes, streams and restores snapshots.

// Compact discards the entries up to i. They must be applied and covered by a durable snapshot. The host may keep more
// entries for peers that lag.
func (r *Raft) Compact(i Index) {
	must.Be2(i <= r.lastApplied, "only applied entries are compacted: %d <= %d", i, r.lastApplied)
	if i < r.log.first {
		return
	}
	r.log.compact(i)
	r.compactConfigurations(i)
}

// HeldByAll returns the lowest matchIndex of all peers, capped at i. On a non-leader it returns i. A host that compacts
// no further avoids sending a snapshot.
func (r *Raft) HeldByAll(i Index) Index {
	for _, p := range r.peers {
		i = min(i, p.matchIndex)
	}
	return i
}

// requestSnapshot asks the host to send p a snapshot, unless it is doing so already. Heartbeats continue, so that a
// follower does not campaign during a long transfer.
func (r *Raft) requestSnapshot(p *peer) {
	if !p.snapshot && !p.probeSent {
		p.snapshot, p.probeSent = true, true
		p.probing = true
		p.dropInflight()
		r.effects.Send = append(r.effects.Send, p.id)
		r.event(EventSnapshotNeeded, p.id, p.nextIndex)
	}
	if r.owesHeartbeat(p) {
		// PrevLogIndex is 0, which every log has, so the request passes the consistency check and says nothing about
		// entries.
		r.send(p.id, AppendEntries{
			Term: r.currentTerm, LeaderID: r.config.ID, LeaderCommit: r.commitIndex, ReadSeq: r.reads.round,
		})
		p.readSeqSent = r.reads.round
	}
	p.heartbeatDue = false
}

// SnapshotSent reports that the snapshot transfer to a peer from Effects.Send has finished or failed. Unless the peer
// acknowledges the snapshot, one of the next heartbeats requests another transfer.
func (r *Raft) SnapshotSent(to NodeID) {
	if p := r.peer(to); p != nil && p.snapshot {
		p.snapshot, p.probeSent = false, true
	}
}

// onInstallSnapshot is the receiver of figure 5.3's InstallSnapshot RPC, once the host has the whole snapshot on
// disk: steps 2 to 5 are done. The numbers are the figure's steps.
func (r *Raft) onInstallSnapshot(from NodeID, m InstallSnapshot) error {
	r.updateTerm(m.Term)

	// 1. Reply immediately if term < currentTerm.
	//mutant:false snapshot-from-a-stale-leader
	if m.Term < r.currentTerm {
		r.sendWhenTermDurable(from, AppendEntriesReply{Term: r.currentTerm})
		return nil
	}
	if err := r.acceptLeader(from); err != nil {
		return err
	}
	index, term := m.LastIncludedIndex, m.LastIncludedTerm
	switch {
	//mutant:false stale-snapshot-installed
	case index <= r.commitIndex:
		// The snapshot is stale: our state is at least as new.
	//mutant:false snapshot-drops-acknowledged-entries
	//mutant:true snapshot-commits-conflicting-entries
	case r.log.has(term, index):
		// 6. If existing log entry has same index and term as lastIndex and lastTerm, discard log up through lastIndex
		//    (but retain any following entries) and reply. This differs: the entries are committed, so they are applied
		//    like any others, and compacted when the host sees fit.
		r.commitIndex = index
	default:
		// 7. Discard the entire log. 8. Reset state machine using snapshot contents.
		r.install(index, term, m.Configuration)
	}
	r.ack.match = max(r.ack.match, index)
	r.ack.prev = index
	r.ack.pending = r.ack.match > r.disk.index
	if !r.ack.pending {
		r.sendAcknowledgement()
	}
	return nil
}

// install replaces the log with the snapshot at index. The snapshot is durable, so the entries that it covers count as
// durable immediately. In-flight saves belong to the discarded log, and make nothing after index durable.
func (r *Raft) install(index Index, term Term, configuration []byte) {
	r.log.reset(index, term)
	r.clearLostLogIfReached()
	c, err := DecodeConfiguration(configuration)
	must.Be1(err == nil, "the configuration of the snapshot at %d was validated on receipt", index)
	//mutant:skip snapshot-configuration-ignored
	r.resetConfigurations(ConfigurationAt{Index: index, Configuration: c})
	d := &r.disk
	//mutant:skip installed-snapshot-not-saved
	d.index, d.lastHanded, d.reset = index, index, true
	for k := range d.saves {
		//mutant:skip save-before-a-snapshot-counts
		d.saves[k].last = min(d.saves[k].last, index)
	}
	r.commitIndex, r.applying, r.applyingBytes = index, index, 0
	//mutant:skip entries-applied-after-their-snapshot
	r.effects.Apply = nil // not applied yet, and covered by the snapshot
	r.machine.restoring = index
	r.effects.Restore = &Restore{Index: index, Term: term}
	r.event(EventInstalled, 0, index)
}
