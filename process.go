package balsa

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/capability/private"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/node/handshake"
	"github.com/balsa-raft/balsa/internal/storage/cancelfs"
	"github.com/balsa-raft/balsa/internal/storage/stagefs"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
)

// process holds what all groups of a process share: a data directory with one log, an address,
// and the connections to the other members.
type process struct {
	config    Config
	host      *host.Host
	stage     *stagefs.FS // the host's files; nothing changes on disk until connect or bindCluster commits it
	bound     *prebound
	transport *transport.Transport
	feed      *feed // of all groups
	// members is the group whose configuration lists the cluster's members and their addresses.
	members *host.Group
	// previousAddress is this member's address when it last ran, according to its data directory. At the first start it
	// is the configured address.
	previousAddress string
	// bootstrapAddress is this member's address in Config.Members, if this start has stored the initial members.
	bootstrapAddress string

	guard          *handshake.Guard
	membersChanged chan struct{} // capacity 1: signals a membership change in any group

	replacer *replacer
	down     sync.Map // the keys are the IDs of the peers that are down

	uploaders   sync.Map      // *archive.Runner by raft.GroupID
	fullBackups chan struct{} // a semaphore

	ctx     context.Context // canceled when close starts
	cancel  context.CancelFunc
	running sync.WaitGroup

	// supportedVersions maps each raft.GroupID to the command version that its state machine supports.
	supportedVersions sync.Map

	// stray is Host.handleStray, once there is a Host.
	stray atomic.Pointer[func(NodeID, raft.GroupID)]
}

// openProcess reads the log of a locked data directory. Either connect or abandon must follow.
func openProcess(ctx context.Context, config Config, options startup.Options) (*process, error) {
	bound, err := config.bind()
	if err != nil {
		return nil, err
	}
	files := cancelfs.New(ctx, options.Locked)
	p := &process{config: config, feed: newFeed(), stage: stagefs.New(files), bound: bound}
	p.fullBackups = make(chan struct{}, fullBackupsMax)
	hostConfig := config.host()
	*private.OptionOf[resume.Options](&hostConfig) = options.Resume
	hostConfig.FS, hostConfig.Progress = p.stage, newStartLog(config, time.Now).report
	p.membersChanged = make(chan struct{}, 1)
	hostConfig.Notify = func(group raft.GroupID, n host.Notice) {
		p.signalMembersChanged(n)
		p.feed.publishNotice(group, n)
		if u, ok := p.uploaders.Load(group); ok && n.Kind == host.NoticeLeader {
			u.(*archive.Runner).Wake()
		}
	}
	hostConfig.Stray = func(from NodeID, group raft.GroupID) {
		if stray := p.stray.Load(); stray != nil {
			(*stray)(from, group)
		}
	}
	p.host, err = host.Open(hostConfig)
	if canceled := files.Detach(); canceled != nil { // an interrupted read says nothing about the file
		err = errorf("balsa: recovery of %s was interrupted: %w", config.Dir, canceled)
	}
	if err != nil {
		return nil, p.abandon(err)
	}
	return p, nil
}

// abandon releases the resources of a start that failed with err.
func (p *process) abandon(err error) error {
	if p.host != nil {
		err = errors.Join(err, p.host.Close())
	}
	p.stage.Discard()
	p.bound.close()
	return err
}

// connect starts the transport and the host. members is the group that holds the cluster's membership.
func (p *process) connect(members *host.Group, alone bool) (err error) {
	// The member's identity must be durable before any peer learns of it.
	if !p.isWaiting() {
		if err := p.stage.Commit(); err != nil {
			return errorf("balsa: write to the data directory: %w", err)
		}
	}
	p.members = members
	p.guard = p.newGuard(alone)
	// Read the address before the host starts: the leader may at once replicate the address of this member's next move.
	if s := members.Configuration(); s.Index > 0 {
		self, _ := s.Member(p.config.ID)
		p.previousAddress = self.Address
	}
	t := p.config.transport(p.host)
	if t.Network != nil {
		t.Network = p.bound
	}
	t.Admit, t.Vet, t.Bind = p.admit, p.vet, p.bindCluster
	t.MeetCluster = p.host.MeetCluster
	listening := make(chan struct{})
	t.Find = func(query string) (NodeID, uint64, Index) {
		// A query may arrive before Listen has returned.
		<-listening
		return peerquery.Serve(responder{p}, query)
	}
	if p.transport, err = transport.Listen(t, p.host); err != nil {
		return err
	}
	close(listening)
	p.logWaiting()
	p.host.Connect(p.transport)
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.host.Start()
	p.running.Go(p.watchPeers)
	return nil
}

// close stops everything that the process has started. A second call waits for the first, and returns the same error.
func (p *process) close() error {
	if p.config.flushLog != nil {
		defer p.config.flushLog()
	}
	p.cancel()
	p.running.Wait()
	for _, u := range p.uploaders.Range {
		u.(*archive.Runner).Stop()
	}
	defer p.stage.Discard() // if no cluster has added this server
	return errors.Join(p.transport.Close(), p.host.Close())
}

// newRand returns a source of randomness that differs between members and between starts.
func newRand() *rand.Rand {
	var seed [16]byte
	cryptorand.Read(seed[:]) // never fails
	return rand.New(rand.NewPCG(binary.LittleEndian.Uint64(seed[:]), binary.LittleEndian.Uint64(seed[8:])))
}

// epoch returns a number that is larger at every start, unless the wall clock is set back between two starts. It
// is zero before 1970 and after 2262.
func epoch() uint64 { return uint64(max(0, time.Now().UnixNano())) }

// peerAt returns the server at a peer address, for queries.
func (p *process) peerAt(ctx context.Context, address string) peerquery.Peer {
	return peerquery.At(ctx, p.transport, address)
}
