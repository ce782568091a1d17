package reports

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
)

// PeerService reports this member's state to other members.
func (s *Reporter) PeerService() *grpc.ServiceDesc {
	const name = "balsa.State"
	return &grpc.ServiceDesc{ServiceName: name, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(name, "Own", func(context.Context, *emptypb.Empty) (*usagepb.MemberState, error) {
			return s.LocalState(), nil
		}),
	}}
}

func (s *Reporter) LocalState() *usagepb.MemberState {
	now := s.state()
	n := now.node
	own := &usagepb.MemberState{
		Version: s.Version, Leader: uint64(n.Leader), Term: uint64(n.Term),
		Last: uint64(n.LastIndex), Durable: uint64(n.DurableIndex),
		Commit: uint64(n.CommitIndex), Applied: uint64(n.AppliedIndex),
		LogBytes: n.LogBytes, StoreBytes: int64(now.size), Keys: int64(now.counts.Keys),
		Revision: now.revision, Compacted: now.compacted,
		Troubles: s.problems(n), Took: s.Metrics.Latencies(),
	}
	if !s.Quota.IsUnlimited() {
		own.QuotaBytes = s.Quota.Effective(own.StoreBytes)
	}
	if n.MembersPending != "" {
		own.Pending = etcdapi.WithMemberNames(s.Store, n.MembersPending)
	}
	if r := s.Disk.Status(); r.Known {
		own.DiskFreeBytes, own.DiskBytes = r.Free, r.Total
	}
	return own
}

// Unsafe returns Status.Unsafe, unless the peer URLs already show that peer traffic is plaintext, or peer keys make
// up for --peer-auto-tls.
func (s *Reporter) Unsafe(n node.Status) string {
	hasKeys := s.peerKeys(n) == diagnosis.PeerKeysRequired
	isChangingToTLS := s.Membership.PeerTLS != nil && s.Membership.PeerTLS.OrClear
	if s.PlainPeerURLs || hasKeys && !isChangingToTLS {
		return ""
	}
	return n.Unsafe
}

// problems lists what is wrong with this member.
func (s *Reporter) problems(n node.Status) (all []string) {
	for _, err := range []error{n.Stopped, n.Repair, n.Disk, n.Lag} {
		if err != nil {
			all = append(all, err.Error())
		}
	}
	if text := s.Unsafe(n); text != "" {
		all = append(all, text)
	}
	if n.Archive.Error != "" {
		all = append(all, "the backup archive is failing: "+n.Archive.Error)
	}
	if err := s.Node.CheckCaughtUp(); err != nil {
		all = append(all, err.Error())
	}
	if r := s.Disk.Status(); r.IsInsufficient() {
		all = append(all, r.String())
	}
	return all
}
