package balsa

import (
	"context"
	"errors"
	"testing"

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
		proxy.Propose(proposaltag.With(ctx, proposaltag.Use{Tag: proposaltag.New()}), "another")
		atProxy, _ = proxy.Propose(proposaltag.With(ctx, proposaltag.Use{Tag: tag}), "tagged")
	}
	got, err := origin.Propose(proposaltag.With(ctx, proposaltag.Use{Tag: tag, Delegate: delegate}), "unused")
	if err != nil || got.Value != "tagged" || got != atProxy {
		t.Errorf("the origin has %v, %v, and the proxy %v", got, err, atProxy)
	}

	_, err = origin.Propose(proposaltag.With(ctx, proposaltag.Use{Tag: proposaltag.New(), Delegate: cancel}), "unused")
	if !errors.Is(err, ErrUnknownOutcome) {
		t.Errorf("an abandoned wait returns %v", err)
	}
	if s := origin.Status(); s.Pending != 0 || s.Proposals != (Proposals{}) {
		t.Errorf("the origin counts %d pending proposals, and %+v", s.Pending, s.Proposals)
	}
}
