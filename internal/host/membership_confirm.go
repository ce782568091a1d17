package host

import (
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
)

// confirmations holds what voters have reported about the incarnations of leaders. A voter confirms a leader that an
// outdated local configuration records with another incarnation: see raft/incarnation_confirm.go. There is at most one
// raft.Vouch for each member. The shard writes them; Admit and Receive read them.
type confirmations struct {
	list atomic.Pointer[[]raft.Vouch] // copy-on-write; nil: none
}

func (v *confirmations) load() []raft.Vouch {
	if list := v.list.Load(); list != nil {
		return *list
	}
	return nil
}

// incarnationOf returns the incarnation that member m must have, or zero if any is accepted.
func (v *confirmations) incarnationOf(m raft.Member) uint64 {
	for _, entry := range v.load() {
		if entry.ID == m.ID && m.Incarnation != 0 {
			return entry.Incarnation
		}
	}
	return m.Incarnation
}

// set stores a member's confirmation, replacing any earlier one.
func (v *confirmations) set(confirmed raft.Vouch) {
	list := slices.DeleteFunc(slices.Clone(v.load()), func(entry raft.Vouch) bool { return entry.ID == confirmed.ID })
	list = append(list, confirmed)
	v.list.Store(&list)
}

// expire drops the confirmations up to index commit, because the local configuration is now at least as new. It reports
// whether there were any.
func (v *confirmations) expire(commit raft.Index) (expired bool) {
	list := v.load()
	isOld := func(entry raft.Vouch) bool { return entry.Index <= commit }
	if !slices.ContainsFunc(list, isOld) {
		return false
	}
	list = slices.DeleteFunc(slices.Clone(list), isOld)
	if len(list) == 0 {
		v.list.Store(nil)
	} else {
		v.list.Store(&list)
	}
	return true
}

// admittedAsLeaderOnly reports whether a peer was admitted only because a voter has confirmed its incarnation. It may
// then act as this member's leader, and its other messages are dropped.
func (g *Group) admittedAsLeaderOnly(peer raft.NodeID) bool {
	for _, entry := range g.confirmations.load() {
		if entry.ID == peer {
			m, _ := g.knownMembers().Member(peer)
			return m.Incarnation != 0 && m.Incarnation != entry.Incarnation
		}
	}
	return false
}

// isReplication reports whether m is a message with which a leader replicates to its followers.
func isReplication(m raft.Message) bool {
	switch m.(type) {
	case raft.AppendEntries, raft.InstallSnapshot:
		return true
	default:
		return false
	}
}
