package backups

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
)

// Two members exchange their policies whenever they connect, and whenever one of the policies changes. The log has
// none of this.

const (
	policyService   = "balsa.BackupPolicy"
	exchangeTimeout = 2 * time.Second
	// roundInterval is the pause between two rounds. It is startInterval during the first settleTime.
	roundInterval, startInterval = time.Second, 50 * time.Millisecond
	// settleTime is how long the first upload waits for more than a quorum, since any voter may ask for encryption.
	settleTime = 3 * time.Second
	// transferPause is the least time between two leadership transfers for the sake of backups.
	transferPause = time.Minute
)

// announcement is the request and the response of an exchange.
type announcement struct {
	Member diagnosis.ID        `json:"member"`
	Policy backuppolicy.Policy `json:"policy"`
}

// delivery is what a peer has received, and over which connection.
type delivery struct {
	policy      backuppolicy.Policy
	incarnation uint64
	lost        uint64
}

// peerPolicies has what the peers have announced since this member's start.
type peerPolicies struct {
	wake chan struct{}

	mu    sync.Mutex
	heard map[balsa.NodeID]announcement

	// Owned by Run.
	delivered     map[balsa.NodeID]delivery
	transferredAt time.Time
}

// Run keeps the member's policy up to date until ctx ends.
func (s *Manager) Run(ctx context.Context) {
	if s.Policy == nil {
		return
	}
	started := time.Now()
	s.Policy.save(true)
	for {
		st := s.Node.Status()
		s.follow(ctx, st, time.Since(started))
		s.exchange(ctx, st)
		pause := wakeup.Until(roundInterval)
		if time.Since(started) < settleTime {
			pause = startInterval
		}
		select {
		case <-s.peers.wake:
		case <-time.After(pause):
		case <-s.Node.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// exchange calls the connected peers that may lack this member's policy. Each response causes another round.
func (s *Manager) exchange(ctx context.Context, st node.Status) {
	own := announcement{Member: diagnosis.ID(st.ID), Policy: s.Policy.current()}
	connections, delivered := s.Node.Connections(), make([]*delivery, len(st.Members))
	var asked sync.WaitGroup
	for i, m := range st.Members {
		at := slices.IndexFunc(connections, func(c node.Connection) bool { return c.ID == m.ID && c.Connected })
		if at < 0 {
			continue
		}
		due := delivery{own.Policy, m.Incarnation, connections[at].Lost}
		if last, ok := s.peers.delivered[m.ID]; ok && last == due {
			delivered[i] = &due
			continue
		}
		asked.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, s.Peers.Timeout(m.ID, exchangeTimeout))
			defer cancel()
			if theirs, err := s.exchangeWith(ctx, m.ID, own); err == nil && theirs.Policy.IsValid() {
				s.peers.record(m.ID, theirs)
				delivered[i] = &due
			}
		})
	}
	asked.Wait()
	clear(s.peers.delivered)
	for i, d := range delivered {
		if d != nil {
			s.peers.delivered[st.Members[i].ID] = *d
		}
	}
}

func (s *Manager) exchangeWith(ctx context.Context, id balsa.NodeID, own announcement) (theirs announcement, _ error) {
	conn, err := s.Peers.Conn(id)
	if err != nil {
		return theirs, err
	}
	err = grpcjson.Call(ctx, conn, "/"+policyService+"/Exchange", own, &theirs)
	return theirs, err
}

// PolicyService exchanges policies with other members.
func (s *Manager) PolicyService() *grpc.ServiceDesc {
	exchange := func(_ context.Context, theirs *announcement) (*announcement, error) {
		if !theirs.Policy.IsValid() {
			return nil, status.Error(codes.InvalidArgument, "balsa: the backup policy has a negative duration")
		}
		if s.Policy != nil {
			s.peers.record(balsa.NodeID(theirs.Member), *theirs)
		}
		return &announcement{Policy: s.Policy.current()}, nil
	}
	return &grpc.ServiceDesc{ServiceName: policyService, Methods: []grpc.MethodDesc{
		etcdapi.JSONMethod(policyService, "Exchange", exchange),
	}}
}

