package client

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
)

// Watcher is a watch that fails over to another server. It delivers each event once, in order.
type Watcher struct {
	Conn    *Failover
	Request *pb.WatchCreateRequest // its StartRevision advances with the events received
	// Progress has a token for each progress request to send. It may be nil.

	Progress <-chan struct{}
}

// CanceledError reports that the server canceled a watch that cannot be resumed.
type CanceledError struct{ Response *pb.WatchResponse }

func (e *CanceledError) Error() string {
	if oldest := e.Response.CompactRevision; oldest > 0 {
		return fmt.Sprintf("the start revision has been compacted: the oldest available revision is %d", oldest)
	}
	if e.Response.CancelReason != "" {
		return "the server canceled the watch: " + e.Response.CancelReason
	}
	return "the server canceled the watch"
}

// Run calls visit with each response that has events or reports progress. It returns when visit fails, ctx is done, no
// server is reachable at the start, or with a *CanceledError.
func (w *Watcher) Run(ctx context.Context, visit func(*pb.WatchResponse) error) error {
	for {
		err := w.stream(ctx, visit)
		var visited *visitError
		var canceled *CanceledError
		if errors.As(err, &visited) {
			return visited.err
		}
		if errors.As(err, &canceled) {
			return err
		}
		if err := w.Conn.failed(ctx, err); err != nil {
			return err
		}
	}
}

// visitError distinguishes an error from visit from a connection error.
type visitError struct{ err error }

func (e *visitError) Error() string { return e.err.Error() }

// stream watches at one server until that fails.
func (w *Watcher) stream(ctx context.Context, visit func(*pb.WatchResponse) error) error {
	conn, err := w.Conn.connect(ctx)
	if err != nil {
		return err
	}
	// Without require-leader, a server that has lost its leader would stay silent instead of failing the stream.
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return err
	}
	create := &pb.WatchRequest_CreateRequest{CreateRequest: w.Request}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: create}); err != nil {
		_, err = stream.Recv() // Recv returns the cause of a failed Send
		return err
	}
	defer w.forwardProgress(ctx, stream)()
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		w.Conn.succeeded()
		if r.Canceled {
			return &CanceledError{r}
		}
		if w.advance(r); r.Created {
			continue
		}
		if err := visit(r); err != nil {
			return &visitError{err}
		}
	}
}

// advance moves the start revision past the events received, so that the next server resumes there.
func (w *Watcher) advance(r *pb.WatchResponse) {
	next := r.GetHeader().GetRevision() + 1
	switch {
	case r.Created && w.Request.StartRevision != 0:
		return // changes up to the header's revision may still come
	case len(r.Events) > 0: // the header's revision may be ahead of these changes
		next = r.Events[len(r.Events)-1].Kv.ModRevision + 1
	}
	w.Request.StartRevision = max(w.Request.StartRevision, next)
}

// forwardProgress sends a progress request for each token, until stop is called.
func (w *Watcher) forwardProgress(ctx context.Context, stream pb.Watch_WatchClient) (stop func()) {
	ask := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			select {
			case <-w.Progress:
				stream.Send(&pb.WatchRequest{RequestUnion: ask})
			case <-ctx.Done():
				return
			}
		}
	}()
	return func() { cancel(); <-ended }
}
