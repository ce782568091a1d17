package process

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
)

// TryReplacement is RequestReplacement for a server whose member runs. It stops before the request itself, so it
// changes nothing unless c.PeerKeys.Authorize does.
func TryReplacement(ctx context.Context, c Config, self host.Identity) error {
	c, keys := c.withKeyring(stoppedHolder{self})
	r := newReplacer(c, self, keys)
	listing := slices.Collect(maps.Keys(r.askToReplace(ctx, r.peers(ctx), 0)))
	if len(listing) == 0 {
		return errors.New("no other member responds")
	}
	return keys.Authorize(ctx, listing)
}
