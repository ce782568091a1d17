package record

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// topic is what a trail follows. Several can go together. For each topic there is a method of trails that weighs a
// happening by it.
type topic uint8

const (
	aboutEntry    topic = 1 << iota // an index: who wrote the entry, sent it, has it, commits it
	aboutElection                   // a term: candidates, votes, what of them is durable
	aboutHistory                    // a register: its reads and writes, and who led
	aboutDisk                       // a member's saves, crashes, snapshots and starts
	aboutMembers                    // the last things that members did, and configurations
	aboutWaiting                    // the last thing that each member did

	aboutEntryOrElection // an entry if the failure names one, or else a term
)

// entry weighs by the entry at an index and the one before it: who has it, who sends it, who commits it.
func (t *trails) entry(h *Happening) (int, string) {
	i := t.at.Index
	switch h.Kind {
	case TraceSaved:
		return t.entrySaved(h, i)
	case TraceArrive, TraceLost:
		return t.entrySent(h, i)
	case TraceEvent:
		switch h.Event.Kind {
		case raft.EventLeader:
			return central, ""
		case raft.EventTruncated:
			if h.Index <= i {
				return central, ""
			}
		case raft.EventInstalled:
			if h.Index+1 >= i {
				return central, ""
			}
		case raft.EventConfiguration:
			switch {
			case t.members && t.involves(h.Node):
				return central, ""
			case h.Index == i:
				return bearing, ""
			}
		case raft.EventQuorumLost:
			return aside, ""
		}
	case TraceState:
		if h.Status.Commit >= i && t.commit[h.Node] < i {
			return central, ""
		}
	case TraceRest:
		if t.involves(h.Node) {
			return central, ""
		}
		if h.Index >= i {
			return bearing, ""
		}
	case TraceDeath, TraceStart:
		if h.Incarnation == 1 || t.last[h.Node]+1 < i && !t.involves(h.Node) {
			return 0, ""
		}
		if t.involves(h.Node) {
			return central, ""
		}
		return bearing, ""
	case TraceEnd:
		if h.Index == i && h.op.Outcome == OutcomeApplied {
			return bearing, ""
		}
	}
	return 0, ""
}

func (t *trails) entrySaved(h *Happening, i raft.Index) (weight int, note string) {
	for _, s := range h.Saves {
		if n := len(s.entries); n > 0 && s.entries[0].Index <= i && s.entries[n-1].Index < i && t.logs[h.Node][i] != 0 {
			weight, note = central, fmt.Sprintf("%d:t%d is gone from its disk", i, t.logs[h.Node][i])
		}
		for n, at := range s.entries {
			switch has := t.logs[h.Node][at.Index]; at.Index {
			case i:
				weight = central
				note = t.replaces(has, at)
				before := t.logs[h.Node][i-1]
				if n > 0 {
					before = s.entries[n-1].Term
				}
				if odd := t.behind(at, before); odd != "" {
					note = strings.TrimPrefix(note+"; "+odd, "; ")
				}
			case i - 1:
				weight = max(weight, bearing)
				if odd := t.replaces(has, at); odd != "" {
					weight, note = central, odd
				}
			}
		}
		if s.reset || s.first > i && weight == 0 && t.once(bearing, fmt.Sprint("first", h.Node)) == bearing {
			weight = max(weight, bearing)
		}
	}
	return weight, note
}

// behind says which entry is before this one, if that differs between members or may matter.
func (t *trails) behind(at EntryAt, before raft.Term) string {
	first, known := t.before[at.Term]
	if !known {
		t.before[at.Term], first = before, before
	}
	if before == 0 || before == first && at.Term == before {
		return ""
	}
	return fmt.Sprintf("%d:t%d is behind %d:t%d here", at.Index, at.Term, at.Index-1, before)
}

func (t *trails) replaces(has raft.Term, at EntryAt) string {
	if has == 0 || has == at.Term {
		return ""
	}
	return fmt.Sprintf("%d:t%d replaces %d:t%d", at.Index, at.Term, at.Index, has)
}

func (t *trails) entrySent(h *Happening, i raft.Index) (int, string) {
	switch m := h.msg.(type) {
	case raft.AppendEntries:
		has := slices.ContainsFunc(h.entries, func(p EntryAt) bool { return p.Index == i })
		near := m.PrevLogIndex == i || slices.ContainsFunc(h.entries, func(p EntryAt) bool { return p.Index+1 == i })
		if h.Kind == TraceLost {
			if has {
				return t.once(bearing, fmt.Sprint("lost", h.Node, h.To, m.Term)), ""
			}
			return 0, ""
		}
		note := ""
		if own := t.logs[h.Node][m.PrevLogIndex]; own != 0 && own != m.PrevLogTerm {
			note = fmt.Sprintf("n%d's disk has %d:t%d there", h.Node, m.PrevLogIndex, own)
		}
		if has {
			return t.once(central, fmt.Sprint("sent", h.Peer, h.Node, m.Term, note)), note
		}
		if near {
			weight := bearing
			if note != "" {
				weight = central // it is to be rejected
			}
			return t.once(weight, fmt.Sprint("near", h.Peer, h.Node, m.Term, note)), note
		}
	case raft.AppendEntriesReply:
		switch {
		case h.Kind == TraceLost:
		case m.Success && m.MatchIndex >= i:
			return t.once(central, fmt.Sprint("has", h.Peer, h.Node, m.Term)), ""
		case !m.Success && m.PrevLogIndex+1 >= i && m.ConflictIndex <= i:
			return t.once(bearing, fmt.Sprint("lacks", h.Peer, h.Node, m.Term)), ""
		}
	case raft.InstallSnapshot:
		if m.LastIncludedIndex+1 >= i && h.Kind == TraceArrive {
			return t.once(bearing, fmt.Sprint("snapshot", h.Peer, h.Node, m.LastIncludedIndex)), ""
		}
	case raft.TimeoutNow:
		return aside, ""
	}
	return 0, ""
}

