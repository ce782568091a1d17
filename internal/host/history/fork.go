package history

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// A reverted member forgets its vote, so the next election often repeats a term. Both histories then have entries with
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
	y := g.history
	g.prints.recovered = last
	y.mu.Lock()
	defer y.mu.Unlock()
	for _, f := range y.prints {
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
		g.history.storeFingerprint(f, f.Index <= g.prints.recovered)
	}
}

// storeFingerprint adds f. If its entry was recovered from the WAL, earlier handshakes missed it, so it is compared
// now.
func (y *History) storeFingerprint(f lineage.Fingerprint, recovered bool) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if slices.Contains(y.prints, f) {
		return
	}
	y.prints, y.dirty = append(y.prints[max(0, len(y.prints)+1-lineage.FingerprintsMax/2):], f), true
	for i := 0; recovered && i < len(y.peerPrints); i++ {
		y.compare(f, &y.peerPrints[i])
	}
}

// Fingerprints implements stamp.Tracker.
func (y *History) Fingerprints() []lineage.Fingerprint {
	y.mu.Lock()
	defer y.mu.Unlock()
	all := slices.Clone(y.prints)
	for _, c := range y.commits[:min(len(y.commits), lineage.FingerprintsMax/2)] {
		all = append(all, lineage.Fingerprint{Group: c.Group, Term: c.Term, Index: c.Index, Sum: lineage.SumPosition})
	}
	return all
}

// Compare implements stamp.Tracker.
func (y *History) Compare(peer raft.NodeID, prints []lineage.Fingerprint) {
	own, theirs := y.Fingerprints(), peerPrints{peer, prints}
	if !lineage.Compare(lineage.OfFingerprints(own...), lineage.OfFingerprints(prints...)).Is(lineage.Forked) {
		own = nil // the search for the forked groups would hold the lock for long
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	y.forks = slices.DeleteFunc(y.forks, func(f fork) bool { return f.peer == peer }) // it may have been replaced
	for _, f := range own {
		y.compare(f, &theirs)
	}
	for _, f := range y.unsaved {
		y.compareUnsaved(f, &theirs)
	}
	y.forked.Store(len(y.forks) > 0)
	y.peerPrints = slices.DeleteFunc(y.peerPrints, func(p peerPrints) bool { return p.peer == peer })
	y.peerPrints = append(y.peerPrints[max(0, len(y.peerPrints)+1-peerStampsMax):], theirs)
}

// compare records a fork if own conflicts with one of theirs. The caller holds mu.
func (y *History) compare(own lineage.Fingerprint, theirs *peerPrints) {
	if areForked(own, theirs.prints...) {
		theirs.prints = withoutGroup(theirs.prints, own.Group)
		y.forks = append(y.forks[max(0, len(y.forks)+1-commitsMax):], fork{theirs.peer, own.Group, forkProven})
		y.forked.Store(true)
	}
}

func areForked(own lineage.Fingerprint, theirs ...lineage.Fingerprint) bool {
	return lineage.Compare(lineage.OfFingerprints(own), lineage.OfFingerprints(theirs...)).Is(lineage.Forked)
}

func withoutGroup(prints []lineage.Fingerprint, id raft.GroupID) []lineage.Fingerprint {
	return slices.DeleteFunc(prints, func(f lineage.Fingerprint) bool { return f.Group == id })
}

// isFromForkedLeader reports whether m is from the leader of another history. Only the member that would follow stops,
// so one of the two histories stays available.
func (g *Group) isFromForkedLeader(from raft.NodeID, m raft.Message) bool {
	request, ok := m.(raft.AppendEntries)
	if !ok {
		return false
	}
	// The leader's first command may be later than the handshake.
	if hasOtherEntry(&request, g.prints.latest) || hasOtherEntry(&request, g.prints.unsaved) {
		return true
	}
	return g.history.forked.Load() && request.Term >= g.raft.Term() && g.IsForkedFrom(from)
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
	y := g.history
	y.mu.Lock()
	defer y.mu.Unlock()
	return y.findFork(peer, g.id) != nil
}

// findFork returns nil if there is none. The caller holds mu.
func (y *History) findFork(peer raft.NodeID, group raft.GroupID) *fork {
	for i := range y.forks {
		if f := &y.forks[i]; f.peer == peer && f.group == group {
			return f
		}
	}
	return nil
}
