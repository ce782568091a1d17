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

// updatePeerKey serves a MemberUpdate that has peerkey.Metadata.
func (s *Manager) updatePeerKey(ctx context.Context, r *pb.MemberUpdateRequest, text string) error {
	key := peerkey.Parse(text)
	switch {
	case key == "":
		return status.Errorf(codes.InvalidArgument, "balsa: %s is %q, which is not a peer key", peerkey.Metadata, text)
	case len(r.PeerURLs) > 0:
		return status.Error(codes.InvalidArgument, "balsa: update the peer key and the peer URLs in separate calls")
	}
	return s.PinKey(ctx, r.ID, key)
}

// PinKey pins the key of a server that is about to replace a lost data directory, and so shuts out the old one.
func (s *Manager) PinKey(ctx context.Context, id uint64, key peerkey.Key) error {
	err := s.ChangeMembers(ctx, func(now Roster, _ bool) (node.Change, error) {
		if isPinned, err := s.checkKey(now, id, key); isPinned || err != nil {
			return node.Change{}, err
		}
		return node.Change{Members: now.With(id, func(m *node.Member) { m.Name = string(key) })}, nil
	})
	if err != nil {
		return err
	}
	return s.awaitMember(ctx, id, hasKey(id, key))
}

// CheckKeyRequest fails unless the holder of a key has a reason to ask for its pin, according to the local membership:
// the member is down, or has that key already. A dry run needs the second.
func (s *Manager) CheckKeyRequest(id uint64, key peerkey.Key, isDryRun bool) error {
	isPinned, err := s.checkKey(s.Roster(), id, key)
	if err == nil && isDryRun && !isPinned {
		return status.Errorf(codes.FailedPrecondition, "balsa: member %x does not have this peer key", id)
	}
	return err
}

// checkKey reports whether a member has a key, and fails if it may not get it.
func (s *Manager) checkKey(now Roster, id uint64, key peerkey.Key) (isPinned bool, _ error) {
	isConnected := func(c node.Connection) bool { return uint64(c.ID) == id && c.Connected }
	switch {
	case now.Find(id) == nil:
		return false, rpctypes.ErrGRPCMemberNotFound
	case slices.ContainsFunc(now.status.Members, hasKey(id, key)):
		return true, nil
	//mutant:false running-member-loses-its-key
	case id == s.ID || slices.ContainsFunc(s.Node.Connections(), isConnected):
		return false, status.Errorf(codes.FailedPrecondition,
			"balsa: member %x is running with its data directory: stop it before you replace that", id)
	}
	return false, nil
}

func hasKey(id uint64, key peerkey.Key) func(node.Member) bool {
	return func(m node.Member) bool { return uint64(m.ID) == id && peerkey.PinOf(m.Name).Key == key }
}
