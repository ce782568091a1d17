package conformance

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// keepAlive renews a lease on a new stream.
func (m *member) keepAlive(ctx context.Context, r *pb.LeaseKeepAliveRequest) (*pb.LeaseKeepAliveResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := m.lease.LeaseKeepAlive(ctx)
	if err != nil {
		return nil, err
	}
	// If this fails, Recv returns the reason.
	_ = stream.Send(r)
	return stream.Recv()
}

// revokeAll revokes all leases.
func (m *member) revokeAll(t testing.TB) {
	t.Helper()
	if !has("Lease/LeaseLeases") {
		return
	}
	all, err := m.lease.LeaseLeases(t.Context(), &pb.LeaseLeasesRequest{})
	if err != nil {
		t.Fatalf("%s: %v", m.name, err)
	}
	for _, l := range all.Leases {
		if _, err := m.lease.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: l.ID}); err != nil &&
			status.Code(err) != codes.NotFound {
			t.Fatalf("%s: %v", m.name, err)
		}
	}
}

const (
	// generatedIDMin is below nearly every server-generated lease ID, and above the IDs in the cases.
	generatedIDMin = 1 << 40
	// sequenceTime is the longest that a sequence may have run when it queries a lease's remaining TTL.
	sequenceTime = 2 * waitTimeout
)

// maskLease masks what differs between servers and between runs: server-generated IDs, the order in which leases and
// their keys are listed, and a lease's remaining TTL, if it is plausible.
func maskLease(request, response proto.Message) {
	switch r := response.(type) {
	case *pb.LeaseGrantResponse:
		if request.(*pb.LeaseGrantRequest).ID == 0 && r.ID > generatedIDMin {
			r.ID = generatedIDMin
		}
	case *pb.LeaseTimeToLiveResponse:
		if left := time.Duration(r.GrantedTTL-r.TTL) * time.Second; r.TTL >= 0 && left >= 0 && left < sequenceTime {
			r.TTL = r.GrantedTTL
		}
		slices.SortFunc(r.Keys, bytes.Compare)
	case *pb.LeaseLeasesResponse:
		for _, l := range r.Leases {
			l.ID = min(l.ID, generatedIDMin)
		}
		slices.SortFunc(r.Leases, func(a, b *pb.LeaseStatus) int { return cmp.Compare(a.ID, b.ID) })
	}
}
