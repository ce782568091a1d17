package process

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node/handshake"
	"github.com/balsa-raft/balsa/internal/node/keyring"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/cancelfs"
	"github.com/balsa-raft/balsa/internal/storage/stagefs"
	"github.com/balsa-raft/balsa/raft"
)

// Process holds what all groups of a process share: a data directory with one log, an address, and the connections to
// the other members.
type Process struct {
	Host *host.Host
	Ctx  context.Context // canceled by Stop
	// Start sets these.
	Transport *transport.Transport
	Members   *host.Group    // the group whose configuration lists the cluster's members and their addresses
	Restore   datadir.Origin // see datadir.Facts.Restore, which changes only while the member is stopped

	config Config
	stage  *stagefs.FS // the host's files; nothing changes on disk until Start or bindCluster commits it
	bound  *prebound
	// previousAddress is this member's address when it last ran, according to its data directory. At the first start it
	// is the configured address.
	previousAddress string
	// bootstrapAddress is this member's address in Config.Members, if this start has stored the initial members.
	bootstrapAddress string

	// These are for the member's description.
	nonce      uint64
	listHash   uint64
	migration  lineage.Migration
	isMigrated bool

	hasRun            bool // an earlier start has used the data directory
	bootstrappedAlone bool
	guard             *handshake.Guard
	membersChanged    chan struct{} // capacity 1: signals a membership change in any group
	reviewDue         chan struct{} // capacity 1: signals that too, and a change of a leader

	bootstrap  bootstrap
	youth      youth
	sessionIDs sessionIDs
	replacer   *replacer
	keys       *keyring.Keyring // nil for a library
	down       sync.Map         // the keys are the IDs of the peers that are down

	cancel  context.CancelFunc
	running sync.WaitGroup

	// supportedVersions maps each raft.GroupID to the command version that its state machine supports.
	supportedVersions sync.Map
}

// Open reads the log of a data directory, which hostConfig.FS has locked. Prepare and Start must follow, or Abandon.
func Open(ctx context.Context, config Config, hostConfig host.Config) (*Process, error) {
	bound, err := bind(config.Config)
	if err != nil {
		return nil, err
	}
	files, notify := cancelfs.New(ctx, hostConfig.FS), hostConfig.Notify
	p := &Process{config: config, stage: stagefs.New(files), bound: bound, nonce: rand.Uint64() | 1}
	p.hasRun, p.listHash = datadir.HasRun(files, config.Dir), config.List.Hash()
	facts, _ := datadir.ReadFacts(files, config.Dir) // before the host replaces the epoch; Start reports an error
	p.sessionIDs.init(facts.ThisStart.RandomSessionIDs)
	p.membersChanged, p.reviewDue = make(chan struct{}, 1), make(chan struct{}, 1)
	hostConfig.FS, hostConfig.Progress = p.stage, newStartLog(config, time.Now).report
	hostConfig.CommitStaged = p.stage.Commit
	hostConfig.Notify = func(group raft.GroupID, n host.Notice) {
		p.signalChange(n)
		notify(group, n)
	}
	if config.ManyGroups {
		hostConfig.Logger = slog.New(groupLog{config.Logger.Handler()})
	}
	p.Host, err = host.Open(hostConfig)
	if canceled := files.Detach(); canceled != nil { // an interrupted read says nothing about the file
		err = errprefix.Errorf("balsa: recovery of %s was interrupted: %w", config.Dir, canceled)
	}
	if err != nil {
		return nil, p.Abandon(err)
	}
	p.Ctx, p.cancel = context.WithCancel(context.Background())
	return p, nil
}

// Abandon releases the resources of a start that failed with err.
func (p *Process) Abandon(err error) error {
	if p.Host != nil {
		// Nothing has been acknowledged. After a failed commit of the stage, Close fails with the same cause as err.
		_ = p.Host.Close()
	}
	p.stage.Discard()
	p.bound.close()
	return err
}

// Prepare checks the data directory before the first group is joined, and returns that group's initial configuration.
func (p *Process) Prepare(ctx context.Context, given raft.Configuration) (initial raft.Configuration, err error) {
	if err := p.checkKind(); err != nil {
		return initial, err
	}
	if err := p.checkYielded(); err != nil {
		return initial, err
	}
	if err := p.openKeys(); err != nil {
		return initial, err
	}
	if err := p.checkDataLost(ctx); err != nil {
		return initial, err
	}
	if initial, err = p.initialConfiguration(given); err != nil {
		return initial, err
	}
	p.holdBootstrap()
	p.bootstrappedAlone, err = p.Host.BootstrappedAlone(initial)
	return initial, err
}

