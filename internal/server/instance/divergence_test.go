package instance

import (
	"errors"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

func TestDivergedLeaderStops(t *testing.T) { simulate(t, testDivergedLeaderStops) }

func testDivergedLeaderStops(t *testing.T) {
	all := startThree(t, nil)
	grant := balsa.Entry[kv.Command, kv.Response]{}
	grant.Command.LeaseGrant = &kv.LeaseGrantRequest{ID: 1, TTL: 999}
	if err := all[0].Store.(*kv.Store).Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{grant})); err != nil {
		t.Fatal(err)
	}
	all[1].put(t)
	eventually(t, "the stop", func() bool { return errors.Is(all[0].Err(), balsa.ErrDiverged) })
	all[1].put(t)
	all[0].Server.Close()
	if _, err := openPublic(t, all[0].config); !errors.Is(err, balsa.ErrDiverged) {
		t.Errorf("restart: %v", err)
	}
}
