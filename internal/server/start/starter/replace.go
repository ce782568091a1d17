package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
)

const (
	// replaceTimeout is how long one attempt to replace the data directory lasts. The next one asks the peers again,
	// because an operator may have changed the members or recovered the cluster meanwhile.
	replaceTimeout = 30 * time.Second
	// replaceTrips covers an election, the login, and the leader's wait of three election timeouts.
	replaceTrips = 4 * rtt.Procedure
	// obsoleteInterval is how often an attempt checks that its reasons still hold.
	obsoleteInterval = time.Second
)

var errNoQuorumYet = errors.New("waiting for a quorum to replace this member's data directory")

// replace makes one attempt to have the cluster replace the data directory.
func (s *starter) replace(ctx context.Context, step startup.Step) error {
	//mutant:false duplicate-replaces-a-rebooting-member
	if err := s.checkOwnAddress(ctx, step.State.Kind); err != nil {
		step.Condition = condition.Replacing
		return cmp.Or(s.wait(ctx, step, err), startup.ErrRetry)
	}
	cause := step.State.Condition()
	if cause != nil {
		s.Logger.Error("the data directory is unusable; replacing it", "error", s.explain(cause, nil))
	}
	s.waiter.ClosePeers() // balsa.Replace serves that port
	// Without the last rejection, the probes would blame the quorum at the start of each attempt.
	s.waiter.WaitFor(condition.Replacing, cmp.Or(s.rejection, errNoQuorumYet))
	s.rejection = nil
	var watching sync.WaitGroup
	defer watching.Wait()
	attempt, cancel := context.WithTimeout(ctx, s.RTT().Timeout(replaceTimeout, replaceTrips))
	defer cancel()
	watching.Go(func() {
		defer cancel()
		awaitObsolete(attempt, step)
	})
	switch err := node.ReplaceLocked(attempt, s.replaceConfig(step.Locked), step.Locked); {
	case errors.Is(err, balsa.ErrNoLeader): // it has no peers
		return cmp.Or(cause, s.last.cause, err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return startup.ErrRetry
	default:
		return err
	}
}

// awaitObsolete returns when ctx ends, the member's volume is back, or the last member with data is gone.
func awaitObsolete(ctx context.Context, step startup.Step) {
	for wakeup.Sleep(ctx, obsoleteInterval) {
		isSurvivorGone := step.Survivor != nil && !step.Survivor.IsRunning(ctx)
		if isSurvivorGone || step.Locked.IsExchanged() {
			return
		}
	}
}

func (s *starter) replaceConfig(dir *datadir.Locked) node.Config {
	config := node.Config{
		Dir: s.Dir, ID: balsa.NodeID(s.ID), Join: s.Join, TLS: s.PeerTLS, Logger: s.Logger,
		Listen: s.ListenPeer, ListenAlso: s.ListenPeerAlso, Network: s.Env.Network,
		HeartbeatInterval: s.HeartbeatInterval, ElectionTimeout: s.ElectionTimeout,
		Seek: s.seekOrResponded,
	}
	if len(s.PeerURLs) > 0 && s.UndialableURL() == "" {
		config.Advertise = addressOf(s.PeerURLs[0])
	}
	keys := s.peerKeys(dir)
	keys.Authorize = s.authorizeWhileWaiting
	config.PeerKeys = keys.WithoutStore()
	return config
}

// authorizeWhileWaiting is authorizeKey, and publishes its error. It is called only while the members have a quorum.
func (s *starter) authorizeWhileWaiting(
	ctx context.Context, member balsa.NodeID, own *peerkey.Secret, peers map[string]peerkey.Key,
) error {
	err := s.authorizeKey(ctx, member, own, peers)
	if ctx.Err() != nil {
		return err
	}
	s.rejection = nil
	if advice := condition.Replacing.Refine(err).SupplyMissing(condition.Member{}); advice != nil {
		err = fmt.Errorf("%w. %w", err, advice.Err())
		s.rejection = err
	}
	s.waiter.WaitFor(condition.Replacing, cmp.Or(err, errNoQuorumYet))
	return err
}
