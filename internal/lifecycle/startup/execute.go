package startup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/vfs"
)

// Execute starts the member in dir. It returns nil once Actions.Open has succeeded.
//
// Every action that changes a member's files is decided and carried out under one hold of its lock. The lock is free
// while the start waits for peers, so that an operator can examine, unmount or restore the directory.
func Execute(ctx context.Context, fsys vfs.FS, dir string, settings Settings, actions Actions) error {
	e := &executor{fs: fsys, dataDir: dir, settings: settings, actions: actions}
	e.isFirstStart = !settings.WasMember
	if actions.Inspect == nil {
		e.actions.Inspect = e.inspectBesideEtcd
	}
	if actions.Begin == nil {
		e.actions.Begin = func(Step) {}
	}
	// Nobody uses a directory that has no lock file, and a start that is rejected there must not create one.
	memberDir, _ := e.memberDir() // the first step reports an error
	e.needsLock = datadir.HasLockFile(fsys, memberDir)
	for !e.isOpen {
		if err := e.step(ctx); err != nil {
			return err
		}
	}
	return nil
}

type executor struct {
	fs       vfs.FS
	dataDir  string
	settings Settings
	actions  Actions

	known     findings
	locked    *datadir.Locked // during a step
	needsLock bool            // in the next step
	hasWaited bool
	isOpen    bool
	// isFirstStart stays false once the directory has shown this release, because a replacement empties it.
	isFirstStart, arePeersChecked bool
	// ignoresEtcd is set once the start has warned about etcd's files.
	ignoresEtcd bool
	// replacement is the incarnation of the directory that this start has created in place of another.
	replacement uint64
}

// findings are what actions have found out about a directory. They are void once an inspection finds another state: a
// volume may have been mounted.
type findings struct {
	state    datadir.State
	since    time.Time // for Decision.Limit
	response Response

	failure        error // of Open
	isFailureStale bool  // the start has waited since then
	skipsRestore   bool
	survivor       *Survivor
}

// step locks, inspects, decides and acts.
func (e *executor) step(ctx context.Context) error {
	if err := e.lock(); err != nil {
		return e.awaitLock(ctx, err)
	}
	defer e.unlock()
	if err := e.inspect(); err != nil {
		return e.retryOrFail(ctx, err)
	}
	if err := e.check(ctx); err != nil {
		return err
	}
	wasMoving := e.known.state.Kind == datadir.Moving
	if err := e.link(); err != nil {
		return e.retryOrFail(ctx, err)
	}
	if !wasMoving && e.known.state.Kind == datadir.Moving { // Link has locked the WAL, which the move must lock too
		return ctx.Err()
	}
	//mutant:false start-locks-another-directory
	if e.locked != nil && e.locked.Dir != e.known.state.Dir { // another process has moved the files
		return ctx.Err()
	}
	s := e.decide()
	e.needsLock = s.Action.needsLock()
	if !e.needsLock {
		e.unlock()
		e.actions.Begin(s)
		return e.consult(ctx, s)
	}
	//mutant:false start-acts-without-the-lock
	if e.locked == nil {
		return nil // the next step decides again, under the lock
	}
	s.Locked = e.locked
	e.actions.Begin(s)
	return e.retryOrFail(ctx, e.change(ctx, s))
}

func (a Action) needsLock() bool { return !slices.Contains([]Action{Ask, Add, Wait, Restore, Exit}, a) }

// memberDir returns where the member's files are now.
func (e *executor) memberDir() (string, error) {
	if e.actions.Link == nil {
		return datadir.Find(e.fs, e.dataDir)
	}
	return datadir.MemberDir(e.fs, e.dataDir)
}

// check calls Actions.CheckPeers if that is due.
func (e *executor) check(ctx context.Context) error {
	files, state := e.fs, e.known.state
	if e.locked != nil {
		files = e.locked
	}
	// A recovered member has left its cluster, whose dead hosts would only delay it.
	e.isFirstStart = e.isFirstStart && state.Kind != datadir.Pending && !state.LastStart.IsThisRelease()
	isDue := e.isFirstStart || state.Kind == datadir.Moving
	if !isDue || e.arePeersChecked || e.actions.CheckPeers == nil {
		return nil
	}
	e.arePeersChecked = true
	return e.actions.CheckPeers(ctx, files, state)
}

