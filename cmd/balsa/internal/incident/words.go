// Package incident describes what a recorded member has done: in sentences, and as a trace for the playground.
package incident

import (
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/raft"
)

// IsNews reports whether a step is notable: it has more than routine writes, reads and heartbeats.
func IsNews(s recording.Step) bool {
	switch s.Input.(type) {
	case nil, recording.Unreachable, recording.ChangeMembers, recording.TransferLeadership, recording.Slept:
		return true
	case recording.Receive:
		return s.Err != nil || s.Panicked
	}
	return s.Panicked || s.Effects != nil && len(s.Effects.Events) > 0
}

// Given describes a step's input. It is empty for a clock reading, and for the call that collects the effects.
func Given(s recording.Step) string {
	switch in := s.Input.(type) {
	case nil:
		if s.Missed > 0 {
			return fmt.Sprintf("%d steps were dropped: the recorder was too slow. %s", s.Missed, State(s.Status))
		}
		return State(s.Status)
	case recording.Clock, recording.Effects:
		return ""
	case recording.Tick:
		return "A tick passes."
	case recording.Receive:
		return fmt.Sprintf("Member %x sends %s.", in.From, message(in.Message))
	case recording.Propose:
		size := 0
		for _, p := range in.Proposals {
			size += len(p.Data)
		}
		return fmt.Sprintf("It receives %s of %d bytes.", commands(len(in.Proposals)), size)
	case recording.Persisted:
		return fmt.Sprintf("Save %d is durable.", in.Seq)
	case recording.Applied:
		return fmt.Sprintf("Its state machine has applied the entries up to %d.", in.Index)
	case recording.Loaded:
		return fmt.Sprintf("It has read %s from its disk.", entries(in.Entries))
	case recording.ReadIndex:
		return fmt.Sprintf("Read %d starts.", in.ID)
	case recording.ReadLease:
		return fmt.Sprintf("Lease read %d starts.", in.ID)
	case recording.Unreachable:
		return fmt.Sprintf("Member %x is unreachable.", in.Peer)
	case recording.ChangeMembers:
		return fmt.Sprintf("It is asked to change the membership to %s.", members(in.Change.Members))
	case recording.Replace:
		return fmt.Sprintf("It is asked to replace the data directory of member %x.", in.Member)
	case recording.SetNames:
		return "It is asked to record the members' peer keys."
	case recording.AwaitReplacement:
		return "It learns that the cluster knows it with another data directory."
	case recording.Introduce:
		return fmt.Sprintf("Member %x identifies its data directory.", in.Peer)
	case recording.TransferLeadership:
		return "It is asked to transfer leadership."
	case recording.Compact:
		return fmt.Sprintf("It may compact its log up to entry %d.", in.Index)
	case recording.SnapshotSent:
		return fmt.Sprintf("The snapshot transfer to member %x ends.", in.To)
	case recording.LimitUncommitted:
		return fmt.Sprintf("Its limit of uncommitted entries is %d bytes.", in.Bytes)
	case recording.Slept:
		return "Its clock may have been paused."
	case recording.MaySleep:
		return "No request is pending, so it may quiesce."
	case recording.Wake:
		return "It is woken."
	case recording.ReportMachine:
		if in.Report.LacksState {
			return "Its state machine has lost its state."
		}
		return fmt.Sprintf("Its state machine supports command version %d.", in.Report.CommandVersion)
	}
	return fmt.Sprintf("It receives %T.", s.Input)
}

// State describes a member's role, term and log.
func State(s raft.Status) string {
	is := "is a " + s.Role.String()
	if s.Role == raft.Leader {
		is = "leads"
	} else if s.Leader != 0 {
		is = "follows member " + s.Leader.Hex()
	}
	return fmt.Sprintf("Member %x %s in term %d. Its log ends with entry %d, and is committed up to %d.",
		s.ID, is, s.Term, s.LastIndex, s.CommitIndex)
}

// Decided describes a step's effects. committed is the commit index before the step.
func Decided(o recording.Outcome, committed raft.Index) (all []string) {
	say := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	if o.Panicked {
		say("It panics.")
	}
	if o.Err != nil {
		say("It rejects the request: %v.", o.Err)
	}
	e := o.Effects
	if e == nil {
		return all
	}
	for _, ev := range e.Events {
		say("%s", event(ev))
	}
	if e.Configuration != nil {
		say("The members are %s.", members(e.Configuration.Members))
	}
	if s := e.Save; s != nil {
		say("It starts save %d: term %d, %s.", s.Seq, s.HardState.CurrentTerm, entries(s.Entries))
	}
	if o.Commit > committed {
		say("It knows that the entries up to %d are committed.", o.Commit)
	}
	for _, m := range e.Messages {
		say("It sends member %x %s.", m.To, message(m.Message))
	}
	if len(e.Apply) > 0 {
		say("It passes %s to its state machine.", entries(e.Apply))
	}
	for _, l := range e.Load {
		say("It asks its disk for the entries from %d on.", l.From)
	}
	for _, r := range e.Reads {
		say("The reads %v may be served once entry %d is applied.", r.IDs, r.Index)
	}
	if len(e.Aborted) > 0 {
		say("The reads %v must be retried.", e.Aborted)
	}
	for _, r := range e.Refused {
		say("It rejects %s: %v.", commands(len(r.IDs)), r.Reason)
	}
	for _, c := range e.Changes {
		say("The membership change %s.", either(c.Err == nil, "has started", fmt.Sprint("is rejected: ", c.Err)))
	}
	if e.Stranger != 0 {
		say("Member %x does not know it as a member.", e.Stranger)
	}
	if e.Vouch.ID != 0 {
		say("It learns the data directory of member %x.", e.Vouch.ID)
	}
	return all
}

