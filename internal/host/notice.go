package host

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/raft"
)

// NoticeKind is the type of a Notice.
type NoticeKind uint8

const (
	// NoticeLeader: the leader or its term has changed, or the leader is no longer known.
	NoticeLeader NoticeKind = iota + 1
	// NoticeMembers: the configuration at Index is in force.
	NoticeMembers
	// NoticeDisk: Err describes a disk problem. It is nil once the problem has cleared.
	NoticeDisk
	// NoticeLag: Err reports that this member lags. It is nil once the member has caught up.
	NoticeLag
	// NoticeSnapshotTaken: this member has written a local snapshot at Index, or has failed to with Err.
	NoticeSnapshotTaken
	// NoticeSnapshotReceived: the leader's snapshot at Index has replaced this member's log.
	NoticeSnapshotReceived
	_ // balsa.EventStopped has this number
	// NoticeRepair: Err describes the corruption that this member is repairing. It is nil once the repair is complete.
	NoticeRepair
	_ // balsa.EventPeer has this number
	_ // balsa.EventNotStarted has this number
)

// Notice reports to the application a change of a group's state on this member.
type Notice struct {
	Kind   NoticeKind
	Term   raft.Term
	Leader raft.NodeID // the leader of Term; zero if unknown
	Index  raft.Index
	Err    error
}

// notify calls Config.Notify, if it is set. Group.Status must already reflect the change.
func (g *Group) notify(kind NoticeKind, i raft.Index, err error) {
	if callback := g.host.config.Notify; callback != nil {
		callback(g.id, Notice{kind, raft.Term(g.term.Load()), raft.NodeID(g.leader.Load()), i, err})
	}
}

var (
	errDiskStuck = condition.Sentinel(condition.DiskStalled,
		"balsa: the disk is stalled: one write has taken longer than an election timeout")
	errLags = errors.New("balsa: this member lags: it applies commands more than an election timeout after " +
		"their commit, because its disk, state machine or connection to the leader is slow")
	errAwaitsState = errorf("balsa: %w, and applies nothing until it has restored a snapshot from another member: "+
		"start a member that has the state; if none has, restore a backup", ErrStateLost)
)

// diskError returns a disk problem that does not stop this member: the disk is stalled, or has no free space for the
// next WAL segment. It returns a pointer, because the errors of an embedder's file system may not be comparable.
func (g *Group) diskError() *error {
	if g.diskStuck.Load() {
		return &errDiskStuck
	}
	return g.host.prepareErr.Load()
}

func valueOf(err *error) error {
	if err == nil {
		return nil
	}
	return *err
}

// lagError is nil unless this member lags.
func (g *Group) lagError() error {
	if g.recovery.stateLost.Load() {
		return errAwaitsState
	}
	if g.lagging.Load() {
		return errLags
	}
	return nil
}
