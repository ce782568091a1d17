package property

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

func TestPacketRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := wire.Packet{Group: raft.GroupID(number.Draw(t, "group")), Message: message.Draw(t, "message")}
		switch p.Message.(type) {
		case raft.Beat:
			p.Group = 0
		case raft.ForwardReply, raft.ForwardProposals:
			p.Group = max(p.Group, 1)
		}
		front := []byte("front")
		b := wire.AppendPacket(front, p)
		if !bytes.HasPrefix(b, front) {
			t.Fatal("did not append")
		}
		b = b[len(front):]
		if limit := wire.PacketSizeMax(p); len(b) > limit {
			t.Fatalf("%d bytes, PacketSizeMax says %d", len(b), limit)
		}
		got, err := wire.DecodePacket(b)
		if err != nil || !reflect.DeepEqual(got, p) {
			t.Fatalf("decoded %+v, %v\nwant %+v", got, err, p)
		}
		for n := range b {
			if q, err := wire.DecodePacket(b[:n]); err == nil {
				t.Fatalf("the first %d of %d bytes decode to %+v", n, len(b), q)
			} else if !errors.Is(err, wire.ErrMalformed) {
				t.Fatalf("error %v is not ErrMalformed", err)
			}
		}
		if _, err := wire.DecodePacket(append(b, 0)); err == nil {
			t.Fatal("a trailing byte was accepted")
		}
	})
}

// number draws varint lengths uniformly: uniformly distributed numbers would nearly all be long.
var number = rapid.Custom(func(t *rapid.T) uint64 {
	return rapid.Uint64().Draw(t, "n") >> rapid.IntRange(0, 63).Draw(t, "shift")
})

var data = rapid.Custom(func(t *rapid.T) []byte {
	if b := rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "data"); len(b) > 0 {
		return b
	}
	return nil
})

