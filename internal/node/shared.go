package node

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/volatile"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// shared is what the Nodes of one process share: the runtime, and the parts that need this package's types.
type shared struct {
	config  Config
	runtime *process.Process
	feed    *feed // of all groups

	uploaders   sync.Map      // *archive.Runner by raft.GroupID
	fullBackups chan struct{} // a semaphore
	backups     *backupRecord

	archiveChecks sync.Map      // *archiveCheck by raft.GroupID
	archiveReads  chan struct{} // a semaphore

	// stray is Host.handleStray, once there is a Host.
	stray atomic.Pointer[func(NodeID, raft.GroupID)]

	observer atomic.Pointer[Observer] // of package admin
}

// openProcess reads the log of a locked data directory.
func openProcess(ctx context.Context, config Config, dir *datadir.Locked) (p *shared, err error) {
	p = &shared{config: config, feed: newFeed(), fullBackups: make(chan struct{}, fullBackupsMax)}
	p.backups = &backupRecord{fs: config.FS, dir: config.Dir, logger: config.Logger}
	p.archiveReads = make(chan struct{}, archiveChecksMax)
	processConfig, hostConfig := config.process(), config.host()
	processConfig.OnPeer, processConfig.Archived, processConfig.KnowsBackup = p.onPeer, p.archived, p.knowsBackup
	hostConfig.FS, hostConfig.Notify, hostConfig.Stray = dir, p.onNotice, p.onStray
	hostConfig.OnTransfer = p.observeTransfer
	if config.checksBootstrap() {
		hostConfig.HoldBootstrap = p.holdBootstrap
		processConfig.Bootstrap = &process.BootstrapConfig{
			PeerWait: config.previousPeerWait(), ArchiveHold: func() error { return p.archiveHold(process.SoleGroup) },
		}
	}
	p.runtime, err = process.Open(ctx, processConfig, hostConfig)
	if err == nil {
		config.warnIfVolatile()
	}
	return p, err
}

// warnIfVolatile only warns, because tests and disposable clusters choose such a directory on purpose.
func (c Config) warnIfVolatile() {
	if c.FS != vfs.OS() && c.FS != nosyncfs.OS() {
		return
	}
	if v := volatile.Find(c.Dir); v.FileSystem != "" {
		c.Logger.Warn("the data directory is on a file system in memory; a reboot erases acknowledged writes",
			"path", v.Dir, "file-system", v.FileSystem, "advice", "unless the data is disposable, move it to a disk")
	}
}

func (p *shared) onNotice(group raft.GroupID, n host.Notice) {
	p.observeLeader(group, n)
	p.feed.publishNotice(group, n)
	if u, ok := p.uploaders.Load(group); ok && n.Kind == host.NoticeLeader {
		u.(*archive.Runner).Wake()
	}
}

func (p *shared) onStray(from NodeID, group raft.GroupID) {
	if stray := p.stray.Load(); stray != nil {
		(*stray)(from, group)
	}
}

// onPeer publishes an EventPeer in each group that has the peer.
func (p *shared) onPeer(peer NodeID, cause error) {
	e := Event{Kind: EventPeer, Peer: peer, Err: cause}
	for _, id := range p.feed.groups() {
		if g := p.runtime.Host.Group(id); g != nil {
			if _, ok := g.Configuration().Member(peer); ok {
				s := g.Status()
				e.Term, e.Leader = s.Term, s.Leader
				p.feed.send(id, e)
			}
		}
	}
}

// close stops everything that the process has started. A second call waits for the first, and returns the same error.
func (p *shared) close() error {
	if p.config.flushLog != nil {
		defer p.config.flushLog()
	}
	p.runtime.Stop()
	for _, u := range p.uploaders.Range {
		u.(*archive.Runner).Stop()
	}
	p.backups.close() // while the directory is locked
	return p.runtime.Close()
}
