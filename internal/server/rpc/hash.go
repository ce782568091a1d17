package rpc

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Hash hashes this member's applied state. Members that have applied the same entries have the same hash.
func (s *MaintenanceService) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	if !s.hashes.Acquire(ctx.Done()) {
		return nil, etcdapi.ContextError(ctx)
	}
	defer s.hashes.Release()
	revision, _ := s.store.Revision()
	hash := s.store.Hash()
	if hash == 0 && s.node.Err() != nil { // the store was closed meanwhile, or its disk has failed
		return nil, rpctypes.ErrGRPCStopped
	}
	return &pb.HashResponse{Hash: hash, Header: s.view.FillHeader(&pb.ResponseHeader{}, revision)}, nil
}

// HashKV hashes the keys' history up to a revision, so that members can be compared.
func (s *MaintenanceService) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if !s.hashes.Acquire(ctx.Done()) {
		return nil, etcdapi.ContextError(ctx)
	}
	defer s.hashes.Release()
	current, compacted := s.store.Revision()
	if got, ok := s.recent.beforeCompaction(r.Revision, compacted); ok {
		got.Revision = current
		return hashKVResponse(s.view, got), nil
	}
	got, err := s.store.HashKV(r.Revision)
	if err != nil {
		return nil, etcdapi.StoreError(err)
	}
	// Not the latest revision, which monitoring hashes at one member and not at another: after a compaction at it, the
	// members would seem to differ.
	if r.Revision > 0 && r.Revision > got.CompactRevision {
		s.recent.add(got)
	}
	return hashKVResponse(s.view, got), nil
}

// recentHashesMax is how many hashes are remembered, as in etcd. The oldest is dropped.
const recentHashesMax = 10

// recentHashes caches the hashes that clients requested, so that they survive a compaction at their revision. etcd
// instead hashes the store at every compaction, which would cost a scan of all keys each time.
type recentHashes []recentHash

type recentHash struct {
	kv.HashKVResponse
	compacted bool // a compaction at exactly HashRevision was seen
}

func (h *recentHashes) add(got kv.HashKVResponse) {
	all := slices.DeleteFunc(*h, func(old recentHash) bool { return old.HashRevision == got.HashRevision })
	*h = append(all[max(0, len(all)+1-recentHashesMax):], recentHash{HashKVResponse: got})
}

// beforeCompaction returns the hash that a revision had before the store was compacted at it, if that is known.
// compacted is the revision of the last compaction.
func (h recentHashes) beforeCompaction(revision, compacted int64) (got kv.HashKVResponse, ok bool) {
	for i := range h {
		h[i].compacted = h[i].compacted || h[i].HashRevision == compacted
		if h[i].compacted && h[i].HashRevision == revision {
			got, ok = h[i].HashKVResponse, true
		}
	}
	return got, ok
}

// peerHashService serves HashKV to other members, also on a learner.
type peerHashService struct {
	pb.UnimplementedMaintenanceServer
	node       part.Node
	store      part.Store
	view       *part.View
	corruption *alarms.CorruptionChecker
}

func newPeerHashService(m *member.Member) *peerHashService {
	return &peerHashService{node: m.Node, store: m.Store, view: m.View, corruption: m.Corruption}
}

// HashKV waits for a revision that this member does not have yet. The caller has it, so it is committed.
func (s *peerHashService) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if current, _ := s.store.Revision(); r.Revision > current {
		if _, err := s.node.Read(ctx, balsa.Linearizable); err != nil {
			return nil, etcdapi.ReadError(ctx, err)
		}
	}
	got, err := s.corruption.LocalHashKV(ctx, r.Revision)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return nil, etcdapi.ContextError(ctx)
	}
	if err != nil {
		return nil, etcdapi.StoreError(err)
	}
	return hashKVResponse(s.view, got), nil
}

func hashKVResponse(v *part.View, got kv.HashKVResponse) *pb.HashKVResponse {
	return &pb.HashKVResponse{
		Header: v.FillHeader(&pb.ResponseHeader{}, got.Revision),
		Hash:   got.Hash, CompactRevision: got.CompactRevision, HashRevision: got.HashRevision,
	}
}
