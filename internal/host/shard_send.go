package host

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// unflushed is a peer for which the current step has queued messages.
type unflushed struct {
	peer    raft.NodeID
	mayWait bool // all of them only announce a commit that no caller is known to wait for
}

// send passes a message to the transport. It is sent by the end of the step: see flush.
func (s *Shard) send(g *shardGroup, m raft.Envelope) {
	//mutant:false fenced-peer-contacted
	if g.shared.isFenced(m.To) {
		return
	}
	s.sendPacket(m.To, wire.Packet{Group: g.id, Message: m.Message})
}

func (s *Shard) sendPacket(to raft.NodeID, p wire.Packet) {
	//mutant:false failed-shard-sends
	if s.host.Err() != nil { // the groups stop only after the inputs that were queued before the failure
		return
	}
	s.host.transport.Queue(to, p)
	// A peer that waits for a commit is notified immediately. Messages caused by Applied alone go to the other peers.
	request, ok := p.Message.(raft.AppendEntries)
	mayWait := s.onlyApplied && ok && len(request.Entries) == 0
	if i := slices.IndexFunc(s.unflushed, func(u unflushed) bool { return u.peer == to }); i >= 0 {
		s.unflushed[i].mayWait = s.unflushed[i].mayWait && mayWait
	} else {
		s.unflushed = append(s.unflushed, unflushed{to, mayWait})
	}
}

// flush sends the messages of this step, with one write for each peer.
func (s *Shard) flush() {
	for _, u := range s.unflushed {
		s.host.transport.Flush(u.peer, u.mayWait)
	}
	s.unflushed = s.unflushed[:0]
}
