package host

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/raft"
)

// Transfer is an attempt to hand the lead over (thesis §3.10). Use it once.
type Transfer struct {
	ending
	to raft.NodeID

	// Owned by the shard.
	term  raft.Term // in which it began
	ticks int       // since then
}

// Transfer asks this member, which leads, to hand the lead over to another member; if to is zero, it chooses one,
// and another if that fails. The outcome comes with Done, within two election timeouts.
func (g *Group) Transfer(to raft.NodeID) *Transfer {
	t := &Transfer{ending: newEnding(), to: to}
	g.wait(t)
	return t
}

// Done is closed when another member leads, when it is certain that this member goes on, or when no leader has
// been known for too long.
func (t *Transfer) Done() <-chan struct{} { return t.done }

// Err says, after Done, why the lead was not handed over; nil if it was.
func (t *Transfer) Err() error { return t.err }

func (t *Transfer) begin(g *Group) {
	if err := g.raft.TransferLeadership(t.to); err != nil {
		t.end(err)
		return
	}
	t.term = g.raft.Term()
}

// tick gives up a transfer whose end this member does not hear of: it has given up the lead, and no message says
// who leads.
func (t *Transfer) tick(g *Group) {
	if t.ticks++; t.ticks >= 2*g.raft.ElectionTicks() {
		t.end(errorf("%w: this member has stepped down, and knows no new leader", ErrNoLeader))
	}
}

// followTransfers ends the transfers that an event shows to have come to an end.
func (g *Group) followTransfers(e raft.Event) {
	for t := range waitersOf[*Transfer](g) {
		t.follow(e)
	}
}

// follow ends the transfer if the event says that it is over. An event of the transfer's own term, or of an
// earlier one, may be older than the transfer: it may say that this member was elected, or that it followed
// another leader until then.
func (t *Transfer) follow(e raft.Event) {
	switch {
	case e.Kind == raft.EventTransferEnded:
		t.end(fmt.Errorf("balsa: member %x did not take over: it is unreachable, too slow or without state; this "+
			"member remains the leader", uint64(e.Node)))
	case e.Term <= t.term:
	case e.Kind == raft.EventLeader:
		t.end(errors.New("balsa: this member stepped down, and was elected again"))
	case e.Kind == raft.EventFollower && e.Node != 0:
		t.end(nil)
	}
}