var message = rapid.OneOf(
	rapid.Custom(func(t *rapid.T) raft.Message {
		return raft.RequestVote{
			Term: term(t), CandidateID: raft.NodeID(number.Draw(t, "id")), LastLogIndex: index(t), LastLogTerm: term(t),
			PreVote: rapid.Bool().Draw(t, "pre"), Transfer: rapid.Bool().Draw(t, "transfer"),
		}
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		return raft.TimeoutNow{Term: term(t), LastLogIndex: index(t)}
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		return raft.InstallSnapshotReply{Term: term(t), LastIncludedIndex: index(t), Offset: number.Draw(t, "offset")}
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		m := raft.InstallSnapshot{
			Term: term(t), LeaderID: raft.NodeID(number.Draw(t, "id")),
			LastIncludedIndex: index(t), LastIncludedTerm: term(t),
			Offset: number.Draw(t, "offset") / 2, Data: data.Draw(t, "data"),
		}
		m.Configuration = data.Draw(t, "configuration")
		m.Size = m.Offset + uint64(len(m.Data)) + number.Draw(t, "rest")/4
		return m
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		m := raft.ForwardChange{Term: term(t), Change: raft.Change{
			ID: number.Draw(t, "change"), Base: number.Draw(t, "base"), Force: rapid.Bool().Draw(t, "force"),
			Ready: rapid.Bool().Draw(t, "ready"), Apart: rapid.Bool().Draw(t, "apart"),
		}}
		for range rapid.IntRange(0, 4).Draw(t, "members") {
			m.Change.Members = append(m.Change.Members, raft.Member{
				ID: raft.NodeID(number.Draw(t, "id")), Address: string(data.Draw(t, "address")),
				Suffrage: raft.Suffrage(rapid.Byte().Draw(t, "suffrage")), Priority: rapid.Byte().Draw(t, "priority"),
			})
		}
		return m
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		m := raft.ForwardChangeReply{
			Term: term(t), ID: number.Draw(t, "change"), Reason: raft.ChangeReason(rapid.Byte().Draw(t, "reason")),
			Detail: string(data.Draw(t, "detail")),
		}
		for range rapid.IntRange(0, 4).Draw(t, "unreachable") {
			m.Unreachable = append(m.Unreachable, raft.NodeID(number.Draw(t, "id")))
		}
		return m
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		m := raft.RequestVoteReply{
			Term: term(t), VoteGranted: rapid.Bool().Draw(t, "granted"), PreVote: rapid.Bool().Draw(t, "pre"),
			Founded: rapid.Bool().Draw(t, "founded"), Stranger: index(t),
		}
		if id := number.Draw(t, "leader"); id != 0 {
			m.Leader = raft.Vouch{ID: raft.NodeID(id), Incarnation: number.Draw(t, "incarnation"), Index: index(t)}
		}
		return m
	}),
	rapid.Custom(appendEntriesMessage),
	rapid.Custom(func(t *rapid.T) raft.Message {
		m := raft.AppendEntriesReply{
			Term: term(t), Success: rapid.Bool().Draw(t, "success"), MatchIndex: index(t), PrevLogIndex: index(t),
			ReadSeq: number.Draw(t, "seq"), Promise: raft.Nanos(number.Draw(t, "promise")),
			Asleep: rapid.Bool().Draw(t, "asleep"),
		}
		if m.Success {
			m.CommandVersion, m.LacksState = rapid.Uint32().Draw(t, "version"), rapid.Bool().Draw(t, "lacks state")
			m.Applied = index(t)
		} else {
			m.ConflictTerm, m.ConflictIndex = term(t), index(t)
		}
		return m
	}),
	rapid.Custom(func(t *rapid.T) raft.Message { return raft.Awake{Term: term(t)} }),
	rapid.Custom(func(t *rapid.T) raft.Message {
		return raft.Beat{
			Boot: number.Draw(t, "boot"), At: number.Draw(t, "at"), Heard: number.Draw(t, "heard"),
			Wants: rapid.Bool().Draw(t, "wants"),
		}
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		m := raft.ForwardProposals{Term: term(t), Stream: number.Draw(t, "stream"), Seq: number.Draw(t, "seq")}
		for range rapid.IntRange(0, 4).Draw(t, "commands") {
			m.Commands = append(m.Commands, data.Draw(t, "command"))
		}
		return m
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		return raft.ForwardReply{Term: term(t), Stream: number.Draw(t, "stream"), Seq: number.Draw(t, "seq"),
			Reason: raft.RefuseReason(rapid.Byte().Draw(t, "reason"))}
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		return raft.ReadIndex{Term: term(t), Seq: number.Draw(t, "seq"), Lease: rapid.Bool().Draw(t, "lease")}
	}),
	rapid.Custom(func(t *rapid.T) raft.Message {
		return raft.ReadIndexReply{Term: term(t), Seq: number.Draw(t, "seq"), Index: index(t)}
	}),
)

func term(t *rapid.T) raft.Term   { return raft.Term(number.Draw(t, "term")) }
func index(t *rapid.T) raft.Index { return raft.Index(number.Draw(t, "index")) }

func appendEntriesMessage(t *rapid.T) raft.Message {
	m := raft.AppendEntries{
		LeaderID:     raft.NodeID(number.Draw(t, "leader")),
		PrevLogIndex: raft.Index(rapid.Uint64Range(0, math.MaxUint64-8).Draw(t, "previous index")),
		PrevLogTerm:  term(t) >> 1,
		LeaderCommit: index(t),
		ReadSeq:      number.Draw(t, "seq"),
	}
	last := max(m.PrevLogTerm, 1)
	for i := range rapid.IntRange(0, 4).Draw(t, "entries") {
		last += raft.Term(rapid.IntRange(0, 2).Draw(t, "term step"))
		e := raft.Entry{Term: last, Index: m.PrevLogIndex + 1 + raft.Index(i), Type: raft.EntryNoop}
		if rapid.Bool().Draw(t, "command") {
			e.Type, e.Data = raft.EntryCommand, data.Draw(t, "data")
		}
		m.Entries = append(m.Entries, e)
	}
	m.Term = last + raft.Term(rapid.IntRange(0, 2).Draw(t, "later"))
	m.Sleep = len(m.Entries) == 0 && rapid.Bool().Draw(t, "sleep")
	return m
}
