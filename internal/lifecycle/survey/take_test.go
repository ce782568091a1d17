package survey

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// distant has a server at each address, which responds after a delay.
type distant map[string]time.Duration

func (d distant) Ask(ctx context.Context, address, form string) (wire.HelloReply, error) {
	select {
	case <-time.After(d[address]):
		a, _ := peerquery.ServeWaiting(lineage.Description{Phase: lineage.PhaseWaiting}, form)
		return a, nil
	case <-ctx.Done():
		return wire.HelloReply{}, ctx.Err()
	}
}

// TestSilentPeer: it delays a survey by the patience, unless another peer has said enough. The clock is simulated.
func TestSilentPeer(t *testing.T) {
	peers := distant{"a:1": time.Millisecond, "b:1": time.Hour}
	for want, c := range map[time.Duration]Config{
		time.Millisecond:       {IsEnough: func(r Reply) bool { return r.Err == nil }},
		100 * time.Millisecond: {Patience: Brief},
		time.Second:            {},
		5 * time.Second:        {Patience: Long},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.Transport = peers
			start := time.Now()
			s := Take(t.Context(), c, Own{}, []string{"b:1", "a:1", "", "b:1"})
			if took := time.Since(start); took != want || len(s.Replies) != 2 || s.At("a:1").Err != nil ||
				s.At("b:1").Err == nil {
				t.Errorf("got %+v after %v, want %v", s, took, want)
			}
		})
	}
}