// link calls Actions.Link, unless the locked directory is not, or not only, the member's.
func (e *executor) link() error {
	s := e.known.state
	isUnsettled := conflictsWithEtcd(s.Kind) ||
		slices.Contains([]datadir.Kind{datadir.Etcd, datadir.Moving, datadir.Swapped}, s.Kind)
	if e.actions.Link == nil || e.locked == nil || e.locked.Dir != s.Dir || isUnsettled {
		return nil
	}
	if changed, err := e.actions.Link(e.locked); err != nil || !changed {
		return err
	}
	return e.inspect()
}

func (e *executor) lock() error {
	if !e.needsLock {
		return nil
	}
	dir, err := e.memberDir()
	if err == nil {
		e.locked, err = datadir.Acquire(e.fs, dir)
	}
	return err
}

func (e *executor) unlock() {
	if e.locked != nil {
		_ = e.locked.Release() // the lock file has no content to lose
		e.locked = nil
	}
}

// awaitLock keeps a waiting member from exiting because an operator's command is using its directory.
func (e *executor) awaitLock(ctx context.Context, err error) error {
	if !e.hasWaited || !errors.Is(err, vfs.ErrLocked) {
		return err
	}
	return e.wait(ctx, Step{Decision: Decision{Action: Wait, Condition: condition.Restarting}}, err)
}

func (e *executor) inspect() error {
	state, err := e.actions.Inspect()
	if err != nil {
		return err
	}
	//mutant:false findings-outlive-their-directory
	if !e.known.state.Is(state) {
		e.known = findings{since: time.Now()}
	}
	e.known.state = state
	mayBeNew := state.Kind == datadir.Empty || state.Kind == datadir.Restoring ||
		state.Kind == datadir.Moving && !state.BlocksEtcd && state.Member == 0
	//mutant:false unmount-during-a-start-bootstraps
	if !mayBeNew { // if it is empty later, it was unmounted
		e.settings.WasMember = true
	}
	return nil
}

// inspectBesideEtcd is the inspection of a caller that never reads etcd's files. They stop it only if it would start an
// empty cluster in their place, or if a migration has begun to move them.
func (e *executor) inspectBesideEtcd() (datadir.State, error) {
	dir, err := e.memberDir()
	if err != nil {
		return datadir.State{}, err
	}
	own, err := datadir.Inspect(e.fs, dir)
	if err != nil || own.Kind == datadir.RollingBack {
		return own, err
	}
	own.DetectSwap(e.fs, e.dataDir)
	wouldBootstrap := own.Kind == datadir.Empty && e.settings.Mode == ModeNew
	needsEtcdsPlace := false
	err = datadir.FailStop(e.fs, func(fsys vfs.FS) error {
		needsEtcdsPlace = wouldBootstrap || own.Member == 0 && datadir.IsMigrating(fsys, e.dataDir)
		//mutant:false bootstrap-ignores-etcd
		if needsEtcdsPlace {
			own.DetectEtcd(fsys, e.dataDir)
		}
		return nil
	})
	isExplained := own.Kind == datadir.StrayEtcd || own.Kind == datadir.Unreadable
	if err != nil && !isExplained {
		return own, fmt.Errorf("balsa: cannot tell whether %s has etcd's data: %w", e.dataDir, err)
	}
	if needsEtcdsPlace {
		return own, nil
	}
	if own.HasEtcdDir && !e.ignoresEtcd {
		e.ignoresEtcd = true
		e.actions.Logger.Warn("ignoring etcd's data in the data directory", "path", datadir.Nested(e.dataDir),
			"advice", `move it away if it is no longer needed; "balsa server" and package embed do not start beside it`)
	}
	return own, nil
}

