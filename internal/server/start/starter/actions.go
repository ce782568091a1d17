package starter

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/config/loader"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/internal/server/start/waiting"
)

const waitPause = 250 * time.Millisecond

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

// pause is the action Wait.
func (s *starter) pause(ctx context.Context, step startup.Step, cause error) error {
	defer s.attempt.Waited(ctx)
	return s.wait(ctx, step, cause)
}

// wait publishes the cause, and sleeps for a moment.
func (s *starter) wait(ctx context.Context, step startup.Step, cause error) error {
	if step.Condition == condition.Bootstrapping {
		return s.waitForBootstrap(ctx, cause)
	}
	kind, message := step.Condition, "cannot join yet; retrying"
	switch {
	case kind == condition.Restarting:
		message = "waiting for the lock of the data directory"
	case kind == condition.Reverted:
		message = "waiting for the other members, because this data directory was reverted"
	case kind == condition.NoWAL:
		message = "waiting for the WAL's disk, or for another member"
	case kind == condition.Recovering:
		message = "waiting for the recovered cluster to start"
	case step.State.Kind != datadir.Empty || kind == condition.Replacing:
		kind, message = condition.Replacing, "waiting to replace this member's data directory"
	default:
		kind = condition.Joining
	}
	if s.waiter.WaitFor(kind, cause) {
		s.Logger.Warn(message, "cause", cause.Error(), "advice", kind.Refine(cause).Remedy(s.describe(nil)).String())
	}
	err := s.waiter.ServePeers(s.servePeer)
	if s.last.peers == startup.Namesake {
		wakeup.Sleep(ctx, surveyPause)
	} else {
		wakeup.Sleep(ctx, waitPause)
	}
	return err
}

// open starts the member: of a new cluster, of the peers' cluster, or of the data directory.
func (s *starter) open(ctx context.Context, step startup.Step) (err error) {
	if step.Action == startup.Run {
		if err := s.prepare(ctx, step); err != nil {
			return err
		}
	}
	var running []string // peers of a member that has no log yet
	switch {
	case step.Action == startup.Bootstrap:
		s.configureInitial()
		running = s.last.responded
		if s.last.peers == startup.Unconfirmed {
			s.Logger.Warn("bootstrapping because of --unsafe-bootstrap, although the cluster may have data",
				"cause", s.bootstrap.doubt.Error(), "advice", "remove that setting once the cluster runs")
		}
		if s.Replica {
			s.Logger.Warn("bootstrapping as a voter despite --replica, because --initial-cluster lists this server",
				"advice", `to make it a replica, run "balsa members voters" with the names of the other voters`)
		}
	case step.Action == startup.Join:
		s.Logger.Info("this server is a member; starting it for the first time", "member-id", hex(s.ID),
			"cluster-id", hex(s.Join))
		running = s.respondedOrSeek(ctx)
		s.inheritOrigin(ctx, step.Locked, running)
	case step.State.Replacing && step.State.Origin.Kind == datadir.Recovered: // its settings may name the old cluster
		s.Logger.Info("joining the recovered cluster; waiting for its data from the survivor that the plan has chosen",
			"member-id", hex(s.ID), "cluster-id", hex(s.Join))
	case step.State.Replacing:
		running = s.respondedOrSeek(ctx)
		s.inheritOrigin(ctx, step.Locked, running)
	default:
		s.configureRestart(step.State)
	}
	params := s.params(step.Locked)
	params.Resume.AwaitVoters = true
	if params.Seek == nil {
		params.Seek = s.seekOrResponded
	}
	params.PeerKeys.IsDemanded = s.peersRequireKeys(ctx, running)
	if step.Action == startup.Resume {
		floor := s.reverted.Swap(nil).floor
		params.Resume.Floor = floor
		s.Logger.Warn("resuming with a reverted data directory: the cluster continues from its newest log, and any "+
			"later writes are lost", "own-index", uint64(floor.Own.Index), "newest-index", uint64(floor.Log.LastIndex))
	}
	s.running, err = instance.Open(ctx, params)
	if err == nil && step.Action == startup.Run && !step.State.Replacing {
		s.warnIfEmpty(s.running.Status())
	}
	return err
}

// params returns the arguments of instance.Open, for the identity that the server has now.
func (s *starter) params(locked *datadir.Locked) instance.Params {
	return instance.Params{
		Settings: s.Settings, Identity: s.Identity, Deps: s.Deps,
		Locked: locked, Listen: s.ports.Lend, FlushLog: s.flushLog, PeerKeys: s.peerKeys(locked),
	}
}

// configureRestart prefers the settings if they have created the directory: if its cluster has not bootstrapped yet,
// only they say who the members are.
func (s *starter) configureRestart(dir datadir.State) {
	s.configureInitial()
	if s.ID != uint64(dir.Member) || s.Cluster() != dir.ClusterID {
		s.configureExisting(dir.ClusterID, uint64(dir.Member))
		s.Logger.Info("the data directory determines this member's identity; the cluster flags are used only to find "+
			"its peers", "member-id", hex(s.ID), "cluster-id", hex(dir.ClusterID))
	}
}

func (s *starter) warnIfEmpty(st node.Status) {
	if st.LastIndex == 0 && st.Term == 0 { // a migrated member has a term
		s.Logger.Warn("the data directory is still empty, and this member is waiting for its initial cluster to "+
			"bootstrap. If the initial members were given other addresses, that will never happen", "data-dir",
			s.Dir, "advice", `if it keeps waiting, run "balsa doctor" with the endpoints of all members; only `+
				"if none of them has ever had a leader, correct --initial-cluster, and start them in new directories")
	}
}

// inheritOrigin gives a new directory the same protections as the other directories of a migrated cluster. It must run
// before the member starts, or a crash in between would leave the directory unprotected permanently.
func (s *starter) inheritOrigin(ctx context.Context, dir *datadir.Locked, peers []string) {
	origin, migrated := s.askOrigin(ctx, peers)
	//mutant:true replacement-forgets-the-migration
	if !migrated {
		return
	}
	if err := origin.Write(dir, dir.Dir, s.Join); err != nil {
		s.Logger.Warn("failed to record that the cluster was migrated from etcd", "error", err)
	}
}

// preflight checks the ports and the data directory before the membership is changed.
func (s *starter) preflight() error {
	s.waiter.ClosePeers()
	if err := s.ports.Bind(); err != nil {
		return err
	}
	return probeDir(s.Dir)
}

// probeDir fails if the directory is not writable. It leaves the directory as it was, present or not.
func probeDir(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		defer osfile.Remove(dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	probe := filepath.Join(dir, datadir.ProbeName)
	const text = "Balsa looks whether it may write here"
	found, err := bounded.ReadFile(probe, len(text))
	isFree := errors.Is(err, fs.ErrNotExist) || err == nil && strings.HasPrefix(text, string(found))
	if !isFree { // the operator's file would be deleted
		probe += ".balsa.tmp"
	}
	if err := os.WriteFile(probe, []byte(text), 0o600); err != nil {
		return err
	}
	return osfile.Remove(probe)
}

// configureExisting configures the server as a member of an existing cluster.
func (s *starter) configureExisting(cluster, id uint64) {
	s.Identity = settings.Identity{ID: id, Join: cluster}
}

// configureInitial configures the server as an initial member of the cluster in the settings.
func (s *starter) configureInitial() { s.Identity = s.InitialIdentity() }

func hex(id uint64) string { return fmt.Sprintf("%x", id) }
