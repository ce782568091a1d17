package raft

import (
	"github.com/balsa-raft/balsa/internal/base/flow"
	"github.com/balsa-raft/balsa/internal/base/must"
)

// peer is a leader's record of another server, like etcd's Progress. It lasts for one term as leader.
//
// Invariant: matchIndex < nextIndex.
type peer struct {
	id         NodeID
	nextIndex  Index // the next entry to send
	matchIndex Index // the last index known to match our log and to be durable on the peer

	// While probing, the leader does not know whether the logs agree before nextIndex. It sends one small request
	// and waits for the response, or for the next heartbeat. Otherwise requests are pipelined: nextIndex advances as
	// they are sent.
	probing   bool
	probeSent bool
	loading   bool // entries for it are being read from disk
	snapshot  bool // it is being sent a snapshot

	inflight      []inflight // sent and not acknowledged, oldest first; empty while probing
	inflightBytes uint64
	catchUp       *flow.Window // nil unless it has lagged since the last probe: see catchup.go
	loaded        []Entry      // read from disk, and waiting for that window

	heartbeatDue bool
	commitSent   Index  // the last LeaderCommit that the peer was sent
	awaited      Index  // callers on the peer wait for the commit of the entries up to here
	readSeqSent  uint64 // the last ReadSeq that it was sent
	readSeq      uint64 // the last ReadSeq that it returned
	promised     Nanos  // the peer votes for no other server until then, by our clock
	heard        bool   // the peer has responded in this term
	heardAt      uint64 // Raft.ticks of its last response
	entriesAt    uint64 // Raft.ticks when it was last sent entries, not counting probes

	// Leadership transfer.
	unreachable bool // its connection has broken since its last response
	tried       bool // it has been a target of the latest transfer

	// Catch-up rounds (§4.2.1): whether the last one was short enough, and the current one's end index and start.
	caughtUp       bool
	roundEnd       Index
	roundStartedAt uint64

	steadySince uint64 // Raft.ticks since when the peer has kept up

	machine   peerMachine
	placement peerPlacement

	// Quiescence, as of the leader's last check.
	watched  bool // the peer's host monitors this host
	gone     bool // the peer is down, and the others quiesce without it
	quiesced bool // it has acknowledged a heartbeat of quiescence.round, and has been sent nothing else since

	// Detection of a lost log: see lostlog.go.
	doubt doubt
	since uint64 // responses to earlier rounds are from before it lost its log

	removedBy    Index  // the index of the configuration that removed the peer; zero for a member
	removedSince uint64 // Raft.ticks
}

type inflight struct {
	last  Index
	bytes uint64
}

func newPeer(id NodeID, next Index, ticks uint64) *peer {
	// heardAt starts at the current tick, so that a new leader has an election timeout to reach the peer.
	return &peer{
		id: id, nextIndex: next, probing: true,
		heardAt: ticks, roundEnd: next - 1, roundStartedAt: ticks, steadySince: ticks,
	}
}

// peer returns the leader's record of id, or nil.
func (r *Raft) peer(id NodeID) *peer {
	for _, p := range r.peers {
		if p.id == id {
			return p
		}
	}
	return nil
}

func (p *peer) heardWithin(now uint64, ticks int) bool { return now-p.heardAt < uint64(ticks) }

// isBusy reports whether the peer was sent entries, and has responded, within the given number of ticks. It then needs
// no heartbeat. With thousands of busy groups, heartbeats would be a seventh of all messages.
func (p *peer) isBusy(now uint64, ticks int) bool {
	return !p.probing && now-p.entriesAt <= uint64(ticks) && now-p.heardAt <= uint64(ticks)
}

// heartbeat makes the next Effects send something to the peer, and repeat a lost probe.
func (p *peer) heartbeat() {
	p.heartbeatDue = true
	p.probeSent = false
}

// probeAt makes the leader probe the peer at next.
func (p *peer) probeAt(next Index) {
	must.Be2(next > p.matchIndex, "nextIndex %d > matchIndex %d", next, p.matchIndex)
	p.probing, p.probeSent, p.loading, p.snapshot = true, false, false, false
	p.nextIndex = next
	p.dropInflight()
}

func (p *peer) dropInflight() {
	p.inflight, p.inflightBytes, p.catchUp, p.loaded = p.inflight[:0], 0, nil, nil
}

// acknowledged records that the peer's log matches ours, and is durable, up to index match.
func (p *peer) acknowledged(match Index) {
	p.matchIndex = max(p.matchIndex, match)
	p.nextIndex = max(p.nextIndex, p.matchIndex+1)
	n := 0
	for n < len(p.inflight) && p.inflight[n].last <= p.matchIndex {
		p.inflightBytes -= p.inflight[n].bytes
		n++
	}
	p.inflight = p.inflight[:copy(p.inflight, p.inflight[n:])]
}

// sent records that the entries up to last are in flight.
func (p *peer) sent(last Index, bytes uint64) {
	p.inflight = append(p.inflight, inflight{last: last, bytes: bytes})
	p.inflightBytes += bytes
	p.nextIndex = last + 1
}
