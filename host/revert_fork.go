package host

import (
	"cmp"
	"errors"
	"hash/crc32"
	"slices"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// A reverted member forgets its vote, so the next election often repeats a term. Both histories then have entries with
// the same index and term, which Raft assumes to be equal. Nor does Raft notice if a snapshot of one replaces the
// other. So each handshake compares some committed entries: the last one, and the no-op and the first command of recent
// terms. A command's header has a random number, so it differs between two elections.

// The kinds of fingerprints, in the upper half of Sum.
const (
	printCommit  = 0
	printNoop    = 1 << 32
	printCommand = 2 << 32 // with the CRC of its data
)

// fingerprinter finds the first entries of each term. Owned by the shard.
type fingerprinter struct {
	latest    stamp.Fingerprint // the latest fingerprint of a command
	next      raft.Index        // if a command has this index, it is the first of its term
	recovered raft.Index        // the end of the log at Join
}

// fork records that a peer has committed different entries in a group than this member.
type fork struct {
	peer  raft.NodeID
	group raft.GroupID
}

// peerPrints are the fingerprints of a peer's last handshake.
type peerPrints struct {
	peer   raft.NodeID
	prints []stamp.Fingerprint
}

func fingerprintOf(group raft.GroupID, e *raft.Entry) stamp.Fingerprint {
	f := stamp.Fingerprint{Group: group, Term: e.Term, Index: e.Index, Sum: printNoop}
	if e.Type != raft.EntryNoop {
		f.Sum = printCommand | uint64(crc32.ChecksumIEEE(e.Data))
	}
	return f
}

// conflicts reports whether no log can have both entries.
func conflicts(a, b stamp.Fingerprint) bool {
	switch {
	case a.Group != b.Group:
		return false
	case a.Term != b.Term:
		return cmp.Compare(a.Term, b.Term) != cmp.Compare(a.Index, b.Index)
	}
	return a.Sum != printCommit && a.Sum>>32 == b.Sum>>32 && a != b
}

// loadFingerprint loads the group's latest fingerprint from before this Join. Its log ends at last.
func (g *shardSide) loadFingerprint(last raft.Index) {
	y := &g.host.history
	if g.prints.recovered = last; last == 0 {
		y.forget(g.id) // a crash after Remove may have left some
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	for _, f := range y.prints {
		if f.Group == g.id && f.Sum >= printCommand {
			g.prints.latest = f
		}
	}
}

// fingerprint is called with committed entries, before they are applied.
func (g *shardSide) fingerprint(entries []raft.Entry) {
	p := &g.prints
	for i := 0; i < len(entries) && entries[len(entries)-1].Term > p.latest.Term; i++ {
		switch e := &entries[i]; {
		case e.Term <= p.latest.Term:
		case e.Type == raft.EntryNoop:
			p.next = e.Index + 1
			g.recordFingerprint(fingerprintOf(g.id, e))
		case e.Index == p.next && e.Type != raft.EntryCommand:
			p.next++
		case e.Index == p.next:
			p.latest = fingerprintOf(g.id, e)
			g.recordFingerprint(p.latest)
		}
	}
}

func (g *shardSide) recordFingerprint(f stamp.Fingerprint) {
	if len(g.raft.Configuration().Members) > 1 {
		g.host.history.storeFingerprint(f, f.Index <= g.prints.recovered)
	}
}

// storeFingerprint adds f. If its entry was recovered from the WAL, earlier handshakes missed it, so it is compared
// now.
func (y *history) storeFingerprint(f stamp.Fingerprint, recovered bool) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if slices.Contains(y.prints, f) {
		return
	}
	y.prints, y.dirty = append(y.prints[max(0, len(y.prints)+1-stamp.FingerprintsMax/2):], f), true
	for i := 0; recovered && i < len(y.peerPrints); i++ {
		y.compare(f, &y.peerPrints[i])
	}
}

// Fingerprints implements stamp.Tracker.
func (y *history) Fingerprints() []stamp.Fingerprint {
	y.mu.Lock()
	defer y.mu.Unlock()
	all := slices.Clone(y.prints)
	for _, c := range y.commits[:min(len(y.commits), stamp.FingerprintsMax/2)] {
		all = append(all, stamp.Fingerprint{Group: c.Group, Term: c.Term, Index: c.Index, Sum: printCommit})
	}
	return all
}

// Compare implements stamp.Tracker.
func (y *history) Compare(peer raft.NodeID, prints []stamp.Fingerprint) {
	own, theirs := y.Fingerprints(), peerPrints{peer, prints}
	y.mu.Lock()
	defer y.mu.Unlock()
	y.forks = slices.DeleteFunc(y.forks, func(f fork) bool { return f.peer == peer }) // it may have been replaced
	for _, f := range own {
		y.compare(f, &theirs)
	}
	y.peerPrints = slices.DeleteFunc(y.peerPrints, func(p peerPrints) bool { return p.peer == peer })
	y.peerPrints = append(y.peerPrints[max(0, len(y.peerPrints)+1-peerStampsMax):], theirs)
}

// compare records a fork if own conflicts with one of theirs. The caller holds mu.
func (y *history) compare(own stamp.Fingerprint, theirs *peerPrints) {
	if slices.ContainsFunc(theirs.prints, func(f stamp.Fingerprint) bool { return conflicts(own, f) }) {
		theirs.prints = withoutGroup(theirs.prints, own.Group)
		y.forks = append(y.forks[max(0, len(y.forks)+1-commitsMax):], fork{theirs.peer, own.Group})
		y.forked.Store(true)
	}
}

func withoutGroup(prints []stamp.Fingerprint, id raft.GroupID) []stamp.Fingerprint {
	return slices.DeleteFunc(prints, func(f stamp.Fingerprint) bool { return f.Group == id })
}

// dropForks forgets the forks of other members once the group has a leader, which stops them. They may then remove the
// group, join it again and lead it, all without a new handshake.
func (g *shardSide) dropForks() {
	y, leader := &g.host.history, g.raft.Leader()
	if !y.forked.Load() || leader == 0 {
		return
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	y.forks = slices.DeleteFunc(y.forks, func(f fork) bool { return f.group == g.id && f.peer != leader })
	y.forked.Store(len(y.forks) > 0)
}

// isFromForkedLeader reports whether m is from the leader of another history. Only the member that would follow stops,
// so one of the two histories stays available.
func (g *shardSide) isFromForkedLeader(from raft.NodeID, m raft.Message) bool {
	request, ok := m.(raft.AppendEntries)
	if !ok {
		return false
	}
	// The leader's first command may be later than the handshake.
	own := g.prints.latest
	i := own.Index - request.PrevLogIndex
	if own.Index > request.PrevLogIndex && i <= raft.Index(len(request.Entries)) {
		if e := &request.Entries[i-1]; e.Term == own.Term && fingerprintOf(g.id, e) != own {
			return true
		}
	}
	return g.host.history.forked.Load() && request.Term >= g.raft.Term() && g.isForkedFrom(from)
}

// If none of its peers can detect it, a reverted member may help to elect a leader that is missing a committed entry. A
// member that still has the entry must then keep it. The core rejects such a leader, but it forgets its commit index at
// a restart. So the history stores a recent one, which the host enforces until the core has caught up with it.

// ErrLostWrite is wrapped, with ErrFailed, if this member has committed entries that the leader is missing.
var ErrLostWrite = datadir.ErrLostWrite

// commitsMax bounds the groups whose commit index is stored. Further ones forget it at a restart.
const commitsMax = 1 << 16

// knownCommit is a group's commit index in the history. Owned by the shard.
type knownCommit struct {
	datadir.Commit
	log *raft.LogState // as recovered; nil once the core knows that Commit is committed
}

func (y *history) findCommit(id raft.GroupID) (int, bool) {
	return slices.BinarySearchFunc(y.commits, id, func(c datadir.Commit, id raft.GroupID) int {
		return cmp.Compare(c.Group, id)
	})
}

// loadCommit loads the commit index from before this Join.
func (g *shardSide) loadCommit(log raft.LogState) {
	y := &g.host.history
	y.mu.Lock()
	defer y.mu.Unlock()
	i, ok := y.findCommit(g.id)
	if ok && directory.Holds(log, snapshot.Meta{Index: y.commits[i].Index, Term: y.commits[i].Term}) {
		log.Runs = slices.Clone(log.Runs)
		g.known = knownCommit{y.commits[i], &log}
	}
}

// recordCommit copies the core's commit index to the history.
func (g *shardSide) recordCommit() {
	index, term := g.raft.DurableCommit()
	if index <= g.known.Index {
		return
	}
	c := datadir.Commit{Group: g.id, Index: index, Term: term, KnownIn: g.raft.Term()}
	g.known = knownCommit{Commit: c}
	if len(g.raft.Configuration().Members) > 1 {
		g.host.history.storeCommit(c)
	}
}

func (y *history) storeCommit(c datadir.Commit) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if i, ok := y.findCommit(c.Group); ok {
		y.commits[i], y.dirty = c, true
	} else if len(y.commits) < commitsMax {
		y.commits, y.dirty = slices.Insert(y.commits, i, c), true
	}
}

// contradicts reports whether m proves that a leader is missing an entry that was committed before this Join.
func (k *knownCommit) contradicts(m raft.Message) bool {
	if k.log == nil {
		return false
	}
	request, ok := m.(raft.AppendEntries)
	if !ok || request.Term < k.KnownIn { // a leader of an earlier term need not have it
		return false
	}
	differs := func(i raft.Index, t raft.Term) bool {
		return k.log.First <= i && i <= k.Index && !directory.Holds(*k.log, snapshot.Meta{Index: i, Term: t})
	}
	return differs(request.PrevLogIndex, request.PrevLogTerm) ||
		slices.ContainsFunc(request.Entries, func(e raft.Entry) bool { return differs(e.Index, e.Term) })
}

func isIncompleteLeader(err error) bool {
	var violation *raft.SafetyError
	return errors.As(err, &violation) && violation.Property == "Leader Completeness"
}

// stopOnLostWrite stops the group, now and at all later starts, because leader is missing committed entries.
func (g *shardSide) stopOnLostWrite(leader raft.NodeID) {
	y := &g.host.history
	lost := datadir.LostWrite{Group: g.id, Leader: leader, Committed: max(g.known.Index, g.raft.Status().CommitIndex)}
	y.markerMu.Lock()
	if len(y.stopped.LostWrites) < commitsMax {
		y.stopped.LostWrites = append(y.stopped.LostWrites, lost)
		y.writeMarker()
	}
	y.markerMu.Unlock()
	g.fail(lost.Err(y.host.config.Dir))
}

// checkLostWrite fails for a group that stopOnLostWrite has stopped.
func (y *history) checkLostWrite(id raft.GroupID) error {
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	for _, lost := range y.stopped.LostWrites {
		if lost.Group == id {
			return errorf("%w: %w", ErrFailed, lost.Err(y.host.config.Dir))
		}
	}
	return nil
}

// forget drops the history of a removed group.
func (y *history) forget(id raft.GroupID) {
	y.mu.Lock()
	if i, ok := y.findCommit(id); ok {
		y.commits, y.dirty = slices.Delete(y.commits, i, i+1), true
	}
	y.prints = withoutGroup(y.prints, id)
	for i := range y.peerPrints {
		y.peerPrints[i].prints = withoutGroup(y.peerPrints[i].prints, id)
	}
	y.forks = slices.DeleteFunc(y.forks, func(f fork) bool { return f.group == id })
	y.mu.Unlock()
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if i := slices.IndexFunc(y.stopped.LostWrites, func(l datadir.LostWrite) bool { return l.Group == id }); i >= 0 {
		y.stopped.LostWrites = slices.Delete(y.stopped.LostWrites, i, i+1)
		y.writeMarker()
	}
}
