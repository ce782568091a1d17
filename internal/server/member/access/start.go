package access

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// Until a member has caught up after its start, its store may not show that authentication is on. Status and the
// diagnosis cannot simply wait for that, because they must explain why a member does not catch up. So they wait only
// if the member's log or one of its peers shows authentication. A member with neither has nothing to reveal but what
// it held while authentication was off.

// awaitUsers waits until this member has caught up, if its store may lack a requirement to log in.
func (s *Checker) awaitUsers(ctx context.Context) error {
	if s.Node.CheckCaughtUp() == nil || s.Store.Auth().Enabled() {
		return nil
	}
	if s.hasSeenAuth() || s.hasPeerWithAuth(ctx) {
		return s.Reads.AwaitCaughtUp(ctx)
	}
	return nil
}

func (s *Checker) hasSeenAuth() bool { return s.Preview.ShowsAuth() || s.peerHadAuth.Load() }

// mayRequireLogin is what this member reports to its peers.
func (s *Checker) mayRequireLogin() bool {
	if s.Node.CheckCaughtUp() != nil && s.hasSeenAuth() {
		return true
	}
	return s.Store.Auth().Enabled()
}

// hasPeerWithAuth waits as long as a survey. Otherwise a survey could reveal the report of a peer that was too slow.
func (s *Checker) hasPeerWithAuth(ctx context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var asked sync.WaitGroup
	for _, id := range s.peersToAsk() {
		asked.Go(func() {
			if s.requiresLoginAt(ctx, id) {
				s.peerHadAuth.Store(true)
				cancel()
			}
		})
	}
	asked.Wait()
	return s.peerHadAuth.Load()
}

// peersToAsk includes the leader, because a member that receives its first snapshot knows no members yet.
func (s *Checker) peersToAsk() []balsa.NodeID {
	st := s.Node.Status()
	ids := []balsa.NodeID{st.Leader}
	for _, m := range st.Members {
		if m.ID != st.Leader {
			ids = append(ids, m.ID)
		}
	}
	return slices.DeleteFunc(ids, func(id balsa.NodeID) bool { return id == 0 || id == st.ID })
}

// requiresLoginAt is false for a peer that does not respond.
func (s *Checker) requiresLoginAt(ctx context.Context, peer balsa.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, s.Peers.Timeout(peer, diagnosis.ReportTimeout))
	defer cancel()
	conn, err := s.Peers.Conn(peer)
	if err != nil {
		return false
	}
	var required wrapperspb.BoolValue
	err = conn.Invoke(ctx, "/"+peerService+"/Required", &emptypb.Empty{}, &required)
	return err == nil && required.Value
}
