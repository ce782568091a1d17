package raft

import "github.com/balsa-raft/balsa/internal/must"

// Log compaction and snapshots: ch. 5. The core decides which peers need a snapshot and what becomes of the log.
// The host writes, streams and restores snapshots.

// Compact forgets the entries up to i, which a durable snapshot replaces, or has replaced for so long that no peer
// is expected to need them. They are applied, and i is an entry of the log.
func (r *Raft) Compact(i Index) {
	must.Be2(i <= r.lastApplied, "only applied entries are compacted: %d <= %d", i, r.lastApplied)
	if i < r.log.first {
		return
	}
	r.log.compact(i)
	r.compactConfigurations(i)
}

// HeldByAll returns the last entry up to i that all peers are known to have. On a server that does not lead that is
// i. A host that compacts no further spares its peers a snapshot.
func (r *Raft) HeldByAll(i Index) Index {
	for _, p := range r.peers {
		i = min(i, p.matchIndex)
	}
	return i
}

// needsSnapshot asks the host to send p a snapshot, unless it is doing so already. It keeps up the heartbeat: a
// follower that waits for a long snapshot must not stand for election.
func (r *Raft) needsSnapshot(p *peer) {
	if !p.snapshot && !p.probeSent {
		p.snapshot, p.probeSent = true, true
		p.probing = true
		p.inflight, p.inflightBytes = p.inflight[:0], 0
		r.effects.Send = append(r.effects.Send, p.id)
		r.event(EventSnapshotNeeded, p.id, p.nextIndex)
	}
	if p.heartbeatDue || p.readSeqSent < r.reads.round {
		// PrevLogIndex is 0, an index that every log has, so the request says nothing of entries.
		r.send(p.id, AppendEntries{
			Term: r.currentTerm, LeaderID: r.config.ID, LeaderCommit: r.commitIndex, ReadSeq: r.reads.round,
		})
		p.readSeqSent = r.reads.round
	}
	p.heartbeatDue = false
}

// SnapshotSent reports that no more of the snapshot will be sent to a peer that was named in Effects.Send: it has
// arrived, or could not be sent. If the peer does not say that it has it, one of the next heartbeats asks for a
// snapshot again.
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
	if err := r.hear(from); err != nil {
		return err
	}
	index, term := m.LastIncludedIndex, m.LastIncludedTerm
	switch {
	//mutant:false stale-snapshot-installed
	case index <= r.commitIndex:
		// The snapshot came late. What we have is newer.
	//mutant:false snapshot-drops-acknowledged-entries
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

// install makes the snapshot at index the start of everything. The snapshot is durable, so what it replaces
// counts as durable at once. Saves that are in flight belong to the log that is gone, and count for nothing beyond
// the snapshot.
func (r *Raft) install(index Index, term Term, configuration []byte) {
	r.log.reset(index, term)
	r.outgrowFormer()
	c, err := DecodeConfiguration(configuration)
	must.Be1(err == nil, "the configuration of the snapshot at %d was checked when it came", index)
	//mutant:skip snapshot-configuration-ignored
	r.resetConfigurations(ConfigurationAt{Index: index, Configuration: c})
	d := &r.disk
	d.index, d.lastHanded, d.reset = index, index, true
	for k := range d.saves {
		d.saves[k].last = min(d.saves[k].last, index)
	}
	r.commitIndex, r.applying, r.applyingBytes = index, index, 0
	r.effects.Apply = nil // not started, and part of the snapshot
	r.machine.restoring = index
	r.effects.Restore = &Restore{Index: index, Term: term}
	r.event(EventInstalled, 0, index)
}
