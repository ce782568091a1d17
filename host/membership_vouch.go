package host

import (
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
)

// vouch holds what voters have reported about the incarnations of leaders. A voter vouches for a leader that an
// outdated local configuration records with another incarnation: see raft/vouch.go. There is at most one Vouch for each
// member. The shard writes them; Admit and Receive read them.
type vouch struct {
	words atomic.Pointer[[]raft.Vouch] // copy-on-write; nil: none
}

func (v *vouch) load() []raft.Vouch {
	if words := v.words.Load(); words != nil {
		return *words
	}
	return nil
}

// folder returns the incarnation that member m must have, or zero if any will do.
func (v *vouch) folder(m raft.Member) uint64 {
	for _, of := range v.load() {
		if of.ID == m.ID && m.Incarnation != 0 {
			return of.Incarnation
		}
	}
	return m.Incarnation
}

// keep stores a member's Vouch, and replaces its earlier one.
func (v *vouch) keep(said raft.Vouch) {
	words := slices.DeleteFunc(slices.Clone(v.load()), func(of raft.Vouch) bool { return of.ID == said.ID })
	words = append(words, said)
	v.words.Store(&words)
}

// end forgets every Vouch up to entry commit, because the configuration here is as new. It reports whether there
// was any.
func (v *vouch) end(commit raft.Index) (ended bool) {
	words := v.load()
	isOld := func(of raft.Vouch) bool { return of.Index <= commit }
	if !slices.ContainsFunc(words, isOld) {
		return false
	}
	if words = slices.DeleteFunc(slices.Clone(words), isOld); len(words) == 0 {
		v.words.Store(nil)
	} else {
		v.words.Store(&words)
	}
	return true
}

// vouchedFor records the incarnation under which a voter knows its leader. Of two Vouches for one member, the one with
// the later entry counts.
func (g *Group) vouchedFor(said raft.Vouch) {
	m, _ := g.knownMembers().Member(said.ID)
	if m.Incarnation == 0 || m.Incarnation == said.Incarnation {
		return // Admit accepts this incarnation already
	}
	for _, of := range g.vouch.load() {
		if of.ID == said.ID && of.Index >= said.Index {
			return
		}
	}
	g.vouch.keep(said)
	g.host.transport.Recheck() // the former incarnation may be connected, and must be rejected now
}

// leadsOnly reports whether a peer was accepted only because a voter has vouched for it. Then it may lead this
// member, and nothing else that it says counts.
func (g *Group) leadsOnly(peer raft.NodeID) bool {
	for _, of := range g.vouch.load() {
		if of.ID == peer {
			m, _ := g.knownMembers().Member(peer)
			return m.Incarnation != 0 && m.Incarnation != of.Incarnation
		}
	}
	return false
}

// isLeaders reports whether m is a message by which a leader brings its followers forward.
func isLeaders(m raft.Message) bool {
	switch m.(type) {
	case raft.AppendEntries, raft.InstallSnapshot:
		return true
	default:
		return false
	}
}
