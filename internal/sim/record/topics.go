package record

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// topic is a bit set of what a trail follows. For each topic, a method of trailBuilder weighs the relevance of an
// event.
type topic uint8

const (
	aboutEntry    topic = 1 << iota // an index: who wrote the entry, sent it, has it, commits it
	aboutElection                   // a term: candidates, votes, and their durability
	aboutHistory                    // a register: its reads and writes, and who led
	aboutDisk                       // a member's saves, crashes, snapshots and starts
	aboutMembers                    // the members' latest actions, and configurations
	aboutWaiting                    // each member's latest action

	aboutEntryOrElection // an entry if the failure names one, or else a term
)

// entry weighs an event by its relevance to the failure's entry and the one before it: who has, sends or commits it.
func (t *trailBuilder) entry(h *Happening) (int, string) {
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
				return relevant, ""
			}
		case raft.EventQuorumLost:
			return minor, ""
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
			return relevant, ""
		}
	case TraceDeath, TraceStart:
		if h.Incarnation == 1 || t.last[h.Node]+1 < i && !t.involves(h.Node) {
			return 0, ""
		}
		if t.involves(h.Node) {
			return central, ""
		}
		return relevant, ""
	case TraceEnd:
		if h.Index == i && h.op.Outcome == OutcomeApplied {
			return relevant, ""
		}
	}
	return 0, ""
}

func (t *trailBuilder) entrySaved(h *Happening, i raft.Index) (weight int, note string) {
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
				if anomaly := t.predecessorNote(at, before); anomaly != "" {
					note = strings.TrimPrefix(note+"; "+anomaly, "; ")
				}
			case i - 1:
				weight = max(weight, relevant)
				if anomaly := t.replaces(has, at); anomaly != "" {
					weight, note = central, anomaly
				}
			}
		}
		if s.reset || s.first > i && weight == 0 && t.once(relevant, fmt.Sprint("first", h.Node)) == relevant {
			weight = max(weight, relevant)
		}
	}
	return weight, note
}

// predecessorNote returns a remark such as "7:t3 is behind 6:t2 here", for a member that saves the entry at, after one
// of term before. It returns "" if both have one term, as in the first log that saved the entry: Log Matching is then
// not in question.
func (t *trailBuilder) predecessorNote(at EntryAt, before raft.Term) string {
	first, known := t.before[at.Term]
	if !known {
		t.before[at.Term], first = before, before
	}
	if before == 0 || before == first && at.Term == before {
		return ""
	}
	return fmt.Sprintf("%d:t%d is behind %d:t%d here", at.Index, at.Term, at.Index-1, before)
}

func (t *trailBuilder) replaces(has raft.Term, at EntryAt) string {
	if has == 0 || has == at.Term {
		return ""
	}
	return fmt.Sprintf("%d:t%d replaces %d:t%d", at.Index, at.Term, at.Index, has)
}

func (t *trailBuilder) entrySent(h *Happening, i raft.Index) (int, string) {
	switch m := h.msg.(type) {
	case raft.AppendEntries:
		has := slices.ContainsFunc(h.entries, func(p EntryAt) bool { return p.Index == i })
		near := m.PrevLogIndex == i || slices.ContainsFunc(h.entries, func(p EntryAt) bool { return p.Index+1 == i })
		if h.Kind == TraceLost {
			if has {
				return t.once(relevant, fmt.Sprint("lost", h.Node, h.To, m.Term)), ""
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
			weight := relevant
			if note != "" {
				weight = central // it should be rejected
			}
			return t.once(weight, fmt.Sprint("near", h.Peer, h.Node, m.Term, note)), note
		}
	case raft.AppendEntriesReply:
		switch {
		case h.Kind == TraceLost:
		case m.Success && m.MatchIndex >= i:
			return t.once(central, fmt.Sprint("has", h.Peer, h.Node, m.Term)), ""
		case !m.Success && m.PrevLogIndex+1 >= i && m.ConflictIndex <= i:
			return t.once(relevant, fmt.Sprint("lacks", h.Peer, h.Node, m.Term)), ""
		}
	case raft.InstallSnapshot:
		if m.LastIncludedIndex+1 >= i && h.Kind == TraceArrive {
			return t.once(relevant, fmt.Sprint("snapshot", h.Peer, h.Node, m.LastIncludedIndex)), ""
		}
	case raft.TimeoutNow:
		return minor, ""
	}
	return 0, ""
}

// term returns the term that the failure concerns: the first that it names, or else the last that had a leader.
func (t *trailBuilder) term() (last raft.Term) {
	if len(t.about.Terms) > 0 {
		return t.about.Terms[0]
	}
	for _, r := range t.diary.leaderships() {
		last = r.term
	}
	return last
}

// election weighs an event by its relevance to a term: who campaigned and voted, the voters' logs, and what was
// durable.
func (t *trailBuilder) election(h *Happening) (int, string) {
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
			return relevant, ""
		}
	case TraceArrive:
		switch m := h.msg.(type) {
		case raft.RequestVote:
			if m.Term == term && !m.PreVote {
				return central, t.voterAheadNote(h.Node, m)
			}
		case raft.RequestVoteReply:
			if m.Term == term && !m.PreVote {
				return relevant, ""
			}
		case raft.TimeoutNow:
			return relevant, ""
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
			return relevant, ""
		}
	}
	return 0, ""
}

