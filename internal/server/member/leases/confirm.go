package leases

import (
	"context"
	"encoding/binary"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/call/roundtrip"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// A follower can confirm renewals itself, with a read that runs while they travel to the leader and back (ADR 10).
// Unconfirmed results have a method of their own, so that no release can mistake them for confirmed ones. Its messages
// are BytesValues, in little-endian order:
//
//	request  = u8 1 to read the remaining TTLs or 0 to renew, then an i64 ID for each lease
//	response = for each lease: u64 fencing token, i64 granted TTL in seconds, i64 remaining TTL in nanoseconds
const leasesService, unconfirmedMethod = "balsa.Leases", "Unconfirmed"

// confirmsSooner reports whether confirmAtFollower can save a round trip that is worth its CPU time.
func (s *Manager) confirmsSooner(leader *part.Leadership) bool {
	return s.View.IsQuorumWithLeader() && s.Metrics.RoundTrips.To(leader.ID()) >= roundtrip.Distant
}

// confirmAtFollower returns the leader's results if this member can confirm all of them. It waits while this member
// lags, so the caller also requests the leader's confirmation, and cancels ctx when that arrives.
func (s *Manager) confirmAtFollower(
	ctx context.Context, leader *part.Leadership, r *renewals,
) ([]renewal.Result, bool) {
	read := make(chan error, 1)
	go func() {
		_, err := s.Node.Read(ctx, balsa.Linearizable)
		read <- err
	}()
	results, err := s.requestUnconfirmed(ctx, leader, r)
	readErr := <-read
	//mutant:false 2 follower-confirms-renewal-without-a-read
	if err != nil || readErr != nil {
		return nil, false
	}
	for i, result := range results {
		//mutant:false follower-accepts-unconfirmed-renewal
		if !result.IsConfirmedBy(s.Store, r.ids[i]) {
			return nil, false
		}
	}
	return results, true
}

func (s *Manager) requestUnconfirmed(
	ctx context.Context, leader *part.Leadership, r *renewals,
) ([]renewal.Result, error) {
	conn, err := s.leaseConn(leader)
	if err != nil {
		return nil, err
	}
	var response wrapperspb.BytesValue
	err = conn.Invoke(ctx, "/"+leasesService+"/"+unconfirmedMethod, wrapperspb.Bytes(encodeRenewals(r)), &response)
	if err != nil {
		return nil, err
	}
	results := make([]renewal.Result, len(r.ids))
	_, err = binary.Decode(response.Value, binary.LittleEndian, results)
	return results, err
}

// PeerService serves unconfirmed renewals to other members.
func (s *Manager) PeerService() *grpc.ServiceDesc {
	serve := func(ctx context.Context, request *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
		r, err := decodeRenewals(request.Value)
		if err != nil {
			return nil, err
		}
		results, err := s.lessor.serveUnconfirmed(ctx, r)
		if err != nil {
			return nil, err
		}
		response, err := binary.Append(nil, binary.LittleEndian, results)
		return wrapperspb.Bytes(response), err
	}
	return &grpc.ServiceDesc{ServiceName: leasesService, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(leasesService, unconfirmedMethod, serve),
	}}
}

func encodeRenewals(r *renewals) []byte {
	b := make([]byte, 1, 1+8*len(r.ids))
	if r.look {
		b[0] = 1
	}
	for _, id := range r.ids {
		b = binary.LittleEndian.AppendUint64(b, uint64(id))
	}
	return b
}

func decodeRenewals(b []byte) (*renewals, error) {
	if len(b)%8 != 1 || b[0] > 1 || len(b)/8 >= 2*RenewalBatchMax {
		return nil, status.Error(codes.InvalidArgument, "balsa: malformed renewal request; use LeaseKeepAlive instead")
	}
	r := &renewals{look: b[0] == 1, ids: make([]int64, len(b)/8)}
	_, err := binary.Decode(b[1:], binary.LittleEndian, r.ids)
	return r, err
}
