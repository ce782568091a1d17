package membership

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
)

// pinWait bounds AwaitPeerKeys. A member that has stopped before its first pin must not keep the others waiting.
const pinWait = time.Second

// AwaitPeerKeys gives the leader of a new cluster the moment that it needs to pin the keys of all started members.
func (s *Manager) AwaitPeerKeys(ctx context.Context) {
	wait := s.RTT().Timeout(pinWait, rtt.Query)
	if deadline, ok := ctx.Deadline(); ok { // the caller's request must not time out for pins that never come
		wait = max(pinWait, min(wait, time.Until(deadline)/2))
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	lacksPin := func(m node.Member) bool { return m.Incarnation != 0 && peerkey.PinOf(m.Name).Key == "" }
	for slices.ContainsFunc(s.Node.Status().Members, lacksPin) {
		if !wakeup.Sleep(ctx, memberPollInterval) {
			return
		}
	}
}

// updatePeerKey serves a MemberUpdate that has peerkey.Metadata. It pins the key of a server that is about to replace
// the member's lost data directory, and so shuts out the old one.
func (s *Manager) updatePeerKey(ctx context.Context, r *pb.MemberUpdateRequest, text string) error {
	key := peerkey.Parse(text)
	switch {
	case key == "":
		return status.Errorf(codes.InvalidArgument, "balsa: %s is %q, which is not a peer key", peerkey.Metadata, text)
	case len(r.PeerURLs) > 0:
		return status.Error(codes.InvalidArgument, "balsa: update the peer key and the peer URLs in separate calls")
	}
	isPinned := func(m node.Member) bool { return uint64(m.ID) == r.ID && peerkey.PinOf(m.Name).Key == key }
	isConnected := func(c node.Connection) bool { return uint64(c.ID) == r.ID && c.Connected }
	err := s.ChangeMembers(ctx, func(now Roster, _ bool) (node.Change, error) {
		switch {
		case now.Find(r.ID) == nil:
			return node.Change{}, rpctypes.ErrGRPCMemberNotFound
		case slices.ContainsFunc(now.status.Members, isPinned):
			return node.Change{}, nil
		//mutant:false running-member-loses-its-key
		case r.ID == s.ID || slices.ContainsFunc(s.Node.Connections(), isConnected):
			return node.Change{}, status.Errorf(codes.FailedPrecondition,
				"balsa: member %x is running with its data directory: stop it before you replace that", r.ID)
		}
		return node.Change{Members: now.With(r.ID, func(m *node.Member) { m.Name = string(key) })}, nil
	})
	if err != nil {
		return err
	}
	return s.awaitMember(ctx, r.ID, isPinned)
}
