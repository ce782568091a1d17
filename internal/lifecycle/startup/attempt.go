package startup

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/vfs"
)

// An Attempt is one start of a member, until that runs or exits. Each step of the caller's loop calls Lock, Inspected
// and Decide, carries out the action, reports its result with a method of results.go, and calls Unlock.
//
// It keeps two rules. An action that changes a member's files is decided and carried out under one hold of the lock.
// And what a step has found out counts only while inspections find the same directory, in the same state.
type Attempt struct {
	// Settings may be changed between steps.
	Settings Settings

	fs         vfs.FS
	locked     *datadir.Locked // during a step
	needsLock  bool            // in the next step
	hasStarted bool
	hasWaited  bool

	known findings
	// isFirstStart stays false once the directory has shown this release, because a replacement empties it.
	isFirstStart, arePeersChecked bool
	// replacement is the incarnation of the directory that this start has created in place of another.
	replacement uint64
}

// findings are what actions have found out about a directory. They are void once an inspection finds another state: a
// volume may have been mounted.
type findings struct {
	state    datadir.State
	since    time.Time // for Decision.Limit
	response Response

	failure        error // with which the member has failed to open
	isFailureStale bool  // the start has waited since then
	skipsRestore   bool
	survivor       *Survivor
}

// NewAttempt returns a start that has not looked at its directory yet.
func NewAttempt(fsys vfs.FS, settings Settings) *Attempt {
	return &Attempt{Settings: settings, fs: fsys, isFirstStart: !settings.WasMember}
}

// Lock locks the member directory, if the previous step has decided on an action that needs that. The first step locks
// it too, so that a second process fails before it asks any peer.
func (a *Attempt) Lock(memberDir string) (err error) {
	if !a.hasStarted {
		// Nobody uses a directory that has no lock file, and a start that is rejected there must not create one.
		a.hasStarted, a.needsLock = true, datadir.HasLockFile(a.fs, memberDir)
	}
	if a.needsLock {
		a.locked, err = datadir.Acquire(a.fs, memberDir)
	}
	return err
}

// MayAwaitLock reports whether the start should wait after Lock has failed with err. A waiting member must not exit
// because an operator's command is using its directory.
func (a *Attempt) MayAwaitLock(err error) bool { return a.hasWaited && errors.Is(err, vfs.ErrLocked) }

// Locked returns the directory that this step has locked, or nil.
func (a *Attempt) Locked() *datadir.Locked { return a.locked }

// Files returns the file system through which to read the directory. It shares the lock, if this step has that.
func (a *Attempt) Files() vfs.FS {
	if a.locked != nil {
		return a.locked
	}
	return a.fs
}

// Unlock ends the step's hold of the lock, if it has one. A member that has opened keeps its own.
func (a *Attempt) Unlock() {
	if a.locked != nil {
		_ = a.locked.Release() // the lock file has no content to lose
		a.locked = nil
	}
}

// Inspected records the state of the directory.
func (a *Attempt) Inspected(state datadir.State) {
	//mutant:false start-locks-another-directory
	if a.locked != nil && a.locked.Dir != state.Dir { // another process has moved the files
		a.Unlock()
	}
	//mutant:false findings-outlive-their-directory
	if !a.known.state.Is(state) {
		a.known = findings{since: time.Now()}
	}
	a.known.state = state
	mayBeNew := state.Kind == datadir.Empty || state.Kind == datadir.Restoring ||
		state.Kind == datadir.Moving && !state.BlocksEtcd && state.Member == 0
	//mutant:false unmount-during-a-start-bootstraps
	if !mayBeNew { // if it is empty later, it was unmounted
		a.Settings.WasMember = true
	}
}

// ShouldCheckPeers reports whether the caller must now check that no peer is too old, before it changes anything. That
// is due at the member's first start with this release, and before its files move into member/. It is true once, and
// again after each wait while the directory is empty.
func (a *Attempt) ShouldCheckPeers() bool {
	state := a.known.state
	// A recovered member has left its cluster, whose dead hosts would only delay it.
	a.isFirstStart = a.isFirstStart && state.Kind != datadir.Pending && !state.LastStart.IsThisRelease()
	isDue := (a.isFirstStart || state.Kind == datadir.Moving) && !a.arePeersChecked
	a.arePeersChecked = a.arePeersChecked || isDue
	return isDue
}

// Decide applies the table to the inspection and the findings. It unlocks the directory unless the action needs the
// lock.
func (a *Attempt) Decide() Step {
	s := a.decide()
	//mutant:false replaced-for-an-old-failure
	if s.Action == Replace && a.known.isFailureStale { // an operator may have put the right files back
		a.known.failure, a.known.isFailureStale, a.known.response = nil, false, Response{}
		s = a.decide()
	}
	if s.Limit > 0 && time.Since(a.known.since) >= a.Settings.RTT.Timeout(s.Limit, rtt.Procedure) {
		s.Action = Exit
	}
	if s.Action == Wait && s.Limit == 0 { // otherwise an election after a long wait would end the start at once
		a.known.since = time.Now()
	}
	if a.needsLock = s.Action.needsLock(); !a.needsLock {
		a.Unlock()
	}
	s.Locked = a.locked
	return s
}

func (a *Attempt) decide() Step {
	k := a.known
	s := Step{State: k.state, Settings: a.Settings, Survivor: k.survivor, IsFirstStart: a.isFirstStart}
	s.Settings.HasPlaceholder = k.state.BlocksEtcd
	if k.failure != nil {
		s.State.Kind, s.State.Err = failedAs(k.failure), k.failure
	}
	//mutant:false replacement-replaced-again
	if a.replacement != 0 && k.state.Incarnation == a.replacement { // that would delete the files of the first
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
	s.Decision = Decide(s.State.Kind, s.Settings, k.response.Peers)
	return s
}

// failedAs returns the state of a directory whose member has failed to open with err, or "" if the table has none.
func failedAs(err error) datadir.Kind {
	switch kind := condition.Of(err); {
	case kind.Replaceable():
		return datadir.Unusable
	case kind == condition.ForeignFiles:
		return datadir.ForeignFiles
	}
	return ""
}
