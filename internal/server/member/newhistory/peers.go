package newhistory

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
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
)

const (
	peerService = "balsa.NewHistory"
	// askTimeout is how long a check waits for members whose evidence could change its result.
	askTimeout = time.Second
	// quorumTimeout replaces it for a copy, until a quorum has responded. The copy erases its evidence afterwards.
	quorumTimeout = 10 * time.Second
	// pollInterval is the pause between two attempts of any step.
	pollInterval = 25 * time.Millisecond
)

// report is the request and the response of an exchange.
type report struct {
	Evidence
	IsChecking bool   `json:"isChecking,omitzero"` // the member serves no client yet
	History    uint64 `json:"history,omitzero"`    // the ID in its store
}

func (s *Starter) report() report {
	r := report{Evidence: s.evidence(), IsChecking: !s.IsOpen()}
	r.History = s.Store.NewHistoryStatus().Cluster // includes the result of a check that has ended
	return r
}

// PeerService exchanges evidence with other members.
func (s *Starter) PeerService() *grpc.ServiceDesc {
	exchange := func(_ context.Context, theirs *report) (*report, error) {
		// The copies may be about to elect this member. A leader that was there before them has all writes.
		//mutant:false running-member-serves-the-old-history
		if theirs.Evidence != (Evidence{}) && s.Node.Status().Leader == 0 {
			s.requestCheck()
		}
		return new(s.report()), nil
	}
	return &grpc.ServiceDesc{ServiceName: peerService, Methods: []grpc.MethodDesc{
		etcdapi.JSONMethod(peerService, "Exchange", exchange),
	}}
}

// exchange asks one member. One of an earlier release has no evidence.
func (s *Starter) exchange(ctx context.Context, id balsa.NodeID) (theirs report, ok bool) {
	// A failed dial would make the shared connection back off, and delay the next attempt.
	if !slices.ContainsFunc(s.Node.Connections(), func(c node.Connection) bool { return c.ID == id && c.Connected }) {
		return theirs, false
	}
	conn, err := s.Peers.Conn(id)
	if err != nil {
		return theirs, false
	}
	ctx, cancel := context.WithTimeout(ctx, s.Peers.Timeout(id, askTimeout))
	defer cancel()
	err = grpcjson.Call(ctx, conn, "/"+peerService+"/Exchange", s.report(), &theirs)
	return theirs, err == nil || status.Code(err) == codes.Unimplemented
}

// announce tells the members that have kept running of this member's evidence, until there is a leader.
func (s *Starter) announce(ctx context.Context) {
	var notifying sync.WaitGroup
	defer notifying.Wait()
	st := s.Node.Status()
	for _, m := range st.Members {
		if m.ID == st.ID {
			continue
		}
		notifying.Go(func() {
			for s.evidence() != (Evidence{}) && s.Node.Status().Leader == 0 && s.pause(ctx) {
				s.exchange(ctx, m.ID)
			}
		})
	}
}

// pause reports false if ctx has ended, or the node has stopped.
func (s *Starter) pause(ctx context.Context) bool {
	return wakeup.Sleep(ctx, pollInterval) && s.Node.Err() == nil
}

// gather asks the voters, until the silent ones could not make a quorum of copies or have had their time.
func (s *Starter) gather(ctx context.Context) (heard map[balsa.NodeID]Evidence) {
	type response struct {
		from balsa.NodeID
		Evidence
	}
	var asked sync.WaitGroup
	defer asked.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	st, started := s.Node.Status(), time.Now()
	responses, ifCopies := make(chan response, len(st.Members)), map[balsa.NodeID]Evidence{}
	var short, long time.Duration
	for _, m := range st.Members {
		if m.ID == st.ID || !isVoter(m) {
			continue
		}
		ifCopies[m.ID] = Evidence{IsCopy: true}
		short, long = max(short, s.Peers.Timeout(m.ID, askTimeout)), max(long, s.Peers.Timeout(m.ID, quorumTimeout))
		asked.Go(func() {
			for ok := true; ok; ok = s.pause(ctx) {
				if r, responds := s.exchange(ctx, m.ID); responds {
					responses <- response{m.ID, r.Evidence}
					return
				}
			}
		})
	}
	heard = map[balsa.NodeID]Evidence{}
	for s.situation(heard).loss() == notDue && s.situation(ifCopies).loss() != notDue {
		timeout := short
		if s.evidence().IsCopy && len(heard) < (len(ifCopies)+1)/2 {
			timeout = long
		}
		select {
		case r := <-responses:
			heard[r.from], ifCopies[r.from] = r.Evidence, r.Evidence
		case <-time.After(time.Until(started.Add(timeout))):
			return heard
		case <-ctx.Done():
			return heard
		}
	}
	return heard
}

func isVoter(m node.Member) bool { return !m.Learner && !m.Promoting }

// awaitLeader waits until the leader has ended its check, and this member has the leader's history. A leader that never
// responds is no evidence. It returns errChanged if this member becomes the leader.
func (s *Starter) awaitLeader(ctx context.Context) error {
	leader := s.Node.Status().Leader
	deadline, isChecking := time.Now().Add(s.Peers.Timeout(leader, askTimeout)), false
	for ok := true; ok; ok = s.pause(ctx) {
		st := s.Node.Status()
		if st.Leader == st.ID {
			return errChanged
		}
		switch r, responds := s.exchange(ctx, st.Leader); {
		case responds && r.IsChecking:
			deadline, isChecking = time.Now().Add(s.Peers.Timeout(st.Leader, askTimeout)), true
		case responds && r.History != s.Store.NewHistoryStatus().Cluster:
			_, err := s.Node.Read(ctx, balsa.Linearizable)
			return err
		case responds:
			return nil
		case time.Now().After(deadline) && isChecking && st.Leader != leader:
			return errChanged // the next leader has to finish that check
		case time.Now().After(deadline):
			return ctx.Err()
		}
	}
	return errChanged
}