// Start starts the transport and the host. members is the first group.
func (p *Process) Start(members *host.Group, editor AddressEditor) error {
	if err := datadir.RecordRelease(p.stage, p.config.Dir); err != nil {
		return errprefix.Errorf("balsa: write to the data directory: %w", err)
	}
	if !p.IsWaiting() { // otherwise it has no identity yet, to which facts could belong
		// This also repairs the facts from their copy.
		err := datadir.UpdateFacts(p.stage, p.config.Dir, func(f *datadir.Facts) {
			p.setSessionSupport(f)
			p.loadYouth(f, members)
			p.Restore = f.Restore
		})
		if err == nil { // the member's identity must be durable before any peer learns of it
			err = p.stage.Commit()
		}
		if err != nil {
			return errprefix.Errorf("balsa: write to the data directory: %w", err)
		}
	}
	p.Members = members
	p.guard = p.newGuard()
	isHeld := members.Status().Hold != nil
	if !isHeld {
		p.endBootstrapHold()
		close(p.bootstrap.done)
	}
	// Read the address before the host starts: the leader may at once replicate the address of this member's next move.
	if s := members.Configuration(); s.Index > 0 {
		self, _ := s.Member(p.config.ID)
		p.previousAddress = self.Address
	}
	if err := p.listen(); err != nil {
		return err
	}
	p.logWaiting()
	p.Host.Connect(p.Transport)
	p.Host.Start()
	if isHeld {
		p.Go(p.awaitEvidence)
	}
	p.Go(p.watchPeers)
	p.Go(p.watchForRivals)
	p.Go(func() { p.publishAddress(p.Ctx, editor) })
	p.Go(p.reviewBootstrap)
	p.runKeys()
	if p.keys != nil {
		p.Go(p.countYouth)
		p.Go(p.watchForOtherCluster)
	}
	if p.bootstrappedAlone {
		p.Go(p.awaitVoter)
	}
	return nil
}

func (p *Process) listen() (err error) {
	t, id := p.config.Config, p.Host.Identity()
	t.ClusterID, t.PreviousIDs, t.Incarnation = id.ClusterID, p.Host.PreviousIDs(), id.Incarnation
	if p.config.IsTraced {
		t.Track = p.Host.Track
	}
	if t.Network != nil {
		t.Network = p.bound
	}
	t.Admit, t.Vet, t.Bind = p.admit, p.vet, p.bindCluster
	t.MeetCluster = p.meetCluster
	t.Misdirected, t.CheckRelease = p.vetMisdirected, p.checkRelease
	listening := make(chan struct{})
	t.Serve = func(query string) (wire.HelloReply, bool) {
		// A query may arrive before Listen has returned.
		<-listening
		return peerquery.Serve(responder{p}, query)
	}
	if p.Transport, err = transport.Listen(t, p.Host); err != nil {
		return err
	}
	close(listening)
	return nil
}

// Go runs f in a goroutine for which Stop waits.
func (p *Process) Go(f func()) { p.running.Go(f) }

// Stop cancels Ctx, and waits for the goroutines of Go. The host keeps running until Close.
func (p *Process) Stop() {
	p.cancel()
	p.running.Wait()
}

// Close follows Stop. A second call waits for the first, and returns the same error.
func (p *Process) Close() error {
	defer p.stage.Discard() // if no cluster has added this server
	return errors.Join(p.Transport.Close(), p.Host.Close())
}

// SetCommandVersion records the command version that a group's state machine supports, for the peers' queries.
func (p *Process) SetCommandVersion(group raft.GroupID, version uint32) {
	p.supportedVersions.Store(group, version)
}

// ClearCommandVersion is called for a group that is no longer started.
func (p *Process) ClearCommandVersion(group raft.GroupID) { p.supportedVersions.Delete(group) }

// PeerAt returns the server at a peer address, for queries.
func (p *Process) PeerAt(ctx context.Context, address string) peerquery.Peer {
	return peerquery.At(ctx, p.Transport, address)
}
