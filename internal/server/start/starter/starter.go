package starter

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// starter is one start of a member. loop.go has its steps.
type starter struct {
	*settings.Settings
	settings.Deps
	settings.Identity // as far as the actions have determined it

	config  *loader.Server // has the Settings, and what only some actions need
	attempt *startup.Attempt
	earlier *earlierStarts

	notifier  Notifier
	ports     *waiting.Ports
	waiter    *waiting.Waiter
	flushLog  func()
	lostAfter time.Duration // lostAfterDefault, except in tests

	step    startup.Step // the one that is being carried out
	last    response     // of the latest query
	checked bool         // preflight has succeeded
	running *instance.Server
	// original has peer addresses in the original cluster, after a duplicate bootstrap.
	original []string

	bootstrap  bootstrap
	reverted   atomic.Pointer[reverted] // the peer port reads it
	failedRead failedRead
	silence    silence
	secret     *peerkey.Secret // see peerKeys
	// isEmptyJoiner means that the directory was empty at the last step, and Settings.Joins. The peer port reads it.
	isEmptyJoiner atomic.Bool
	// rejection is why the cluster has not admitted this server's key in this attempt, if a setting is the cause.
	rejection error
	// isDryRun means that the member runs, and this starter only checks that it could replace it.
	isDryRun bool
	// isDuplicate means that another server has responded at this one's peer URL, as its member.
	isDuplicate bool
}

// earlierStarts is what a process remembers from one start of its member to the next.
type earlierStarts struct {
	hasRun    bool
	hasForced bool // --force-new-cluster has been applied
	staysFlat bool // the move into member/ is postponed to the next process
}

// newStarter prepares a start. The ports stay the caller's.
func newStarter(
	ctx context.Context, c *loader.Server, ports *waiting.Ports, notifier Notifier, earlier *earlierStarts,
) *starter {
	s := &starter{
		Settings: &c.Settings, Deps: c.Deps, config: c, earlier: earlier,
		notifier: notifier, ports: ports, waiter: ports.NewWaiter(ctx), lostAfter: lostAfterDefault,
	}
	s.Logger, s.flushLog = asynclog.Wrap(s.Logger)
	s.bootstrap.checkArchive = s.checkArchive
	onlyJoins := len(s.InitialCluster) == 0 && s.Joins()
	s.attempt = startup.NewAttempt(s.Env.DataFiles(s.UnsafeNoFsync), startup.Settings{
		Mode: s.mode(), Force: s.ForceNew && !earlier.hasForced, AutoRestore: c.Backup.AutoRestore && !onlyJoins,
		AutoReplace: s.AutoReplace, Replica: s.Replica, UnsafeBootstrap: s.UnsafeBootstrap,
		WasMember: earlier.hasRun, RTT: s.RTT(),
	})
	return s
}

func (s *starter) mode() startup.Mode {
	switch {
	case len(s.JoinEndpoints) > 0:
		return startup.ModeJoin
	case s.Existing:
		return startup.ModeExisting
	}
	return startup.ModeNew
}

// record keeps the result of a query to the peers.
func (s *starter) record(r response, err error) error {
	s.last = r
	if r.member != 0 {
		s.configureExisting(r.cluster, r.member)
	}
	s.attempt.Responded(startup.Response{Peers: r.peers, Cause: r.cause})
	return err
}

// begin prepares for an action.
func (s *starter) begin(step startup.Step) {
	if !s.step.State.Is(step.State) {
		s.reverted.Store(nil)
		s.failedRead = failedRead{}
	}
	s.step = step
	// A directory that was not empty before may only have been unmounted.
	isNew := step.State.Kind == datadir.Empty && !step.Settings.WasMember && !step.Settings.HasPlaceholder
	s.isEmptyJoiner.Store(step.State.Kind == datadir.Empty && s.Joins() && !step.Settings.WasMember)
	if !isNew {
		s.bootstrap.confirmation.Store(nil)
	}
	if step.State.Member != 0 {
		s.configureExisting(step.State.ClusterID, uint64(step.State.Member))
	}
	switch step.Action {
	case startup.Ask, startup.Add, startup.Wait, startup.Replace:
	default: // these open the peer port themselves
		s.waiter.ClosePeers()
	}
}

// configureExisting configures the server as a member of an existing cluster.
func (s *starter) configureExisting(cluster, id uint64) {
	s.Identity = settings.Identity{ID: id, Join: cluster}
}

// configureInitial configures the server as an initial member of the cluster in the settings.
func (s *starter) configureInitial() { s.Identity = s.InitialIdentity() }

func hex(id uint64) string { return fmt.Sprintf("%x", id) }
