package starter

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// connectedPeer is connected to member 1 at an address, unless that is empty.
type connectedPeer struct {
	peerquery.Responder
	address string
}

func (connectedPeer) Describe() lineage.Description { return lineage.Description{Member: 2} }

func (p connectedPeer) FindConnected(address string) (l peerquery.Lookup) {
	if address == p.address {
		l.Member = 1
	}
	return l
}

func (p connectedPeer) Replace(peerquery.Replace) peerquery.Replacement {
	if p.address == "" {
		return peerquery.Replacement{State: peerquery.Pending}
	}
	return peerquery.Replacement{State: peerquery.Connected}
}

// TestConnectionEndsBetweenQueries: a server does not take its own previous process for a successor.
func TestConnectionEndsBetweenQueries(t *testing.T) {
	for addresses, want := range map[[2]string]bool{{"own:1", ""}: false, {"other:1", "other:1"}: true} {
		state := connectedPeer{address: addresses[0]}
		peer := func(form string) (a wire.HelloReply, _ error) {
			a, _ = peerquery.Serve(state, form)
			state.address = addresses[1]
			return a, nil
		}
		if got := isConnectedElsewhere(peer, datadir.Identity{Member: 1}, []string{"own:1"}); got != want {
			t.Errorf("connected at %q: %v", addresses, got)
		}
	}
}
