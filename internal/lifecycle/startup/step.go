package startup

import (
	"context"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// Step is a decision, and what it was based on.
type Step struct {
	Decision
	State    datadir.State
	Settings Settings
	Survivor *Survivor
	// IsFirstStart means that the member has not run with this release, or has been rolled back since.
	IsFirstStart bool
	// Locked is the file system for everything in the action that locks the data directory. It is nil for an action
	// that needs no lock.
	Locked *datadir.Locked
}

// LacksLock reports whether the step was decided without the lock that its action needs. The caller must skip it: the
// next step decides again, under the lock.
func (s Step) LacksLock() bool {
	//mutant:false start-acts-without-the-lock
	return s.Locked == nil && s.Action.needsLock()
}

// needsLock is false for the actions that wait for peers, so that an operator can examine, unmount or restore the
// directory meanwhile. Restore locks it only while it writes there.
func (a Action) needsLock() bool { return !slices.Contains([]Action{Ask, Add, Wait, Restore, Exit}, a) }

// ErrRetry is returned by an action that has waited in vain. The start inspects and asks again.
var ErrRetry = errors.New("balsa: the start has to be repeated")

// Response is what the other members report.
type Response struct {
	Peers Peers
	Cause error // the reason to wait or exit
}

// Survivor is a member that has data, and has so prevented an automatic restore.
type Survivor struct {
	Address string
	// AwaitsBootstrap means that it knows this server as an initial member that has never run.
	AwaitsBootstrap bool
	IsRunning       func(context.Context) bool
}
