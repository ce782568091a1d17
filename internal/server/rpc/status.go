package rpc

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reports"
)

// statusBuilder builds the responses to Status.
type statusBuilder struct {
	config  *member.Config
	node    part.Node
	store   part.Store
	view    *part.View
	faults  *member.FaultDetector
	quota   *alarms.Quota
	reports *reports.Reporter
}

func newStatusBuilder(m *member.Member) *statusBuilder {
	return &statusBuilder{
		config: &m.Config, node: m.Node, store: m.Store, view: m.View, faults: m.Faults, quota: m.Quota,
		reports: m.Reports,
	}
}

// fromProxy returns this member's status, with the revision and the alarms that its clients see at the proxy.
func (s *statusBuilder) fromProxy(ctx context.Context, ofProxy *pb.StatusResponse) *pb.StatusResponse {
	var alarms []string
	reported, _ := etcdapi.SplitStatus(ofProxy.Errors)
	for _, a := range reported {
		alarms = append(alarms, a.String())
	}
	return s.build(ctx, ofProxy.Header.GetRevision(), alarms)
}

// build must not take the store's lock, or the status of a degraded member would hang.
func (s *statusBuilder) build(ctx context.Context, revision int64, alarms []string) *pb.StatusResponse {
	st := s.node.Status()
	size := max(1, s.store.Size()) // etcdctl divides by it
	isThisLearner := func(m node.Member) bool { return m.ID == st.ID && part.IsLearner(m) }
	response := &pb.StatusResponse{
		Header:  s.view.FillHeader(&pb.ResponseHeader{}, revision),
		Version: etcdapi.EtcdVersion, StorageVersion: etcdapi.ClusterVersion,
		DbSize: size, DbSizeInUse: size, DbSizeQuota: s.quota.Effective(size),
		Leader: uint64(st.Leader), RaftTerm: uint64(st.Term),
		RaftIndex: uint64(st.CommitIndex), RaftAppliedIndex: uint64(st.AppliedIndex),
		DowngradeInfo: &pb.DowngradeInfo{}, IsLearner: slices.ContainsFunc(st.Members, isThisLearner),
	}
	backups.SetHeader(ctx, st.Archive)
	response.Header.RaftTerm = response.RaftTerm // the header's may be older by view.AgeMax
	for _, fault := range s.faults.Detect(st).All() {
		response.Errors = append(response.Errors, fault.Error())
	}
	response.Errors = append(response.Errors, alarms...)
	grpc.SetHeader(ctx, metadata.MD{
		etcdapi.MetadataWarnings: s.warnings(st), dial.MetadataIncarnations: incarnations(st),
	})
	return response
}

// incarnations returns the value of dial.MetadataIncarnations.
func incarnations(st node.Status) (all []string) {
	for _, incarnation := range incarnationsOf(st) {
		all = append(all, etcdapi.HexID(incarnation))
	}
	return all
}

func incarnationsOf(st node.Status) (all []uint64) {
	for _, m := range st.Members {
		if m.Incarnation != 0 {
			all = append(all, m.Incarnation)
		}
	}
	return all
}

// warnings are not faults. Low disk space becomes one when it raises the NOSPACE alarm.
func (s *statusBuilder) warnings(st node.Status) (all []string) {
	if r := s.config.Disk.Status(); r.IsInsufficient() {
		all = append(all, "balsa: "+r.String())
	}
	if unsafe := s.reports.Unsafe(st); unsafe != "" {
		all = append(all, "balsa: unsafe: "+unsafe)
	}
	return all
}
