package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// EventTimeout is how long a watcher may wait for its next event before that counts as missed.
const EventTimeout = 30 * time.Second

// eventCounter is a codec that decodes a WatchResponse into an *int64: the number of its events. Decoding the events
// would take CPU from the members.
type eventCounter struct{ encoding.CodecV2 }

func (eventCounter) Unmarshal(data mem.BufferSlice, v any) error {
	const canceledField, eventsField = 4, 11
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	events := int64(0)
	for b := buffer.ReadOnlyData(); len(b) > 0; {
		field, _, n := protowire.ConsumeField(b)
		switch {
		case n < 0:
			return protowire.ParseError(n)
		case field == canceledField:
			return fmt.Errorf("the server canceled the watch: %q", buffer.ReadOnlyData())
		case field == eventsField:
			events++
		}
		b = b[n:]
	}
	*v.(*int64) = events
	return nil
}

// WatchStream is a stream with any number of watchers, whose events are counted.
type WatchStream struct {
	stream grpc.ClientStream
	Events *atomic.Int64
	err    atomic.Pointer[error] // why the stream has ended
}

// OpenWatch returns when the server has created all watchers.
func OpenWatch(ctx context.Context, conn *grpc.ClientConn, requests ...*pb.WatchCreateRequest) (*WatchStream, error) {
	desc := &grpc.StreamDesc{StreamName: "Watch", ClientStreams: true, ServerStreams: true}
	stream, err := conn.NewStream(ctx, desc, pb.Watch_Watch_FullMethodName,
		grpc.ForceCodecV2(eventCounter{encoding.GetCodecV2("proto")}))
	if err != nil {
		return nil, err
	}
	go func() { // otherwise both sides might block in a write
		for _, r := range requests {
			if stream.SendMsg(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}) != nil {
				return // Receive returns the reason
			}
		}
	}()
	w := &WatchStream{stream: stream, Events: new(atomic.Int64)}
	for range requests {
		if err := w.Receive(); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// Receive counts the events of one response.
func (w *WatchStream) Receive() error {
	var events int64
	err := w.stream.RecvMsg(&events)
	w.Events.Add(events)
	return err
}

// Read counts events until the stream ends.
func (w *WatchStream) Read() {
	for {
		if err := w.Receive(); err != nil {
			w.err.Store(&err)
			return
		}
	}
}

// AwaitEvents waits until each stream has received exactly want events. It fails if one receives none for timeout.
func AwaitEvents(want int64, timeout time.Duration, streams ...*WatchStream) error {
	for i, w := range streams {
		got, progress := w.Events.Load(), time.Now()
		for got < want && w.err.Load() == nil && time.Since(progress) < timeout {
			time.Sleep(time.Millisecond)
			if now := w.Events.Load(); now > got {
				got, progress = now, time.Now()
			}
		}
		if err := w.err.Load(); err != nil {
			return fmt.Errorf("watch stream %d ended after %d of %d events: %w", i+1, got, want, *err)
		}
		if got != want {
			return fmt.Errorf("watch stream %d received %d events, want %d", i+1, got, want)
		}
	}
	return nil
}

// DrainPuts returns the drain function for streams that receive one event for each operation.
func DrainPuts(streams ...*WatchStream) func(done int64) error {
	want := int64(0)
	return func(done int64) error {
		want += done
		return AwaitEvents(want, EventTimeout, streams...)
	}
}

// ReadAll reads the streams in the background.
func ReadAll(streams []*WatchStream) {
	for _, w := range streams {
		go w.Read()
	}
}

// Watch opens n streams that watch the keys of Key, round-robin over the client's members, and reads them.
func (c *Client) Watch(ctx context.Context, n int) (streams []*WatchStream, err error) {
	for i := range c.Conns {
		if err := c.Ready(ctx, i); err != nil { // or a watcher could get earlier puts
			return nil, err
		}
	}
	for range n {
		w, err := OpenWatch(ctx, c.next(), AllKeys())
		if err != nil {
			return nil, err
		}
		streams = append(streams, w)
	}
	ReadAll(streams)
	return streams, nil
}

// AllKeys returns a request to watch the keys of Key.
func AllKeys() *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{Key: []byte(KeyPrefix), RangeEnd: PrefixEnd(KeyPrefix)}
}
