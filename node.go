package balsa

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node/arena"
	tape "github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/recording"
)

// Node is the application's handle on one member of a Raft group. [Open] starts one. Most applications then need only
// these calls, which work on every member, not only on the leader:
//
//	result, err := node.Propose(ctx, command)   // write
//	_, err = node.Read(ctx, balsa.Linearizable) // before you read the state machine
//	<-node.Done()                               // the member has stopped; Err says why
//	err = node.Close()
//
// The other methods, by task:
//
//   - Write exactly once, or with many commands in flight: [Node.NewSession], [Node.ResumeSession], [Node.Pipeline].
//   - Write exactly once for a remote client: [Node.RegisterSession], [Node.ProposeOnce], [Node.EndSession].
//   - Change the members: [Node.AddMember], [Node.RemoveMember], [Node.ChangeMembers].
//   - Work on the leader, or move leadership: [Node.WaitLeadership], [Node.TransferLeadership].
//   - Monitor: [Node.Status], [Node.Events], [Node.Metrics], [Node.CheckCaughtUp], [Node.Connections], [Node.Record].
//   - Back up, and compact the log: [Node.Backup], [Node.ArchiveNow], [Node.Compact], [Node.CompactSoon].
//   - Carry your own traffic between members: [Node.Dial], [Node.Listener], [Node.Address].
//   - Stop without transferring leadership: [Node.Abort].
//
// On a [Host], [StartGroup] starts a Node for each group. A Node is safe for concurrent use.
type Node[C, R any] struct {
	//lint:ignore U1000 other packages reach it through private.FuncsOf
	offersFuncs
	*process
	replica
	machine *machine[C, R]
}

// replica is the part of a Node that does not depend on its command and result types.
type replica struct {
	group        *host.Group
	number       raft.GroupID
	self         any // the Node that embeds it, for package admin
	commands     arena.Arena
	versions     *versionCheck
	usesLead     atomic.Bool                    // WaitLeadership has returned a context
	uploader     atomic.Pointer[archive.Runner] // nil without an Archive
	archiving    archiving
	source       *source     // publishes this node's events; nil for the group of all hosts
	owner        *Host       // nil if the process was started with this group: they stop together
	strayHandled atomic.Bool // Host.handleStray has reported a conflict

	// listening is canceled when the Node of a Host's group is closed. Otherwise Accept would block until the Host
	// closes.
	listening     context.Context
	stopListening context.CancelFunc

	shutdown chanOnce // the first Close transfers leadership and drains before done is closed
	done     chan struct{}
	err      atomic.Pointer[error] // why the node stopped; set before done is closed
}

// Address returns this member's peer listen address, host:port. If it was configured with port 0, the result has the
// actual port.
func (n *Node[C, R]) Address() string { return n.runtime.Transport.Addr() }

// Record writes the inputs and outputs of this member's Raft core to w until ctx ends, w fails or the member stops, and
// returns which of these happened. "balsa replay" replays the recording: see docs/internals/recording.md.
//
// The member never blocks on w. If w is too slow, the recording drops steps, and marks the gap. recording.Keep bounds
// the size of a file.
func (n *Node[C, R]) Record(ctx context.Context, w io.Writer, o recording.Options) error {
	t := tape.NewTape(o)
	n.group.Record(t)
	return t.Copy(ctx, w)
}
