package record

import (
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// Happening is an event: a trace line, plus the message, saves or call that a trail needs.
type Happening struct {
	TraceLine
	msg     raft.Message // the message that is sent, arrives or is lost, without its entries
	entries []EntryAt    // of an AppendEntries
	Event   raft.Event
	Saves   []saved
	op      *Call
}

// saved is a WAL write, without the entries' data.
type saved struct {
	raft.HardState
	first   raft.Index
	reset   bool
	entries []EntryAt
}

func positionsOf(es []raft.Entry) (ps []EntryAt) {
	for i := range es {
		ps = append(ps, EntryAt{es[i].Index, es[i].Term})
	}
	return ps
}

// SavedOf returns what a batch saves, without the entries' data.
func SavedOf(batch []wal.Save) (ss []saved) {
	for i := range batch {
		s := &batch[i]
		ss = append(ss, saved{HardState: s.HardState, first: s.First, reset: s.Reset, entries: positionsOf(s.Entries)})
	}
	return ss
}

// Diary is the list of all events of a run. It is kept only if a story is requested.
type Diary struct {
	all   []Happening
	Sends map[uint64]int // the index in all of each message's send event, by message ID
}

// add records an event. It retains no buffers that members own.
func (d *Diary) add(h Happening) {
	if m, ok := h.msg.(raft.AppendEntries); ok {
		h.entries, m.Entries = positionsOf(m.Entries), nil
		h.msg = m
	}
	switch sent, ok := d.Sends[h.ID]; {
	case h.Kind == TraceSend:
		d.Sends[h.ID] = len(d.all)
	case ok && (h.Kind == TraceArrive || h.Kind == TraceLost):
		h.msg, h.entries = d.all[sent].msg, d.all[sent].entries
	}
	d.all = append(d.all, h)
}

// String formats the event as in the story.
func (h *Happening) String() string {
	switch h.Kind {
	case TraceStart:
		if h.Incarnation == 1 {
			return fmt.Sprintf("n%d starts", h.Node)
		}
		return fmt.Sprintf("n%d starts again (incarnation %d)", h.Node, h.Incarnation)
	case TraceDeath:
		return fmt.Sprintf("n%d %s", h.Node, h.Text)
	case TraceEvent:
		return fmt.Sprintf("n%d %v", h.Node, h.Event)
	case TraceArrive:
		return fmt.Sprintf("n%d <- n%d %s", h.Node, h.Peer, describeSent(h.msg, h.entries))
	case TraceSend:
		return fmt.Sprintf("n%d -> n%d %s", h.Node, h.To, describeSent(h.msg, h.entries))
	case TraceLost:
		return fmt.Sprintf("n%d -> n%d is lost: %s", h.Node, h.To, describeSent(h.msg, h.entries))
	case TraceSaved:
		return fmt.Sprintf("n%d has made durable %s", h.Node, h.Text)
	case TraceFault:
		return fmt.Sprintf("fault %s, %s, on n%d", h.Text, h.What, h.Node)
	case TraceLinks:
		return "links cut: " + describeLinks(h.Links)
	case TraceRest:
		return fmt.Sprintf("n%d's state machine is restored from a snapshot at %d", h.Node, h.Index)
	case TraceMended:
		return "all faults are healed"
	case TraceBegin:
		return fmt.Sprintf("%s asks n%d %s", clientName(h.Call.Client), h.Node, describeRequest(h.op))
	case TraceEnd:
		return fmt.Sprintf("n%d ends %s's %s: %s", h.Node, clientName(h.Call.Client), h.op.short(), h.op.result())
	}
	return h.Kind
}

// describeMessage formats a message on one short line.
func describeMessage(m raft.Message) string {
	if a, ok := m.(raft.AppendEntries); ok {
		return describeSent(m, positionsOf(a.Entries))
	}
	return describeSent(m, nil)
}

// describeSent is describeMessage for a message whose entries are given as log positions.
func describeSent(m raft.Message, entries []EntryAt) string {
	switch m := m.(type) {
	case nil:
		return "a message"
	case raft.RequestVote:
		return fmt.Sprintf("RequestVote t%d last %d:t%d%s%s", m.Term, m.LastLogIndex, m.LastLogTerm,
			when(m.PreVote, "pre-vote"), when(m.Transfer, "transfer"))
	case raft.RequestVoteReply:
		return fmt.Sprintf("RequestVoteReply t%d%s%s%s%s", m.Term, either(m.VoteGranted, "granted", "refused"),
			when(m.PreVote, "pre-vote"), when(m.Stranger != 0, "stranger"),
			when(m.Leader.ID != 0, "vouches for its leader"))
	case raft.AppendEntries:
		read := ""
		if m.ReadSeq != 0 {
			read = fmt.Sprintf(" read %d", m.ReadSeq)
		}
		return fmt.Sprintf("AppendEntries t%d after %d:t%d%s commit %d%s",
			m.Term, m.PrevLogIndex, m.PrevLogTerm, describePositions(entries), m.LeaderCommit, read)
	case raft.AppendEntriesReply:
		if m.Success {
			return fmt.Sprintf("AppendEntriesReply t%d has up to %d", m.Term, m.MatchIndex)
		}
		return fmt.Sprintf("AppendEntriesReply t%d no match at %d: has %d:t%d",
			m.Term, m.PrevLogIndex, m.ConflictIndex, m.ConflictTerm)
	case raft.InstallSnapshot:
		return fmt.Sprintf("InstallSnapshot t%d at %d:t%d bytes %d+%d of %d",
			m.Term, m.LastIncludedIndex, m.LastIncludedTerm, m.Offset, len(m.Data), m.Size)
	case raft.ForwardProposals:
		return fmt.Sprintf("ForwardProposals t%d #%d.%d of %d", m.Term, m.Stream, m.Seq, len(m.Commands))
	}
	return strings.TrimPrefix(fmt.Sprintf("%T%+v", m, m), "raft.")
}

func when(yes bool, word string) string { return either(yes, word, "") }

func either(yes bool, a, b string) string {
	if !yes {
		a = b
	}
	if a != "" {
		a = " " + a
	}
	return a
}

// describePositions formats a range of entries by the index and term of the first and the last.
func describePositions(ps []EntryAt) string {
	if len(ps) == 0 {
		return ""
	}
	first, last := ps[0], ps[len(ps)-1]
	if first == last {
		return fmt.Sprintf(" [%d:t%d]", first.Index, first.Term)
	}
	return fmt.Sprintf(" [%d:t%d..%d:t%d]", first.Index, first.Term, last.Index, last.Term)
}

// DescribeSaves formats a batch of WAL writes on one line.
func DescribeSaves(batch []wal.Save) string {
	if len(batch) == 0 {
		return "nothing"
	}
	var parts []string
	for i := range batch {
		h := batch[i].HardState
		part := fmt.Sprintf("t%d%s, log from %d%s", h.CurrentTerm, describeVote(h.VotedFor), batch[i].First,
			describePositions(positionsOf(batch[i].Entries)))
		if batch[i].Reset {
			part += " (reset)"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}

// DescribeConfiguration lists the members, and the data directory of each.
func DescribeConfiguration(cfg raft.Configuration) string {
	text := cfg.String()
	for _, m := range cfg.Members {
		text += fmt.Sprintf(" n%d:%.4x", m.ID, m.Incarnation>>48)
	}
	return text
}

func describeVote(candidate raft.NodeID) string {
	if candidate == 0 {
		return ""
	}
	return fmt.Sprintf(" vote n%d", candidate)
}

func describeLinks(links []TraceLink) string {
	if len(links) == 0 {
		return "none"
	}
	var words []string
	for _, l := range links {
		words = append(words, fmt.Sprintf("n%d->n%d", l.From, l.To))
	}
	return strings.Join(words, " ")
}

// clientName names a client. Extra calls that belong to no client have a negative number.
func clientName(n int) string {
	if n < 0 {
		return "a client"
	}
	return fmt.Sprintf("client %d", n)
}
