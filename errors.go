package balsa

import (
	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// ChangeError is wrapped by the error of Node.ChangeMembers if the change was refused. Nothing has changed.
type ChangeError = raft.ChangeError

// ChangeReason says why a change of the members was refused.
type ChangeReason = raft.ChangeReason

// The reasons of a ChangeError.
const (
	// ChangeInvalid: there can be no such members. ChangeError.Detail says why.
	ChangeInvalid = raft.ChangeInvalid
	// ChangeStale: the members have changed since Change.Base. Look at them again, and decide again.
	ChangeStale = raft.ChangeStale
	// ChangeUnreachable: the leader does not hear a majority of the voters that there would be. Start their
	// servers, or use Change.Force.
	ChangeUnreachable = raft.ChangeUnreachable
	// ChangeNotReady: a member that is to become a voter has not caught up. Try again later, or without
	// Change.Ready.
	ChangeNotReady = raft.ChangeNotReady
)

var (
	// ErrNotCommitted is wrapped by errors of Propose if the command has certainly had no effect, and never will
	// have one. It is safe to propose it again.
	ErrNotCommitted = host.ErrNotCommitted
	// ErrUnknownOutcome is wrapped by errors of Propose if the command may have taken effect, or may still do so.
	// Read the state before you propose the command again, or use a Session. There are two causes. Either the
	// context ended, or the node closed, while the command may have been in the log. Or this member lagged so far
	// that a snapshot brought it forward, and a snapshot does not tell which commands are part of it.
	ErrUnknownOutcome = host.ErrUnknownOutcome
	// ErrNoLeader is wrapped by errors of calls that ended while this member knew of no leader. Try again, or see
	// whether a majority of the members runs and can be reached.
	ErrNoLeader = host.ErrNoLeader
	// ErrOverloaded is wrapped by errors of calls that a limit of this member has refused, such as
	// Config.PendingBytesMax. Errors of Propose wrap ErrNotCommitted, too. Try again later.
	ErrOverloaded = host.ErrOverloaded
	// ErrTooLarge is wrapped, beside ErrNotCommitted, if a command exceeds Config.CommandBytesMax. Make it
	// smaller, or raise that limit.
	ErrTooLarge = host.ErrTooLarge
	// ErrSessionExpired is wrapped, beside ErrNotCommitted or ErrUnknownOutcome, by errors of commands whose
	// session is not known any more: it was ended, or more than 65,536 others were used since. If commands of it
	// have no outcome yet, nobody can find out any more which of them took effect. Begin a new session.
	ErrSessionExpired = host.ErrSessionExpired
	// ErrAnswerLost says that a command of a session has taken effect, once, but that this member does not know
	// its answer: there were more than 64 MiB of newer answers, the state machine is Durable and was restarted since,
	// or the result does not survive encoding (see Codec). Do not propose the command again; read the state.
	ErrAnswerLost = host.ErrAnswerLost
	// ErrStateLost is wrapped by the error of Open if a SoleKeeper lacks what it had synced, and there is no other
	// member that could send it. Bring back its files, or begin a new cluster with a backup. While a member
	// waits for another one to send the state, the error of EventLag wraps it.
	ErrStateLost = host.ErrStateLost
	// ErrStateElsewhere is wrapped by the error of LoadFolder if the state is not in the folder, but in the files of
	// the state machine.
	ErrStateElsewhere = host.ErrStateElsewhere
	// ErrClosed is wrapped by the errors of all calls once Close has begun.
	ErrClosed = host.ErrClosed
	// ErrFailed is wrapped by the errors of all calls once the node has stopped by itself: its disk failed, its
	// log is damaged, its state machine returned an error, or an invariant of Raft was found broken. Node.Err says
	// which. Close the node, and mend the cause before you open it again.
	ErrFailed = host.ErrFailed
	// ErrRemoved is wrapped, beside ErrFailed, once this member was removed from the cluster (Node.ChangeMembers).
	// Its data folder is of no use any more. Config.Dir says how the server can become a member again.
	ErrRemoved = host.ErrRemoved
	// ErrSuperseded is wrapped by the error of ChangeMembers if another change took the place of this one before
	// it was complete. Look at the members again, and decide again.
	ErrSuperseded = host.ErrSuperseded
	// ErrReplaced is wrapped, beside ErrFailed, if this member has started with an empty data folder, and the
	// cluster knows its ID with another folder. It has lost what it acknowledged. Remove the member, and add a new
	// one under a new ID.
	ErrReplaced = host.ErrReplaced
	// ErrBegunTwice is wrapped, beside ErrFailed, if this server has begun a cluster alone, with an empty data folder,
	// and a member of the cluster that existed already has reached it. Open refuses the folder from then on. What was
	// acknowledged here is not in that cluster. Put the folder aside, replace the member, and start with Config.Join.
	ErrBegunTwice = host.ErrBegunTwice
)