// term is the term that the failure is about: the first that it names, or else the last that had a leader.
func (t *trails) term() (last raft.Term) {
	if len(t.about.Terms) > 0 {
		return t.about.Terms[0]
	}
	for _, r := range t.diary.reigns() {
		last = r.term
	}
	return last
}

// election weighs by a term: who stood and voted, what logs the voters had, and what of it was on disk.
func (t *trails) election(h *Happening) (int, string) {
	term := t.term()
	switch h.Kind {
	case TraceEvent:
		switch h.Event.Kind {
		case raft.EventLeader:
			return central, ""
		case raft.EventCandidate, raft.EventVoted, raft.EventVoteRefused:
			if h.Term == term {
				return central, ""
			}
		case raft.EventTransfer, raft.EventTransferEnded, raft.EventQuorumLost:
			return bearing, ""
		}
	case TraceArrive:
		switch m := h.msg.(type) {
		case raft.RequestVote:
			if m.Term == term && !m.PreVote {
				return central, t.longer(h.Node, m)
			}
		case raft.RequestVoteReply:
			if m.Term == term && !m.PreVote {
				return bearing, ""
			}
		case raft.TimeoutNow:
			return bearing, ""
		}
	case TraceSaved:
		was := t.votes[h.Node]
		for _, s := range h.Saves {
			if s.CurrentTerm == term && (was.CurrentTerm != term || was.VotedFor != s.VotedFor) {
				return central, ""
			}
		}
	case TraceDeath, TraceStart:
		if h.Incarnation != 1 {
			return bearing, ""
		}
	}
	return 0, ""
}

// longer says so if a voter's log is more up-to-date than the candidate's (thesis §3.6.1).
func (t *trails) longer(voter raft.NodeID, m raft.RequestVote) string {
	last := t.last[voter]
	if own := t.logs[voter][last]; own > m.LastLogTerm || own == m.LastLogTerm && last > m.LastLogIndex {
		return fmt.Sprintf("n%d's own log ends later, with %d:t%d", voter, last, own)
	}
	return ""
}

// history weighs by registers: calls that read and write them, and who led meanwhile.
func (t *trails) history(h *Happening) (int, string) {
	switch h.Kind {
	case TraceBegin, TraceEnd:
		op := h.op
		switch {
		case op == t.about.call:
			return central, ""
		case op.vain() || op.Control || !t.keys[op.Key] && len(t.keys) > 0:
		case slices.Contains(t.about.Values, op.Value) && (op.Write || op.Outcome == OutcomeApplied):
			return central, ""
		case h.Kind == TraceEnd:
			return bearing, ""
		}
	case TraceEvent:
		switch h.Event.Kind {
		case raft.EventLeader:
			return central, ""
		case raft.EventQuorumLost, raft.EventTransfer, raft.EventTransferEnded:
			return bearing, ""
		}
	case TraceFault:
		return aside, ""
	case TraceArrive:
		if h.At+time.Second < t.now || !t.involves(h.Node) && !t.involves(h.Peer) {
			return 0, ""
		}
		switch m := h.msg.(type) {
		case raft.AppendEntriesReply:
			if m.ReadSeq > 0 {
				return t.once(bearing, fmt.Sprint("confirms", h.Peer, h.Node, m.Term, m.ReadSeq)), ""
			}
		case raft.ReadIndex, raft.ReadIndexReply:
			return bearing, ""
		}
	}
	return 0, ""
}

// disk weighs by what the members keep that the failure names.
func (t *trails) disk(h *Happening) (int, string) {
	if !t.involves(h.Node) && len(t.about.Members) > 0 {
		return 0, ""
	}
	switch h.Kind {
	case TraceDeath, TraceStart, TraceRest:
		if h.Incarnation != 1 {
			return central, ""
		}
	case TraceFault:
		return central, ""
	case TraceSaved:
		for _, s := range h.Saves {
			if s.reset || len(s.entries) > 0 && s.entries[0].Index <= t.last[h.Node] {
				return central, ""
			}
		}
		return bearing, ""
	case TraceEvent:
		switch h.Event.Kind {
		case raft.EventTruncated, raft.EventInstalled, raft.EventStalled:
			return central, ""
		}
	}
	return 0, ""
}

// lasts weighs by the last thing of each kind that each member did.
func (t *trails) lasts(i int, h *Happening) (int, string) {
	if t.until[fmt.Sprint(h.Node, h.Kind)] == i {
		switch h.Kind {
		case TraceStart:
			if h.Incarnation == 1 {
				return aside, ""
			}
			return bearing, ""
		case TraceArrive, TraceEvent, TraceSaved, TraceDeath:
			what := map[string]string{
				TraceArrive: "that it hears", TraceEvent: "of itself", TraceSaved: "on its disk", TraceDeath: "death",
			}
			return central, "the last " + what[h.Kind]
		case TraceLost, TraceRest:
			return bearing, ""
		}
	}
	switch h.Kind {
	case TraceMended:
		return central, ""
	case TraceLinks:
		return bearing, ""
	case TraceBegin:
		if !h.op.Ended {
			return bearing, "it has no end"
		}
	case TraceEvent:
		switch h.Event.Kind {
		case raft.EventLeader:
			return central, ""
		case raft.EventConfiguration, raft.EventCandidate, raft.EventQuorumLost:
			return bearing, ""
		}
		return aside, ""
	}
	return 0, ""
}
