// Package incident tells people what a recorded member has done: in sentences, and as a trace for the playground.
package incident

import (
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/recording"
)

// IsNews reports whether more has happened in a step than the usual work of writes, reads and heartbeats.
func IsNews(s recording.Step) bool {
	switch s.Input.(type) {
	case nil, recording.Unreachable, recording.ChangeMembers, recording.TransferLeadership, recording.Slept:
		return true
	case recording.Receive:
		return s.Err != nil || s.Panicked
	}
	return s.Panicked || s.Effects != nil && len(s.Effects.Events) > 0
}

// Given says what the member was given in a step. It is empty for the clock, and for the call that collects decisions.
func Given(s recording.Step) string {
	switch in := s.Input.(type) {
	case nil:
		if s.Missed > 0 {
			return fmt.Sprintf("%d steps are missing: the recorder was too slow. %s", s.Missed, State(s.Status))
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
		return fmt.Sprintf("It is given %s of %d bytes.", commands(len(in.Proposals)), size)
	case recording.Persisted:
		return fmt.Sprintf("Save %d is on its disk.", in.Seq)
	case recording.Applied:
		return fmt.Sprintf("Its state machine has executed the entries up to %d.", in.Index)
	case recording.Loaded:
		return fmt.Sprintf("It has read %s from its disk.", entries(in.Entries))
	case recording.ReadIndex:
		return fmt.Sprintf("Read %d begins.", in.ID)
	case recording.ReadLease:
		return fmt.Sprintf("Read %d begins, which a lease may answer.", in.ID)
	case recording.Unreachable:
		return fmt.Sprintf("Member %x cannot be reached.", in.Peer)
	case recording.ChangeMembers:
		return fmt.Sprintf("It is asked to change the members to %s.", members(in.Change.Members))
	case recording.Introduce:
		return fmt.Sprintf("Member %x shows its data folder.", in.Peer)
	case recording.TransferLeadership:
		return "It is asked to hand the lead over."
	case recording.Compact:
		return fmt.Sprintf("It may forget its log up to entry %d.", in.Index)
	case recording.SnapshotSent:
		return fmt.Sprintf("No more of the snapshot is sent to member %x.", in.To)
	case recording.LimitUncommitted:
		return fmt.Sprintf("It may hold %d bytes that are not committed.", in.Bytes)
	case recording.Slept:
		return "Its clock may have stood still."
	case recording.MaySleep:
		return "No call waits, so it may sleep."
	case recording.Wake:
		return "It is woken."
	case recording.ReportMachine:
		if in.Report.LacksState {
			return "Its state machine has lost its state."
		}
		return fmt.Sprintf("The state machine of member %x knows command version %d.",
			in.Report.ID, in.Report.CommandVersion)
	}
	return fmt.Sprintf("It is given %T.", s.Input)
}

// State says what a member is.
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

// Decided says what the member has made of an input. committed is how far its log was committed before.
func Decided(o recording.Outcome, committed raft.Index) (all []string) {
	say := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	if o.Panicked {
		say("It panics.")
	}
	if o.Err != nil {
		say("It refuses: %v.", o.Err)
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
		say("It begins save %d: term %d, %s.", s.Seq, s.HardState.CurrentTerm, entries(s.Entries))
	}
	if o.Commit > committed {
		say("It knows that the entries up to %d are committed.", o.Commit)
	}
	for _, m := range e.Messages {
		say("It sends member %x %s.", m.To, message(m.Message))
	}
	if len(e.Apply) > 0 {
		say("It gives %s to its state machine.", entries(e.Apply))
	}
	for _, l := range e.Load {
		say("It asks its disk for the entries from %d on.", l.From)
	}
	for _, r := range e.Reads {
		say("The reads %v may be answered once entry %d is executed.", r.IDs, r.Index)
	}
	if len(e.Aborted) > 0 {
		say("The reads %v must begin again.", e.Aborted)
	}
	for _, r := range e.Refused {
		say("It gives %s back: %v.", commands(len(r.IDs)), r.Reason)
	}
	for _, c := range e.Changes {
		say("The change of the members %s.", either(c.Err == nil, "has begun", fmt.Sprint("is refused: ", c.Err)))
	}
	if e.Stranger != 0 {
		say("Member %x does not know it as a member.", e.Stranger)
	}
	if e.Vouch.ID != 0 {
		say("It learns which data folder member %x has.", e.Vouch.ID)
	}
	return all
}

func event(e raft.Event) string {
	switch e.Kind {
	case raft.EventFollower:
		return fmt.Sprintf("It follows %s in term %d.", either(e.Node == 0, "nobody", "member "+e.Node.Hex()), e.Term)
	case raft.EventPreCandidate:
		return fmt.Sprintf("It hears no leader, and asks whether it could win term %d.", e.Term)
	case raft.EventCandidate:
		return fmt.Sprintf("It stands for election in term %d.", e.Term)
	case raft.EventLeader:
		return fmt.Sprintf("It has the votes of a majority, and leads term %d.", e.Term)
	case raft.EventTruncated:
		return fmt.Sprintf("It takes back its entries from %d on: the leader has others.", e.Index)
	case raft.EventProbing:
		return fmt.Sprintf("It looks where the log of member %x agrees with its own, at entry %d.", e.Node, e.Index)
	case raft.EventConfiguration:
		return fmt.Sprintf("It goes by the members in entry %d.", e.Index)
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
		return fmt.Sprintf("%s %s in term %d", either(m.VoteGranted, "its", "a refusal of its"),
			either(m.PreVote, "pre-vote", "vote"), m.Term)
	case raft.AppendEntries:
		return fmt.Sprintf("%s in term %d, with the commit at %d",
			either(len(m.Entries) == 0, "a heartbeat", entries(m.Entries)), m.Term, m.LeaderCommit)
	case raft.AppendEntriesReply:
		if m.Success {
			return fmt.Sprintf("word that it has the entries up to %d", m.MatchIndex)
		}
		return fmt.Sprintf("a refusal of what follows entry %d, in term %d", m.PrevLogIndex, m.Term)
	case raft.TimeoutNow:
		return "a request to take over"
	case raft.InstallSnapshot:
		return fmt.Sprintf("a snapshot up to entry %d", m.LastIncludedIndex)
	case raft.ForwardProposals:
		return commands(len(m.Commands)) + " for the log"
	case raft.ForwardReply:
		return "word that its commands are " + either(m.Reason == 0, "taken", "refused: "+m.Reason.String())
	case raft.ReadIndex:
		return "the question for which entry reads must wait"
	case raft.ReadIndexReply:
		return fmt.Sprintf("word that reads must wait for entry %d", m.Index)
	case raft.ForwardChange:
		return "a request to change the members to " + members(m.Change.Members)
	case raft.ForwardChangeReply:
		return "word that the change of the members " + either(m.Reason == 0, "has begun", "is refused")
	case raft.Awake:
		return "word that it is awake"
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
