package backup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// staleMember has revision 4, and its cluster has 5.
type staleMember struct {
	grpc.ClientConnInterface
	isCutOff bool
	err      error
}

func (m staleMember) Invoke(ctx context.Context, _ string, request, response any, _ ...grpc.CallOption) error {
	header := &pb.ResponseHeader{Revision: 5}
	switch {
	case m.err != nil:
		return m.err
	case request.(*pb.RangeRequest).Serializable:
		header.Revision = 4
	case m.isCutOff:
		<-ctx.Done()
		return status.FromContextError(ctx.Err()).Err()
	}
	response.(*pb.RangeResponse).Header = header
	return nil
}

// TestConfirmingRead: the files are etcd's, which do not say whether they are confirmed.
func TestConfirmingRead(t *testing.T) {
	for name, test := range map[string]struct {
		member             staleMember
		revision           int64
		downloads, isSaved bool
	}{
		"current":       {revision: 5, downloads: true, isSaved: true},
		"written since": {revision: 6, downloads: true, isSaved: true},
		"stale":         {revision: 4, downloads: true},
		"cut off":       {member: staleMember{isCutOff: true}, revision: 4},
		"an alarm":      {member: staleMember{err: rpctypes.ErrGRPCCorrupt}, revision: 5, downloads: true},
		"an old learner": {
			member:   staleMember{err: status.Error(codes.Unavailable, "etcdserver: rpc not supported for learner")},
			revision: 5, downloads: true,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			read := confirm(t.Context(), test.member, time.Second)
			quorumErr, fileErr := read.checkQuorum(), read.checkFile(Info{Revision: test.revision})
			if errors.Is(quorumErr, ErrUnconfirmed) == test.downloads ||
				errors.Is(fileErr, ErrUnconfirmed) == test.isSaved {
				t.Errorf("%s: got %v, and %v", name, quorumErr, fileErr)
			}
		})
	}
}
