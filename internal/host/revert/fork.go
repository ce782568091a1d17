package revert

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// A reverted member forgets its vote, so the next election often repeats a term. Both logs then have entries with
// the same index and term, which Raft assumes to be equal. Nor does Raft notice if a snapshot of one replaces the
// other. So each handshake compares some committed entries: the last one, and the no-op and the first command of recent
// terms. A command's header has a random number, so it differs between two elections.

// fingerprinter finds the first entries of each term.
type fingerprinter struct {
	latest    lineage.Fingerprint // the latest fingerprint of a command
	unsaved   lineage.Fingerprint // the last one that Join has read from the log
	next      raft.Index          // if a command has this index, it is the first of its term
	recovered raft.Index          // the end of the log at Join
}

// fork records that a peer has committed different entries in a group than this member.
type fork struct {
	peer  raft.NodeID
	group raft.GroupID
	state forkState
}

// peerPrints are the fingerprints of a peer's last handshake.
type peerPrints struct {
	peer   raft.NodeID
	prints []lineage.Fingerprint
}

// loadFingerprint loads the group's latest fingerprint from before this Join. Its log ends at last.
func (g *Group) loadFingerprint(last raft.Index) {
	d := g.detector
	g.prints.recovered = last
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.prints {
		if f.Group == g.id && f.Sum >= lineage.SumCommand {
			g.prints.latest = f
		}
	}
}

// Fingerprint is called with committed entries, before they are applied.
func (g *Group) Fingerprint(entries []raft.Entry) {
	p := &g.prints
	for i := 0; i < len(entries) && entries[len(entries)-1].Term > p.latest.Term; i++ {
		switch e := &entries[i]; {
		case e.Term <= p.latest.Term:
		case e.Type == raft.EntryNoop:
			p.next = e.Index + 1
			g.recordFingerprint(lineage.FingerprintOf(g.id, e))
		case e.Index == p.next && e.Type != raft.EntryCommand:
			p.next++
		case e.Index == p.next:
			p.latest = lineage.FingerprintOf(g.id, e)
			g.recordFingerprint(p.latest)
		}
	}
}

func (g *Group) recordFingerprint(f lineage.Fingerprint) {
	if len(g.raft.Configuration().Members) > 1 {
		g.detector.storeFingerprint(f, f.Index <= g.prints.recovered)
	}
}

// storeFingerprint adds f to the fingerprints that handshakes compare, and drops the oldest at the limit. If its entry
// was recovered from the WAL, the handshakes since the start have missed it, so it is compared with their fingerprints
// now.
func (d *Detector) storeFingerprint(f lineage.Fingerprint, recovered bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.Contains(d.prints, f) {
		return
	}
	d.prints, d.dirty = append(d.prints[max(0, len(d.prints)+1-lineage.FingerprintsMax/2):], f), true
	for i := 0; recovered && i < len(d.peerPrints); i++ {
		d.compare(f, &d.peerPrints[i])
	}
}

// Fingerprints implements stamp.Tracker.
func (d *Detector) Fingerprints() []lineage.Fingerprint {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := slices.Clone(d.prints)
	for _, c := range d.commits[:min(len(d.commits), lineage.FingerprintsMax/2)] {
		all = append(all, lineage.Fingerprint{Group: c.Group, Term: c.Term, Index: c.Index, Sum: lineage.SumPosition})
	}
	return all
}

// Compare implements stamp.Tracker.
func (d *Detector) Compare(peer raft.NodeID, prints []lineage.Fingerprint) {
	own, theirs := d.Fingerprints(), peerPrints{peer, prints}
	if !lineage.Compare(lineage.OfFingerprints(own...), lineage.OfFingerprints(prints...)).Is(lineage.Forked) {
		own = nil // the search for the forked groups would hold the lock for long
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.forks = slices.DeleteFunc(d.forks, func(f fork) bool { return f.peer == peer }) // it may have been replaced
	for _, f := range own {
		d.compare(f, &theirs)
	}
	for _, f := range d.unsaved {
		d.compareUnsaved(f, &theirs)
	}
	d.forked.Store(len(d.forks) > 0)
	d.peerPrints = slices.DeleteFunc(d.peerPrints, func(p peerPrints) bool { return p.peer == peer })
	d.peerPrints = append(d.peerPrints[max(0, len(d.peerPrints)+1-peerStampsMax):], theirs)
}

// compare records a fork if own conflicts with one of theirs. The caller holds mu.
func (d *Detector) compare(own lineage.Fingerprint, theirs *peerPrints) {
	if areForked(own, theirs.prints...) {
		theirs.prints = withoutGroup(theirs.prints, own.Group)
		d.forks = append(d.forks[max(0, len(d.forks)+1-commitsMax):], fork{theirs.peer, own.Group, forkProven})
		d.forked.Store(true)
	}
}

func areForked(own lineage.Fingerprint, theirs ...lineage.Fingerprint) bool {
	return lineage.Compare(lineage.OfFingerprints(own), lineage.OfFingerprints(theirs...)).Is(lineage.Forked)
}

func withoutGroup(prints []lineage.Fingerprint, id raft.GroupID) []lineage.Fingerprint {
	return slices.DeleteFunc(prints, func(f lineage.Fingerprint) bool { return f.Group == id })
}

// isFromForkedLeader reports whether m is from the leader of a log that has forked from this one. Only the member that
// would follow stops, so one of the two logs stays available.
func (g *Group) isFromForkedLeader(from raft.NodeID, m raft.Message) bool {
	request, ok := m.(raft.AppendEntries)
	if !ok {
		return false
	}
	// The leader's first command may be later than the handshake.
	if hasOtherEntry(&request, g.prints.latest) || hasOtherEntry(&request, g.prints.unsaved) {
		return true
	}
	return g.detector.forked.Load() && request.Term >= g.raft.Term() && g.IsForkedFrom(from)
}

// hasOtherEntry reports whether a request has an entry with the index and the term of own, but with another content.
func hasOtherEntry(request *raft.AppendEntries, own lineage.Fingerprint) bool {
	i := own.Index - request.PrevLogIndex
	if own.Index <= request.PrevLogIndex || i > raft.Index(len(request.Entries)) {
		return false
	}
	e := &request.Entries[i-1]
	return e.Term == own.Term && lineage.FingerprintOf(own.Group, e) != own
}

// IsForkedFrom reports whether a peer has committed different entries. Its digests then differ although neither state
// machine is faulty, and ErrDiverged would cause the only copy of a lost write to be replaced.
func (g *Group) IsForkedFrom(peer raft.NodeID) bool {
	d := g.detector
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.findFork(peer, g.id) != nil
}

// findFork returns nil if there is none. The caller holds mu.
func (d *Detector) findFork(peer raft.NodeID, group raft.GroupID) *fork {
	for i := range d.forks {
		if f := &d.forks[i]; f.peer == peer && f.group == group {
			return f
		}
	}
	return nil
}
