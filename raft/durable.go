package raft

import "github.com/balsa-raft/balsa/internal/base/must"

// durability tracks which persistent state has been passed to the host in a Save, and which is on disk. Messages that
// depend on a save are withheld until Persisted, so the host may carry out all effects concurrently.
type durability struct {
	seq         uint64    // Seq of the last Save issued
	handedState HardState // in the last Save
	lastHanded  Index     // the last index issued in a Save; decreases on truncation

	// Invariant: index <= lastHanded <= log.last. Both decrease when the log is truncated: a replaced entry that became
	// durable does not make its replacement durable.
	index Index     // the last durable index
	term  HardState // the term and vote on disk

	first Index // LogState.First in the last Save
	reset bool  // the next Save replaces the log

	saves    []pendingSave // issued and not yet Persisted, oldest first
	withheld []withheld    // waiting for a save, oldest first

	stallReported bool // the disk stall has been reported: see stall.go
}

type pendingSave struct {
	seq       uint64
	hardState HardState
	last      Index  // the last index that this save makes durable
	since     uint64 // Raft.ticks when it was issued
}

// withheldMax bounds the messages that wait for the disk.
const withheldMax = 256

type withheld struct {
	seq uint64 // of the save to wait for
	Envelope
}

func (d *durability) dropWithheld() { d.withheld = nil }

func (r *Raft) hardState() HardState {
	return HardState{CurrentTerm: r.currentTerm, VotedFor: r.votedFor}
}

// save issues a Save with the changes since the last one.
func (r *Raft) save() {
	d := &r.disk
	//mutant:true 1 new-entries-not-saved
	//mutant:true 2 compaction-not-saved
	sameLog := d.lastHanded == r.log.last && d.first == r.log.first && !d.reset
	//mutant:true 2 hard-state-not-saved
	if sameLog && d.handedState == r.hardState() {
		return
	}
	s := &Save{HardState: r.hardState(), First: r.log.first, BaseTerm: r.log.baseTerm, Reset: d.reset}
	d.first, d.reset = r.log.first, false
	if d.lastHanded < r.log.last {
		es, ok := r.log.cached(d.lastHanded+1, r.log.last, ^uint64(0))
		must.Be1(ok, "unsaved entries from index %d are in memory", d.lastHanded+1)
		s.Entries = es
	}
	d.seq++
	s.Seq = d.seq
	d.handedState, d.lastHanded = s.HardState, r.log.last
	d.saves = append(d.saves, pendingSave{seq: d.seq, hardState: s.HardState, last: r.log.last, since: r.ticks})
	r.effects.Save = s
}

// truncate removes entry i and all later entries from the log. Those indexes no longer count as durable, even after the
// in-flight saves complete, because these saves hold the replaced entries.
func (r *Raft) truncate(i Index) {
	must.Be2(i > r.commitIndex, "truncation at %d keeps the committed entries up to %d", i, r.commitIndex)
	r.log.truncateFrom(i)
	//mutant:skip led-survives-a-truncation
	r.ledTerm = 0
	//mutant:skip truncated-configuration-stays
	r.undoConfigurations(i)
	d := &r.disk
	//mutant:skip replaced-entries-not-saved
	//mutant:min 2 truncation-skips-unsaved-entries
	d.lastHanded = min(d.lastHanded, i-1)
	//mutant:skip replaced-entries-count-as-durable
	//mutant:min 2 truncation-makes-entries-durable
	d.index = min(d.index, i-1)
	for k := range d.saves {
		//mutant:skip stale-save-counts-as-durable
		//mutant:min 2 truncation-extends-a-pending-save
		d.saves[k].last = min(d.saves[k].last, i-1)
	}
	r.event(EventTruncated, 0, i)
}

// Persisted reports that every Save up to seq is durable.
func (r *Raft) Persisted(seq uint64) {
	d := &r.disk
	must.Be2(seq <= d.seq, "persisted save %d <= last issued save %d", seq, d.seq)
	n := 0
	//mutant:true 2 pending-save-counts-as-durable
	for n < len(d.saves) && d.saves[n].seq <= seq {
		d.term = d.saves[n].hardState
		d.index = max(d.index, d.saves[n].last)
		n++
	}
	d.saves = d.saves[:copy(d.saves, d.saves[n:])]
	r.release(seq)
	switch r.role {
	case Candidate:
		r.countOwnVote()
	case Leader:
		r.advanceCommitIndex()
	case Follower:
		r.acknowledge()
	}
}

// release sends the messages that were waiting for the saves up to seq.
func (r *Raft) release(seq uint64) {
	d := &r.disk
	n := 0
	//mutant:true 2 response-released-before-sync
	for n < len(d.withheld) && d.withheld[n].seq <= seq {
		r.effects.Messages = append(r.effects.Messages, d.withheld[n].Envelope)
		n++
	}
	d.withheld = d.withheld[:copy(d.withheld, d.withheld[n:])]
}

// termIsDurable reports whether currentTerm and votedFor are on disk.
func (r *Raft) termIsDurable() bool { return r.disk.term == r.hardState() }

// sendWhenTermDurable sends m once currentTerm and votedFor are on disk (§3.8). Otherwise a server could respond,
// crash, forget its term or vote, and vote twice in the same term.
func (r *Raft) sendWhenTermDurable(to NodeID, m Message) {
	d := &r.disk
	//mutant:true vote-sent-before-sync
	if r.termIsDurable() {
		r.send(to, m)
		return
	}
	seq := d.seq
	if d.handedState != r.hardState() {
		//mutant:skip response-waits-for-an-earlier-save
		seq++ // the save that the next Effects will issue
	}
	if len(d.withheld) == withheldMax {
		return // the disk is stalled; dropping is safe, because the peer retries its request
	}
	d.withheld = append(d.withheld, withheld{seq: seq, Envelope: Envelope{To: to, Message: m}})
}
