// Package testserver opens one run of a member whose IDs, store and settings a test chooses. No supervisor restarts the
// member or moves its files, so the test sees what a single start does to a data directory.
package testserver

import (
	"context"

	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// Config is the configuration of a member. A copy shares no settings with its original.
type Config struct {
	settings.Settings
	settings.Identity
	settings.Deps
}

// Open starts the member as "balsa dev" does. Without OpenStore, its keys are in memory.
func Open(ctx context.Context, c Config) (*starter.Member, error) {
	c.OnDisk = c.OpenStore != nil
	if err := c.ValidateFor(c.Identity); err != nil {
		return nil, err
	}
	return starter.Open(ctx, starter.Options{Settings: &c.Settings, Identity: &c.Identity, Deps: c.Deps})
}
