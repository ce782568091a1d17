package node

import (
	"context"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

func Open[C, R any](ctx context.Context, config Config, user StateMachine[C, R]) (*Node[C, R], error) {
	n, err := startProcess(ctx, config, process.SoleGroup, user)
	if err != nil {
		return nil, err
	}
	return n.serveAlone(ctx)
}

// OpenLocked is Open for a server, which has locked the member directory and has decided to run it.
func OpenLocked[C, R any](
	ctx context.Context, config Config, dir *datadir.Locked, user StateMachine[C, R],
) (*Node[C, R], error) {
	s := newStarter(config, process.SoleGroup, user)
	err := s.validate(ctx)
	if err == nil {
		err = s.open(ctx, dir)
	}
	if err != nil {
		s.config.flushLog()
		return nil, err
	}
	return s.node.serveAlone(ctx)
}

// serveAlone completes the start of a node that is the only group of its process.
func (n *Node[C, R]) serveAlone(ctx context.Context) (*Node[C, R], error) {
	n.runtime.Go(func() { n.runtime.ReplaceSelf(func() error { return nil }) })
	return n.awaitReplay(ctx)
}

// open starts a process and its first group, whose configuration is the cluster's membership.
func open[C, R any](
	ctx context.Context, config Config, dir *datadir.Locked, id raft.GroupID, user StateMachine[C, R],
) (*Node[C, R], error) {
	m := newMachine(user)
	if err := m.checkTypes(config); err != nil {
		return nil, err
	}
	p, err := openProcess(ctx, config, dir)
	if err != nil {
		return nil, err
	}
	n := newNode(ctx, p, id, m)
	if id == process.HostsGroup {
		config.Archive = nil
	}
	if lineage.IsDrill(p.runtime.Host.Identity().ClusterID) {
		if config.Archive != nil {
			config.Logger.Info("disabled continuous backup: this cluster was restored for a drill")
		}
		config.Archive, config.SetsArchive = nil, false
	}
	m.prepareArchive(config.Archive, config.SetsArchive)
	check := p.holdForArchive(id, config.Archive)
	if err := n.start(ctx, id); err != nil {
		return nil, p.runtime.Abandon(err)
	}
	if check != nil {
		p.runtime.Go(func() { n.checkArchive(check, config.Archive, 0) })
	}
	if config.PeerKeys == nil { // a server registers no sessions
		p.runtime.Go(p.runtime.WatchSessionSupport)
	}
	n.archiving.started = make(chan struct{})
	p.runtime.OnceAdded(func() {
		n.startArchive(config.Archive, 0)
		close(n.archiving.started)
	})
	n.startEvents()
	return n, nil
}

func newNode[C, R any](ctx context.Context, p *shared, id raft.GroupID, m *machine[C, R]) *Node[C, R] {
	m.maySnapshot, m.joinErr = p.config.MaySnapshot, ctx.Err
	p.runtime.SetCommandVersion(id, m.commandVersion())
	n := &Node[C, R]{
		shared: p, replica: replica{number: id, versions: newVersionCheck(), done: make(chan struct{})}, machine: m,
	}
	n.self, n.accessor = n, n.access
	n.listening, n.stopListening = context.WithCancel(context.Background())
	if id != process.HostsGroup {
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
