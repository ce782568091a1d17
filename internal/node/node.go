package node

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node/arena"
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/raft"
)

type Node[C, R any] struct {
	accessor
	*shared
	replica
	machine *machine[C, R]
}

// replica is the part of a Node that does not depend on its command and result types.
type replica struct {
	group        *host.Group
	number       raft.GroupID
	self         Group // the Node that embeds it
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

func (n *Node[C, R]) Address() string { return n.runtime.Transport.Addr() }

func (n *Node[C, R]) Record(ctx context.Context, w io.Writer, o recording.Options) error {
	t := recording.NewTape(o)
	n.group.Record(t)
	return t.Copy(ctx, w)
}
