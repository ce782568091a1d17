package node

import (
	"context"
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
)

// TestDelegatedProposal: both members get the result of the tagged command, and of no other.
func TestDelegatedProposal(t *testing.T) {
	m := newTestCluster(t)
	origin, proxy, tag := m.nodes[0], m.nodes[1], proposaltag.New()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	var atProxy Result[string]
	delegate := func() {
		proxy.ProposeTagged(ctx, "another", proposaltag.New())
		atProxy, _ = proxy.ProposeTagged(ctx, "tagged", tag)
	}
	got, err := origin.Await(ctx, tag, delegate)
	if err != nil || got.Value != "tagged" || got != atProxy {
		t.Errorf("the origin has %v, %v, and the proxy %v", got, err, atProxy)
	}

	_, err = origin.Await(ctx, proposaltag.New(), cancel)
	if !errors.Is(err, host.ErrUnknownOutcome) {
		t.Errorf("an abandoned wait returns %v", err)
	}
	if s := origin.Status(); s.Pending != 0 || s.Proposals != (Proposals{}) {
		t.Errorf("the origin counts %d pending proposals, and %+v", s.Pending, s.Proposals)
	}
}