func event(e raft.Event) string {
	switch e.Kind {
	case raft.EventFollower:
		return fmt.Sprintf("It follows %s in term %d.",
			either(e.Node == 0, "no leader", "member "+e.Node.Hex()), e.Term)
	case raft.EventPreCandidate:
		return fmt.Sprintf("It has not heard from a leader, and starts a pre-vote for term %d.", e.Term)
	case raft.EventCandidate:
		return fmt.Sprintf("It starts an election for term %d.", e.Term)
	case raft.EventLeader:
		return fmt.Sprintf("It has the votes of a quorum, and leads term %d.", e.Term)
	case raft.EventTruncated:
		return fmt.Sprintf("It truncates its log from entry %d: the leader has different entries.", e.Index)
	case raft.EventProbing:
		return fmt.Sprintf("It probes the log of member %x at entry %d.", e.Node, e.Index)
	case raft.EventConfiguration:
		return fmt.Sprintf("It uses the configuration in entry %d.", e.Index)
	case raft.EventSnapshotNeeded, raft.EventLostLog:
		return "Member " + e.Text() + "."
	}
	return "It " + e.Text() + "."
}

func message(m raft.Message) string {
	switch m := m.(type) {
	case raft.RequestVote:
		return fmt.Sprintf("a request for a %s in term %d, with a log up to entry %d of term %d",
			either(m.PreVote, "pre-vote", "vote"), m.Term, m.LastLogIndex, m.LastLogTerm)
	case raft.RequestVoteReply:
		return fmt.Sprintf("%s %s in term %d", either(m.VoteGranted, "its", "a rejection of its"),
			either(m.PreVote, "pre-vote", "vote"), m.Term)
	case raft.AppendEntries:
		return fmt.Sprintf("%s in term %d, with commit index %d",
			either(len(m.Entries) == 0, "a heartbeat", entries(m.Entries)), m.Term, m.LeaderCommit)
	case raft.AppendEntriesReply:
		if m.Success {
			return fmt.Sprintf("an acknowledgement of the entries up to %d", m.MatchIndex)
		}
		return fmt.Sprintf("a rejection of the entries after %d, in term %d", m.PrevLogIndex, m.Term)
	case raft.TimeoutNow:
		return "a request to take over leadership"
	case raft.InstallSnapshot:
		return fmt.Sprintf("a snapshot up to entry %d", m.LastIncludedIndex)
	case raft.ForwardProposals:
		return commands(len(m.Commands)) + " for the log"
	case raft.ForwardReply:
		return "a response that its commands are " + either(m.Reason == 0, "accepted", "rejected: "+m.Reason.String())
	case raft.ReadIndex:
		return "a read index request"
	case raft.ReadIndexReply:
		return fmt.Sprintf("the read index %d", m.Index)
	case raft.ForwardChange:
		return "a request to change the membership to " + members(m.Change.Members)
	case raft.ForwardChangeReply:
		return "a response that the membership change " + either(m.Reason == 0, "has started", "is rejected")
	case raft.Repair:
		return fmt.Sprintf("%d entries after entry %d, to repair its log", len(m.Entries), m.PrevLogIndex)
	case raft.Awake:
		return "a wake-up message"
	}
	return fmt.Sprintf("a %T", m)
}

func entries(es []raft.Entry) string {
	switch len(es) {
	case 0:
		return "no entries"
	case 1:
		return fmt.Sprint("entry ", es[0].Index)
	}
	return fmt.Sprintf("entries %d to %d", es[0].Index, es[len(es)-1].Index)
}

func commands(n int) string { return either(n == 1, "a command", fmt.Sprint(n, " commands")) }

func members(ms []raft.Member) string {
	var names []string
	for _, m := range ms {
		names = append(names, m.ID.Hex()+either(m.Suffrage == raft.Learner, " (learner)", ""))
	}
	return strings.Join(names, ", ")
}

func either(yes bool, a, b string) string {
	if yes {
		return a
	}
	return b
}