func (p *peerPolicies) record(id balsa.NodeID, a announcement) {
	p.mu.Lock()
	p.heard[id] = a
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// peerView is what is known of the other members' policies.
type peerView struct {
	all, voters []backuppolicy.Policy
	silent      []node.Member // the voters that have announced nothing
	uploader    balsa.NodeID  // a voter that has an archive of its own, if any
	votes       bool          // this member does
}

// view also forgets removed members. One that this member does not list yet is asked once it does.
func (p *peerPolicies) view(st node.Status) (v peerView) {
	p.mu.Lock()
	defer p.mu.Unlock()
	heard := map[balsa.NodeID]announcement{}
	for _, m := range st.Members {
		a, isHeard := p.heard[m.ID]
		switch {
		case m.ID == st.ID:
			v.votes = !m.Learner || m.Promoting
		case !isHeard && !m.Learner:
			v.silent = append(v.silent, m)
		case isHeard:
			heard[m.ID], v.all = a, append(v.all, a.Policy)
		}
		if isHeard && m.ID != st.ID && !m.Learner {
			v.voters = append(v.voters, a.Policy)
			_, isConnected := p.delivered[m.ID]
			if url := a.Policy.URL; backuppolicy.IsOn(url) && url.Source != backuppolicy.FromPeer && isConnected {
				v.uploader = m.ID
			}
		}
	}
	p.heard = heard
	return v
}

// follow applies what the peers have announced.
func (s *Manager) follow(ctx context.Context, st node.Status, uptime time.Duration) {
	p, v := s.Policy, s.peers.view(st)
	isListed := slices.ContainsFunc(st.Members, func(m node.Member) bool { return m.ID == st.ID })
	if !isListed {
		return
	}
	own := p.current().Inherit(ctx, v.voters, p.config.Flags.Archives)
	p.own.Store(&own)
	p.save(false)
	hasStarted := func(m node.Member) bool {
		return m.Incarnation != 0 || part.IsPublished(s.Store.Members(), m.ID)
	}
	p.setSchedule(own, v.all, !slices.ContainsFunc(v.silent, hasStarted))
	if t := targetOf(own, v.votes); t != p.target && p.MayInherit() {
		p.open(t)
		p.SetArchive(ctx, p.Archive())
	}
	hasQuorum := len(v.voters) >= len(v.silent) && uptime >= s.RTT().Timeout(settleTime, rtt.Procedure)
	if len(v.silent) == 0 || hasQuorum || backuppolicy.IsOn(own.Recipients) || !p.MayInherit() {
		p.settle()
	}
	s.transferIfFailing(ctx, st, v.uploader)
}

// transferIfFailing gives up the leadership if this member cannot use the archive that it has inherited. A host that
// lacks the flag may also lack the mount or the credentials.
func (s *Manager) transferIfFailing(ctx context.Context, st node.Status, to balsa.NodeID) {
	t := s.Policy.target
	isFailing := st.Leader == st.ID && st.Archive.Error != "" && !st.Archive.Conflict
	isInherited := t.url != "" && !t.mayCreate
	if !isFailing || !isInherited || to == 0 || time.Since(s.peers.transferredAt) < transferPause {
		return
	}
	s.peers.transferredAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, s.Peers.Timeout(to, exchangeTimeout))
	defer cancel()
	s.Policy.config.Logger.Warn("transferring leadership, because this member cannot use the inherited backup archive",
		"member-id", to.Hex(), "error", st.Archive.Error)
	if err := s.Node.TransferLeadership(ctx, to); err != nil {
		s.Policy.config.Logger.Info("failed to transfer leadership", "error", err)
	}
}
