package undo

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/revtime"
)

const progressInterval = 50 * time.Millisecond

// errStop ends a scan or a watch early.
var errStop = errors.New("stop")

// Events visits the events that a request selects, from its start revision to at least the revision upTo. If the start
// revision is compacted, it returns the oldest available one with the error.
func (c *Reader) Events(
	ctx context.Context, r *pb.WatchCreateRequest, upTo int64, visit func(*mvccpb.Event),
) (compacted int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Only a progress notification shows that no more events follow, and a watch that is behind gets none.
	progress := make(chan struct{})
	go func() {
		for wakeup.Sleep(ctx, progressInterval) {
			select {
			case progress <- struct{}{}:
			default:
			}
		}
	}()
	compacted, err = c.conn.Watch(ctx, r, progress, func(response *pb.WatchResponse) error {
		for _, e := range response.Events {
			visit(e)
		}
		if r.StartRevision > upTo && !response.Fragment {
			return errStop
		}
		return nil
	})
	if errors.Is(err, errStop) {
		return 0, nil
	}
	return compacted, err
}

// RevisionTimes returns the samples of each member that has some, and the errors of the others.
func (c *Reader) RevisionTimes(ctx context.Context) (members []revtime.Samples, _ error) {
	err := c.conn.CallEach(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		var data wrapperspb.BytesValue
		if err := conn.Invoke(ctx, "/"+revtime.Service+"/"+revtime.Method, &emptypb.Empty{}, &data); err != nil {
			return err
		}
		samples, err := revtime.Decode(data.Value)
		if len(samples) > 0 {
			members = append(members, samples)
		}
		return err
	})
	return members, err
}