// decide applies the table to the inspection and the findings.
func (e *executor) decide() Step {
	k := e.known
	s := Step{State: k.state, Settings: e.settings, Survivor: k.survivor, IsFirstStart: e.isFirstStart}
	s.Settings.HasPlaceholder = k.state.BlocksEtcd
	if k.failure != nil {
		s.State.Kind, s.State.Err = failedAs(k.failure), k.failure
	}
	//mutant:false replacement-replaced-again
	if e.replacement != 0 && k.state.Incarnation == e.replacement { // that would delete the files of the first
		s.Settings.AutoReplace = false
	}
	if k.skipsRestore {
		s.Settings.AutoRestore = false
	}
	joinsSurvivor := k.survivor != nil && !k.survivor.AwaitsBootstrap
	//mutant:false bootstrap-beside-a-survivor
	if joinsSurvivor && s.Settings.Mode == ModeNew { // or it would bootstrap an empty cluster if that stopped now
		s.Settings.Mode = ModeExisting
	}
	peers := k.response.Peers
	if e.actions.AskPeers == nil {
		peers = Expected
	}
	s.Decision = Decide(s.State.Kind, s.Settings, peers)
	if !e.actions.has(s.Action) {
		s.Decision = exit(cmp.Or(s.Condition, condition.Invalid))
	}
	if s.Limit > 0 && time.Since(k.since) >= e.settings.RTT.Timeout(s.Limit, rtt.Procedure) {
		s.Action = Exit
	}
	return s
}

// consult carries out the actions that need no lock.
func (e *executor) consult(ctx context.Context, s Step) (err error) {
	switch s.Action {
	case Exit:
		return e.exitError(s)
	case Wait:
		if s.Limit == 0 { // otherwise an election after a long wait would end the start at once
			e.known.since = time.Now()
		}
		return e.wait(ctx, s, e.waitCause(s))
	case Restore:
		return e.retryOrFail(ctx, e.restore(ctx, s))
	case Ask:
		e.known.response, err = e.actions.AskPeers(ctx, s)
	case Add:
		e.known.response, err = e.actions.Add(ctx, s)
	}
	if e.known.response.Peers == Known {
		e.settings.WasMember = true
	}
	return cmp.Or(ctx.Err(), err)
}

// change carries out the actions that need the lock.
func (e *executor) change(ctx context.Context, s Step) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	switch s.Action {
	case Migrate:
		return e.actions.Migrate(ctx, s)
	case Move:
		return e.actions.Move(ctx, s)
	case Install:
		return e.actions.Install(ctx, s)
	case Force:
		err = e.actions.Force(ctx, s)
		e.settings.Force = err != nil
		return err
	case Fence:
		return e.fence(s)
	case SetAside:
		return e.setAside(s)
	case Replace:
		return e.replace(ctx, s)
	}
	return e.open(ctx, s)
}

func (e *executor) fence(s Step) error {
	own, successor := s.State.ClusterID, e.known.response.Cluster
	if err := datadir.Fence(e.fs, s.State.Dir, own, successor); err != nil {
		return err
	}
	// Some states hide the fence, and the start would write it again and again.
	isInspected := e.inspect() == nil
	rejoins := s.Settings.RejoinsIfFenced() && e.known.state.Kind == datadir.Fenced
	if isInspected && (rejoins || e.known.state.Kind == datadir.Canceled) {
		return nil
	}
	return datadir.FencedError(e.dataDir, own, successor)
}

func (e *executor) setAside(s Step) error {
	kept, err := datadir.SetAside(s.Locked, s.State)
	if err != nil {
		return fmt.Errorf("move the files of the data directory %s aside: %w", s.State.Dir, err)
	}
	e.settings.AutoRestore = false // it would wait for the members of the old cluster
	message := "moved the files of this fenced member aside; joining the new cluster"
	if s.State.Kind == datadir.BootstrappedTwice {
		message = "moved the files of the second cluster aside; joining the original cluster"
	}
	e.actions.Logger.Warn(message, "directory", kept,
		"advice", "keep them until you know that they have no writes that the cluster lacks")
	return nil
}

