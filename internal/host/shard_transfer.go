package host

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/raft"
)

func (t *Transfer) start(g *shardGroup) {
	if err := g.raft.TransferLeadership(t.to); err != nil {
		t.complete(err)
		return
	}
	t.term = g.raft.Term()
	if t.to != 0 && g.health != nil {
		g.health.Pin(t.term + 1)
	}
}

// tick times out a transfer whose result this member never learns: it has stepped down, and no message names the new
// leader.
func (t *Transfer) tick(g *shardGroup) {
	t.ticks++
	if t.ticks >= 2*g.raft.ElectionTicks() {
		t.complete(errorf("%w: this member has stepped down, and knows no new leader", ErrNoLeader))
	}
}

// updateTransfers completes the transfers that an event decides.
func (g *shardGroup) updateTransfers(e raft.Event) {
	for t := range waitersOf[*Transfer](g) {
		t.update(e)
	}
}

// update completes the transfer if the event decides it. An event of the transfer's own term, or of an earlier one, may
// predate the transfer: it may report that this member was elected, or that it followed another leader until then.
func (t *Transfer) update(e raft.Event) {
	switch {
	case e.Kind == raft.EventTransferEnded:
		t.complete(fmt.Errorf("balsa: member %x did not take over: it is unreachable, too slow or without state; this "+
			"member remains the leader", uint64(e.Node)))
	case e.Term <= t.term:
	case e.Kind == raft.EventLeader:
		t.complete(errors.New("balsa: this member stepped down, and was elected again"))
	case e.Kind == raft.EventFollower && e.Node != 0:
		t.complete(nil)
	}
}
