package balsa

import (
	"context"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Open starts this member. It recovers the WAL in config.Dir or creates one, restores the state machine from the newest
// snapshot, connects to the peers, and replays the commands that it knows to be committed. It needs no quorum, so it
// may return before there is a leader.
//
// After Close, those are all commands that this member had applied. After a crash, a sole voter has all acknowledged
// ones, and any other member may lack those of its last two seconds. To see what the cluster has committed meanwhile,
// call [Node.Read] with [Linearizable]. Apply is called before Open returns, so it must not wait for the Node.
//
// If ctx ends first, Open interrupts the recovery, restore or replay, and returns an error that wraps that of ctx. If
// the replay fails, the error wraps ErrFailed. Once Open has returned, the member runs until Close, regardless of ctx.
//
// If Open is interrupted before the replay, or rejects the directory, the state machine or the configuration, it has
// changed no file in config.Dir, except to create its lock. docs/reference/startup.md has the rules for every kind of
// directory.
//
// The member has exclusive use of config.Dir and its address. For many groups in one process use OpenHost: Open rejects
// a host's data directory.
func Open[C, R any](ctx context.Context, config Config, user StateMachine[C, R]) (*Node[C, R], error) {
	n, err := startProcess(ctx, config, node.SoleGroup, user)
	if err != nil {
		return nil, err
	}
	n.runtime.Go(func() { n.runtime.ReplaceSelf(func() error { return nil }) })
	return n.awaitReplay(ctx)
}

// open starts a process and its first group, whose configuration is the cluster's membership.
func open[C, R any](ctx context.Context, config Config, id raft.GroupID, user StateMachine[C, R]) (*Node[C, R], error) {
	m, err := newMachine(user)
	if err != nil {
		return nil, err
	}
	if err := m.checkTypes(config); err != nil {
		return nil, err
	}
	p, err := openProcess(ctx, config)
	if err != nil {
		return nil, err
	}
	n := newNode(ctx, p, id, m)
	if id == node.HostsGroup {
		config.Archive = nil
	}
	if lineage.IsDrill(p.runtime.Host.Identity().ClusterID) {
		if config.Archive != nil {
			config.Logger.Info("disabled continuous backup: this cluster was restored for a drill")
		}
		config.Archive, config.setsArchive = nil, false
	}
	m.prepareArchive(config.Archive, config.setsArchive)
	check := p.holdForArchive(id, config.Archive)
	if err := n.start(ctx, id); err != nil {
		return nil, p.runtime.Abandon(err)
	}
	if check != nil {
		p.runtime.Go(func() { n.checkArchive(check, config.Archive, 0) })
	}
	n.archiving.started = make(chan struct{})
	p.runtime.OnceAdded(func() {
		n.startArchive(config.Archive, 0)
		close(n.archiving.started)
	})
	n.startEvents()
	return n, nil
}

func newNode[C, R any](ctx context.Context, p *process, id raft.GroupID, m *machine[C, R]) *Node[C, R] {
	m.maySnapshot, m.joinErr = p.config.MaySnapshot, ctx.Err
	p.runtime.SetCommandVersion(id, m.CommandVersion())
	n := &Node[C, R]{
		process: p, replica: replica{number: id, versions: newVersionCheck(), done: make(chan struct{})}, machine: m,
	}
	n.self = n
	n.listening, n.stopListening = context.WithCancel(context.Background())
	if id != node.HostsGroup {
		n.source = &source{feed: p.feed, group: id, status: n.Status, done: n.done}
	}
	return n
}

// startEvents starts publishing the node's events.
func (n *Node[C, R]) startEvents() {
	if n.source != nil {
		n.feed.addSource(n.source)
	}
}

// start joins the process's first group, and starts the process.
func (n *Node[C, R]) start(ctx context.Context, id raft.GroupID) (err error) {
	config := n.config.raft()
	config.Labels = n.config.labels()
	if config.Configuration, err = n.runtime.Prepare(ctx, config.Configuration); err != nil {
		return err
	}
	if n.group, err = n.runtime.Host.Join(id, config, n.machine); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil { // the last point at which no file has changed
		return err
	}
	n.machine.group.Store(n.group)
	n.group.OnStop(n.onStop)
	return n.runtime.Start(n.group, addressEditor[C, R]{n})
}