// voterAheadNote returns a note if a voter's log is more up to date than the candidate's (thesis §3.6.1).
func (t *trailBuilder) voterAheadNote(voter raft.NodeID, m raft.RequestVote) string {
	last := t.last[voter]
	if own := t.logs[voter][last]; own > m.LastLogTerm || own == m.LastLogTerm && last > m.LastLogIndex {
		return fmt.Sprintf("n%d's own log ends later, with %d:t%d", voter, last, own)
	}
	return ""
}

// history weighs an event by its relevance to registers: calls that read and write them, and who led meanwhile.
func (t *trailBuilder) history(h *Happening) (int, string) {
	switch h.Kind {
	case TraceBegin, TraceEnd:
		op := h.op
		switch {
		case op == t.about.call:
			return central, ""
		case op.isNoOp() || op.Control || !t.keys[op.Key] && len(t.keys) > 0:
		case slices.Contains(t.about.Values, op.Value) && (op.Write || op.Outcome == OutcomeApplied):
			return central, ""
		case h.Kind == TraceEnd:
			return relevant, ""
		}
	case TraceEvent:
		switch h.Event.Kind {
		case raft.EventLeader:
			return central, ""
		case raft.EventQuorumLost, raft.EventTransfer, raft.EventTransferEnded:
			return relevant, ""
		}
	case TraceFault:
		return minor, ""
	case TraceArrive:
		if h.At+time.Second < t.now || !t.involves(h.Node) && !t.involves(h.Peer) {
			return 0, ""
		}
		switch m := h.msg.(type) {
		case raft.AppendEntriesReply:
			if m.ReadSeq > 0 {
				return t.once(relevant, fmt.Sprint("confirms", h.Peer, h.Node, m.Term, m.ReadSeq)), ""
			}
		case raft.ReadIndex, raft.ReadIndexReply:
			return relevant, ""
		}
	}
	return 0, ""
}

// disk weighs an event by its relevance to the storage of the members that the failure names.
func (t *trailBuilder) disk(h *Happening) (int, string) {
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
		return relevant, ""
	case TraceEvent:
		switch h.Event.Kind {
		case raft.EventTruncated, raft.EventInstalled, raft.EventStalled:
			return central, ""
		}
	}
	return 0, ""
}

// latest gives weight to each member's latest event of each kind.
func (t *trailBuilder) latest(i int, h *Happening) (int, string) {
	if t.lastEvent[fmt.Sprint(h.Node, h.Kind)] == i {
		switch h.Kind {
		case TraceStart:
			if h.Incarnation == 1 {
				return minor, ""
			}
			return relevant, ""
		case TraceArrive, TraceEvent, TraceSaved, TraceDeath:
			what := map[string]string{
				TraceArrive: "that it hears", TraceEvent: "of itself", TraceSaved: "on its disk", TraceDeath: "death",
			}
			return central, "the last " + what[h.Kind]
		case TraceLost, TraceRest:
			return relevant, ""
		}
	}
	switch h.Kind {
	case TraceMended:
		return central, ""
	case TraceLinks:
		return relevant, ""
	case TraceBegin:
		if !h.op.Ended {
			return relevant, "it has no end"
		}
	case TraceEvent:
		switch h.Event.Kind {
		case raft.EventLeader:
			return central, ""
		case raft.EventConfiguration, raft.EventCandidate, raft.EventQuorumLost:
			return relevant, ""
		}
		return minor, ""
	}
	return 0, ""
}