func (e *executor) restore(ctx context.Context, s Step) error {
	survivor, err := e.actions.Restore(ctx, s)
	if err != nil {
		return err
	}
	err = e.inspect()
	e.known = findings{state: e.known.state, since: time.Now(), skipsRestore: true, survivor: survivor}
	return err
}

func (e *executor) replace(ctx context.Context, s Step) error {
	//mutant:false replaced-for-an-old-failure
	if e.known.isFailureStale { // an operator may have put the right files back
		e.known.failure, e.known.isFailureStale, e.known.response = nil, false, Response{}
		return nil
	}
	if err := e.actions.Replace(ctx, s); err != nil {
		return err
	}
	err := e.inspect()
	e.known = findings{state: e.known.state, since: time.Now(), response: Response{Peers: Known}}
	e.replacement = e.known.state.Incarnation
	return err
}

// open starts the member. A failure that the table has a row for is an input of the next step.
func (e *executor) open(ctx context.Context, s Step) (err error) {
	if s.Action == Run && e.actions.Prepare != nil {
		err = e.actions.Prepare(ctx, s)
	}
	if err == nil {
		err = e.actions.Open(ctx, s)
	}
	e.isOpen = err == nil
	isEvidence := s.State.Condition() != nil // a host with a lost write or a divergence runs, but is never replaced
	if failedAs(err) == "" || isEvidence || e.locked.IsExchanged() {
		return err
	}
	e.known.failure, e.known.response, e.known.since = err, Response{}, time.Now()
	return nil
}

// retryOrFail returns nil if the start continues after an action has returned err.
func (e *executor) retryOrFail(ctx context.Context, err error) error {
	// An application's state machine may have restored the previous directory's state, so only servers start over.
	isExchanged := e.actions.Wait != nil && e.locked != nil && e.locked.IsExchanged()
	switch {
	case isExchanged && !e.isOpen:
		e.known = findings{}
	case !errors.Is(err, ErrRetry):
		return err
	}
	e.expireFindings(ctx)
	return ctx.Err()
}

func (e *executor) wait(ctx context.Context, s Step, cause error) error {
	err := e.actions.Wait(ctx, s, cause)
	e.expireFindings(ctx)
	return cmp.Or(err, ctx.Err())
}

// expireFindings is called after time has passed, in which operators and peers may have acted.
func (e *executor) expireFindings(ctx context.Context) {
	k := &e.known
	e.hasWaited, e.needsLock = true, false
	// A cluster to join may have come up. With a member, each check would lock the directory, and read its WAL.
	e.arePeersChecked = e.arePeersChecked && k.state.Member != 0
	k.response, k.isFailureStale = Response{}, k.failure != nil
	// It may have lost its data too, as when all pods and volumes are deleted within seconds.
	if k.survivor != nil && !k.survivor.IsRunning(ctx) {
		k.survivor, k.skipsRestore = nil, false
	}
}

func (e *executor) cause(s Step) error {
	return cmp.Or(e.known.response.Cause, s.State.StartError(),
		errors.New("the data directory is empty, but its cluster exists"))
}

func (e *executor) waitCause(s Step) error {
	own, ok := errors.AsType[*condition.Condition](s.State.Condition())
	if ok && e.known.response.Cause != nil {
		return fmt.Errorf("%w; %w", own.Cause, e.known.response.Cause)
	}
	return e.cause(s)
}

func (e *executor) exitError(s Step) error {
	isLonePlaceholder := s.State.Kind == datadir.Empty && s.Settings.HasPlaceholder && s.Settings.Mode == ModeNew
	if isLonePlaceholder && s.Condition == condition.Invalid {
		return s.State.LonePlaceholderError()
	}
	cause := e.cause(s)
	if condition.Of(cause) != s.Condition {
		return condition.New(s.Condition, cause, nil)
	}
	return cause
}
