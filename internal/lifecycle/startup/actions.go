package startup

import (
	"context"
	"errors"
	"log/slog"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// Actions carry out decisions. Only Open is required, and either Inspect or Logger.
type Actions struct {
	// Inspect is for a caller that migrates, and knows etcd's settings. Other callers ignore etcd's files where that is
	// safe, with a warning to Logger.
	Inspect func() (datadir.State, error)
	Logger  *slog.Logger
	// Link is for a caller that creates its files in datadir.Nested. It points the locked member directory to other
	// disks. If a link has changed, the directory is inspected again.
	Link func(*datadir.Locked) (changed bool, _ error)
	// CheckPeers precedes Link and all actions, and must change nothing. It fails if a peer is too old. It is called
	// only at the member's first start with this release, or if its files are about to move into member/: once, or
	// after each wait while it is empty.
	CheckPeers func(context.Context, vfs.FS, datadir.State) error
	// Begin precedes each action, also an exit.
	Begin func(Step)

	// These three come together, and run without the lock. Without them the peers count as Expected: they check
	// the member when it connects. Wait publishes the cause, and pauses.
	AskPeers, Add func(context.Context, Step) (Response, error)
	Wait          func(_ context.Context, _ Step, cause error) error

	// Without Migrate, Move or Install, a directory that needs them is rejected. The others go with their Settings.
	Migrate, Move, Install, Force, Replace func(context.Context, Step) error
	// Restore returns a Survivor if it has restored nothing because the cluster still has its data. It locks the
	// directory only while it writes there: if a peer is permanently lost, an operator has to restore it meanwhile.
	Restore func(context.Context, Step) (*Survivor, error)

	// Prepare precedes Open for a directory that has a member.
	Prepare func(context.Context, Step) error
	// Open carries out Bootstrap, Join, Run and Resume.
	Open func(context.Context, Step) error
}

// has reports whether the caller can carry out an action that any directory may need.
func (a Actions) has(action Action) bool {
	switch action {
	case Migrate:
		return a.Migrate != nil
	case Move:
		return a.Move != nil
	case Install:
		return a.Install != nil
	case Wait:
		return a.Wait != nil
	}
	return true
}

// ErrRetry is returned by an action that has waited in vain. The start inspects and asks again.
var ErrRetry = errors.New("balsa: the start has to be repeated")

// Step is a decision, and what it was based on.
type Step struct {
	Decision
	State    datadir.State
	Settings Settings
	Survivor *Survivor
	// IsFirstStart means that the member has not run with this release, or has been rolled back since.
	IsFirstStart bool
	// Locked is the file system for everything in the action that locks the data directory. It is nil for Ask, Add,
	// Wait and Restore.
	Locked *datadir.Locked
}

// Response is what the other members report.
type Response struct {
	Peers   Peers
	Cluster uint64
	Cause   error // the reason to wait or exit
}

// Survivor is a member that has data, and has so prevented an automatic restore.
type Survivor struct {
	Address string
	// AwaitsBootstrap means that it knows this server as an initial member that has never run.
	AwaitsBootstrap bool
	IsRunning       func(context.Context) bool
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
