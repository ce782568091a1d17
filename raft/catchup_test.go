package raft

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/base/flow"
)

// laggingPeer returns a leader that has committed large entries without n3, and the last entry that n3 has.
func laggingPeer(t *testing.T, settings ...setting) (*fixture, Index) {
	f := newFixture(t, settings...)
	f.lead()
	has := f.log.last
	f.Unreachable(3)
	for range 100 {
		_, err := f.Propose(Proposal{Data: make([]byte, flow.ChunkMin)})
		f.ok(err)
	}
	f.drain()
	f.ackFrom(2, f.log.last)
	return f, has
}

func entriesSent(f *fixture) (n int) {
	for _, e := range f.out.Messages {
		if m, ok := e.Message.(AppendEntries); ok {
			n += len(m.Entries)
		}
	}
	return n
}

func TestProbeHasNoLargeEntry(t *testing.T) {
	f, has := laggingPeer(t)
	f.tick(3)
	f.want(lastSent[AppendEntries](f).PrevLogIndex == has && entriesSent(f) == 0, "empty probes")
}

// TestCatchUpWindow: the window advances when entries arrive, before they are durable.
func TestCatchUpWindow(t *testing.T) {
	const window = flow.WindowMin / flow.ChunkMin
	f, has := laggingPeer(t)
	f.ackFrom(3, has)
	f.want(entriesSent(f) == window, "one window, not %d entries", entriesSent(f))
	last := lastSent[AppendEntries](f)
	f.want(len(last.Entries) == 0, "an empty request after the entries")
	f.receive(3, AppendEntriesReply{Term: f.Term(), Success: true, MatchIndex: has, PrevLogIndex: last.PrevLogIndex})
	f.want(entriesSent(f) == 2*window, "a larger window, not %d entries", entriesSent(f))
}

func TestNoWindowForAPeerThatTheQuorumNeeds(t *testing.T) {
	f, has := laggingPeer(t)
	f.Unreachable(2)
	f.ackFrom(3, has)
	f.want(entriesSent(f) == 100, "all entries, not %d", entriesSent(f))
}

// TestCatchUpFromDisk: reads are large, although messages are small.
func TestCatchUpFromDisk(t *testing.T) {
	f, has := laggingPeer(t, func(c *Config, _ *LogState) { c.CacheBytesMax = 1 })
	f.ok(f.Receive(3, AppendEntriesReply{Term: f.Term(), Success: true, MatchIndex: has, PrevLogIndex: has}))
	load := f.Effects().Load[0]
	f.want(load.MaxBytes == f.config.AppendBytesMax, "a large read, not of %d bytes", load.MaxBytes)
	var es []Entry
	for i := load.From; i <= load.To; i++ {
		es = append(es, Entry{Term: f.Term(), Index: i, Data: make([]byte, flow.ChunkMin)})
	}
	f.Loaded(load, es)
	f.out = f.Effects()
	f.want(entriesSent(f) == flow.WindowMin/flow.ChunkMin && len(f.out.Load) == 0, "one window from one read")
}

// TestEarlyHeartbeatDoesNotEndProbing: rejections from before the probe may still follow, and each would resend all.
func TestEarlyHeartbeatDoesNotEndProbing(t *testing.T) {
	f, has := laggingPeer(t)
	f.receive(3, AppendEntriesReply{Term: f.Term(), Success: true, MatchIndex: has})
	f.want(entriesSent(f) == 0, "no entries")
}
