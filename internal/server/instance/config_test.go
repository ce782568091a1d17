package instance

import (
	"context"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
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

// openTestNode locks the data directory, as package starter would.
func openTestNode(t testing.TB, r *run) (part.Node, part.Store) {
	t.Helper()
	dir, err := datadir.Find(r.files, r.filesDir)
	if err != nil {
		t.Fatal(err)
	}
	locked, err := datadir.Acquire(r.files, dir)
	if err != nil {
		t.Fatal(err)
	}
	defer locked.Release()
	n, st, err := r.openNode(context.Background(), locked)
	if err != nil {
		t.Fatal(err)
	}
	return n, st
}

// OpenTestServer is testserver.Open. That package imports this one, so the external test package sets it.
var OpenTestServer func(context.Context, Config) (*Server, error)

// openPublic starts a member through Open.
func openPublic(t *testing.T, c Config) (*Server, error) { return OpenTestServer(t.Context(), c) }
