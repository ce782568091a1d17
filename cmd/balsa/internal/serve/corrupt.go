package serve

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
)

// The pause before a restart doubles while corruption is found again within repairQuiet. It stays short, because
// liveness probes fail meanwhile.
const (
	repairPauseMin = 20 * time.Millisecond
	repairPauseMax = 5 * time.Second
	repairQuiet    = time.Minute
)

// repairRestarter restarts a member that has stopped because of corruption. Opening it again starts the repair.
type repairRestarter struct {
	settings *settings.Server
	notifier *systemd.Notifier
	pause    time.Duration
	last     time.Time
}

// needsRepair reports whether a restart repairs what has stopped a member.
func needsRepair(err error) bool {
	var final *cli.ExitError
	return errors.Is(err, balsa.ErrCorrupt) && !errors.As(err, &final)
}

// await returns true when the member can restart, and false when ctx is done.
func (r *repairRestarter) await(ctx context.Context) bool {
	if r.pause = min(2*r.pause, repairPauseMax); time.Since(r.last) > repairQuiet {
		r.pause = repairPauseMin
	}
	r.last = time.Now()
	r.settings.Config.Logger.Warn("restarting this member to repair its data directory", "pause", r.pause.String())
	r.notifier.Reopening()
	select {
	case <-time.After(r.pause):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// explainCorrupt adds the exit code and the next steps to the error of a start that has found irreparable corruption.
func explainCorrupt(c *settings.Server, err error) error {
	var final *cli.ExitError
	if errors.As(err, &final) || !errors.Is(err, balsa.ErrCorrupt) && !errors.Is(err, balsa.ErrStateLost) {
		return err
	}
	peerURL := "PEER-URL"
	if urls := c.Bootstrap().PeerURLs; len(urls) > 0 {
		peerURL = urls[0]
	}
	return &cli.ExitError{Code: cli.ExitCorrupt, Err: fmt.Errorf(`%w. This member cannot repair itself. `+
		`"balsa data check %[2]s" lists what is corrupt. If the other members have a quorum, run `+
		`"balsa members replace %[3]s %[4]s", and the command that it prints. If they have none, run `+
		`"balsa recover plan". If this is the last copy, "balsa data salvage %[2]s FILE" saves what is readable`,
		err, c.Config.Dir, c.Config.Name, peerURL)}
}
