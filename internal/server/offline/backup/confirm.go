package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// ConfirmTimeoutMax bounds the wait for a quorum at one endpoint, which outlasts an election. Then the next is tried.
const ConfirmTimeoutMax = 5 * time.Second

// ErrUnconfirmed means that an endpoint's state may lack acknowledged writes.
var ErrUnconfirmed = errors.New("no quorum has confirmed this member's state")

// confirmation is the result of a linearizable read. A snapshot needs one first: etcd, and Balsa 0.7.0 or older, send
// their state with or without a quorum, and their files do not say which.
type confirmation struct {
	revision int64
	err      error
}

func confirm(ctx context.Context, conn grpc.ClientConnInterface, timeout time.Duration) confirmation {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
	return confirmation{response.GetHeader().GetRevision(), err}
}

// checkQuorum spares the download from a member that reaches no quorum. After any other failure, such as a learner's
// or that of the CORRUPT alarm, the server may still confirm the file itself.
func (c confirmation) checkQuorum() error {
	code := status.Code(c.err)
	isLearner := etcdapi.IsError(c.err, rpctypes.ErrGRPCNotSupportedForLearner) // Unavailable before etcd 3.6
	if code == codes.DeadlineExceeded || code == codes.Unavailable && !isLearner {
		return fmt.Errorf("%w: it reaches no leader, or lags behind", ErrUnconfirmed)
	}
	return nil
}

// checkFile fails unless a snapshot has all writes that were acknowledged before the read.
func (c confirmation) checkFile(info Info) error {
	switch {
	case info.Unconfirmed:
		return fmt.Errorf("%w: it reaches no leader, or lags behind", ErrUnconfirmed)
	case info.Cluster != 0: // the server would have marked the file
		return nil
	case c.err != nil:
		return fmt.Errorf("%w: a linearizable read failed: %s", ErrUnconfirmed, status.Convert(c.err).Message())
	case info.Revision < c.revision: // a load balancer has sent the two requests to different members
		return fmt.Errorf("%w: it has revision %d, and the cluster has %d", ErrUnconfirmed, info.Revision, c.revision)
	}
	return nil
}

// ConfirmedRevision returns the revision of a cluster. Unlike a member's status, that cannot be stale. The error wraps
// ErrUnconfirmed if the member reaches no quorum.
func ConfirmedRevision(ctx context.Context, conn grpc.ClientConnInterface) (int64, error) {
	read := confirm(ctx, conn, ConfirmTimeoutMax)
	return read.revision, cmp.Or(read.checkQuorum(), read.err)
}
