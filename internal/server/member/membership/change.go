package membership

import (
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
)

// Add returns as soon as the new server is a member, and any member that it replaces is removed. It does not wait
// for a new voter's promotion, because that server has not even started.
func (s *Manager) Add(ctx context.Context, r *pb.MemberAddRequest) (*pb.Member, error) {
	urls, err := etcdapi.ParsePeerURLs(r.PeerURLs, s.PeerTLS != nil)
	if err != nil {
		return nil, err
	}
	old, err := replaced(ctx)
	if err != nil {
		return nil, err
	}
	address := etcdapi.PeerAddress(urls[0])
	slices.Sort(urls) // as etcd does here, and nowhere else
	id := etcdapi.NewMemberID(urls, time.Now())
	isReplica := r.IsLearner && isSet(ctx, etcdapi.MetadataReplica)
	err = s.ChangeMembers(ctx, func(now Roster, retry bool) (node.Change, error) {
		voter := !r.IsLearner
		switch {
		case retry && now.Find(id) != nil:
			return node.Change{}, nil
		case now.Find(id) != nil:
			return node.Change{}, rpctypes.ErrGRPCMemberExist
		case old != 0 && now.Find(old) == nil:
			return node.Change{}, rpctypes.ErrGRPCMemberNotFound
		case s.ListenPeer == endpoint.Nowhere:
			return node.Change{}, etcdapi.ErrNoPeerPort()
		case now.undialable(old) != nil:
			return node.Change{}, etcdapi.ErrUndialable(now.undialable(old))
		case now.anyHasURL(urls, old):
			return node.Change{}, rpctypes.ErrGRPCPeerURLExist
		case old != 0 && !now.Find(old).IsLearner && !now.mayRemove(old), old == 0 && voter && !now.mayAdd():
			if err := s.notEnoughStarted(ctx, now); err != nil {
				return node.Change{}, err
			}
		case !voter && !isReplica && !etcdapi.IsReplica(now.member(old)) && now.PlainLearners() >= s.MaxLearners:
			return node.Change{}, rpctypes.ErrGRPCTooManyLearners
		}
		joining := node.Member{ID: balsa.NodeID(id), Address: address, Learner: r.IsLearner}
		joining.Priority = now.member(old).Priority
		if r.IsLearner {
			joining.Data = now.member(old).Data // a replica replaces a replica
		}
		return node.Change{Members: append(now.Without(old), joining)}, nil
	})
	if err == nil && old != 0 {
		err = s.awaitRemoved(ctx, old)
	}
	if err == nil {
		err = s.recordPeerURLs(ctx, id, urls, s.PlainPeerURLs)
	}
	if err == nil && isReplica {
		_ = s.labelReplica(ctx, id) // otherwise the new member does, once it runs
	}
	return &pb.Member{ID: id, PeerURLs: urls, IsLearner: r.IsLearner}, err
}

func (s *Manager) Remove(ctx context.Context, id uint64) error {
	err := s.ChangeMembers(ctx, func(now Roster, retry bool) (node.Change, error) {
		m := now.Find(id)
		switch {
		case m == nil && retry && !slices.Contains(now.leaving, id):
			return node.Change{}, nil
		case m == nil && !retry:
			return node.Change{}, rpctypes.ErrGRPCMemberNotFound
		case m != nil && !m.IsLearner && !now.mayRemove(id):
			if err := s.notEnoughStarted(ctx, now); err != nil {
				return node.Change{}, err
			}
		}
		return node.Change{Members: now.Without(id)}, nil
	})
	if err != nil {
		return err
	}
	return s.awaitRemoved(ctx, id)
}

// awaitRemoved waits until the server is no longer a member, and then deletes what it has published. If it is this
// server, the leader deletes that: see forgetRemoved.
func (s *Manager) awaitRemoved(ctx context.Context, id uint64) error {
	err := s.awaitMember(ctx, id, func(m node.Member) bool { return m.ID == 0 })
	if id == s.ID && errors.Is(s.Node.Err(), balsa.ErrRemoved) {
		return nil // it may stop before awaitMember sees the removal
	}
	if err != nil || id == s.ID {
		return err
	}
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	if err := s.deleteRemoved(waiting); err != nil {
		s.Logger.Debug("failed to delete attributes of removed member; will retry", "error", err)
	}
	return nil
}

func (s *Manager) Promote(ctx context.Context, id uint64) error {
	wasReplica := etcdapi.IsReplica(s.Roster().member(id))
	err := s.ChangeMembers(ctx, func(now Roster, retry bool) (node.Change, error) {
		m := now.Find(id)
		switch {
		case m == nil:
			return node.Change{}, rpctypes.ErrGRPCMemberNotFound
		case !m.IsLearner && retry:
			return node.Change{}, nil
		case !m.IsLearner:
			return node.Change{}, rpctypes.ErrGRPCMemberNotLearner
		case !now.mayPromote():
			if err := s.notEnoughStarted(ctx, now); err != nil {
				return node.Change{}, err
			}
		}
		return node.Change{Members: now.With(id, func(m *node.Member) { m.Learner = false }), Ready: true}, nil
	})
	if err != nil {
		return err
	}
	if wasReplica {
		s.Logger.Warn("promoting a replica to a voter", "member-id", balsa.NodeID(id).Hex(), "advice",
			`if a tool has taken it for a learner, run "balsa members voters" with the members that are to vote`)
	}
	return s.awaitMember(ctx, id, func(m node.Member) bool { return !m.Learner })
}

func (s *Manager) Update(ctx context.Context, r *pb.MemberUpdateRequest) error {
	priorities := metadata.ValueFromIncomingContext(ctx, etcdapi.MetadataPriority)
	if len(priorities) > 0 {
		return s.updatePriority(ctx, r, priorities[0])
	}
	if keys := metadata.ValueFromIncomingContext(ctx, peerkey.Metadata); len(keys) > 0 {
		return s.updatePeerKey(ctx, r, keys[0])
	}
	urls, err := etcdapi.ParsePeerURLs(r.PeerURLs, s.PeerTLS != nil)
	if err != nil {
		return err
	}
	address := etcdapi.PeerAddress(urls[0])
	err = s.ChangeMembers(ctx, func(now Roster, _ bool) (node.Change, error) {
		switch {
		case now.Find(r.ID) == nil:
			return node.Change{}, rpctypes.ErrGRPCMemberNotFound
		case now.anyHasURL(urls, r.ID):
			return node.Change{}, rpctypes.ErrGRPCPeerURLExist
		}
		var change node.Change
		want := now.With(r.ID, func(m *node.Member) { m.Address = address })
		if !slices.Equal(want, now.want) {
			change.Members = want
		}
		return change, nil
	})
	if err != nil {
		return err
	}
	return s.recordPeerURLs(ctx, r.ID, urls, s.PeerTLS != nil)
}
