package instance

import (
	"context"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/internal/server/member/raftnode"
)

// Config has all that a test chooses. A copy shares no settings with its original.
type Config struct {
	settings.Settings
	settings.Identity
	settings.Deps
}

func configOf(r *run) Config { return Config{*r.Settings, r.Identity, r.Deps} }

// params validates a copy.
func (c Config) params() (Params, error) {
	c.OnDisk = c.OpenStore != nil
	err := c.ValidateFor(c.Identity)
	return Params{Settings: &c.Settings, Identity: c.Identity, Deps: c.Deps}, err
}

func (c Config) check() error {
	p, err := c.params()
	if err != nil {
		return err
	}
	return Check(p)
}

// newTestRun returns the run of a member that a test opens step by step.
func newTestRun(t testing.TB, c Config) *run {
	t.Helper()
	p, err := c.params()
	if err != nil {
		t.Fatal(err)
	}
	r, err := newRun(p)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.openAudit(); err != nil {
		t.Fatal(err)
	}
	r.ClientURLs = r.AdvertiseClientURLs
	return r
}

// openTestNode lets the node lock the data directory itself.
func openTestNode(t testing.TB, r *run) (raftnode.Node, raftnode.Store) {
	t.Helper()
	n, st, err := r.openNode(context.Background(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return n, st
}

// OpenWithStarter is starter.Open. That package imports this one, so the external test package sets it.
var OpenWithStarter func(context.Context, Params) (*Server, error)

// openPublic starts a member through package starter, as "balsa dev" does.
func openPublic(t *testing.T, c Config) (*Server, error) {
	p, err := c.params()
	if err != nil {
		return nil, err
	}
	return OpenWithStarter(t.Context(), p)
}
