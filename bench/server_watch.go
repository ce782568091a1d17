package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/balsa-raft/balsa/internal/latency"
)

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

// watchStream is a stream with any number of watchers, whose events are counted.
type watchStream struct {
	stream grpc.ClientStream
	events *atomic.Int64
	err    atomic.Pointer[error] // why the stream has ended
}

// openWatch returns when the server has created all watchers.
func openWatch(ctx context.Context, conn *grpc.ClientConn, requests ...*pb.WatchCreateRequest) (*watchStream, error) {
	desc := &grpc.StreamDesc{StreamName: "Watch", ClientStreams: true, ServerStreams: true}
	stream, err := conn.NewStream(ctx, desc, pb.Watch_Watch_FullMethodName,
		grpc.ForceCodecV2(eventCounter{encoding.GetCodecV2("proto")}))
	if err != nil {
		return nil, err
	}
	go func() { // otherwise both sides might block in a write
		for _, r := range requests {
			if stream.SendMsg(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}) != nil {
				return // receive returns the reason
			}
		}
	}()
	w := &watchStream{stream: stream, events: new(atomic.Int64)}
	for range requests {
		if err := w.receive(); err != nil {
			return nil, err
		}
	}
	return w, nil
}

func (w *watchStream) receive() error {
	var events int64
	err := w.stream.RecvMsg(&events)
	w.events.Add(events)
	return err
}

// read counts events until the stream ends.
func (w *watchStream) read() {
	for {
		if err := w.receive(); err != nil {
			w.err.Store(&err)
			return
		}
	}
}

// awaitEvents waits until each stream has received exactly want events. It fails if one receives none for timeout.
func awaitEvents(want int64, timeout time.Duration, streams ...*watchStream) error {
	for i, w := range streams {
		got, progress := w.events.Load(), time.Now()
		for got < want && w.err.Load() == nil && time.Since(progress) < timeout {
			time.Sleep(time.Millisecond)
			if now := w.events.Load(); now > got {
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

// drainPuts returns the drain function for streams that receive one event for each operation.
func drainPuts(streams ...*watchStream) func(done int64) error {
	want := int64(0)
	return func(done int64) error {
		want += done
		return awaitEvents(want, eventTimeout, streams...)
	}
}

// eventTimeout is how long a watcher may wait for its next event before that counts as missed.
const eventTimeout = 30 * time.Second

// prefixEnd returns the end of the range of all keys with a prefix that ends with a slash.
func prefixEnd(prefix string) []byte { return []byte(prefix[:len(prefix)-1] + "0") }

func allKeys() *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{Key: []byte("bench/"), RangeEnd: prefixEnd("bench/")}
}

// watchOn opens a stream on its own connection to a member. The caller reads it.
func (r *loadRun) watchOn(ctx context.Context, member int, requests ...*pb.WatchCreateRequest) (*watchStream, error) {
	conn, err := r.dial(ctx, member, r.user)
	if err != nil {
		return nil, err
	}
	// A watch starts at its member's revision. Without this read, a member that lags would send earlier events too.
	if _, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("a")}); err != nil {
		return nil, err
	}
	return openWatch(ctx, conn, requests...)
}

// watchers opens n streams with one watcher each, round-robin over the first members.
func (r *loadRun) watchers(ctx context.Context, n, members int, request *pb.WatchCreateRequest) (
	[]*watchStream, error) {
	streams := make([]*watchStream, n)
	return streams, forEach(n, n, func(i int) (err error) {
		streams[i], err = r.watchOn(ctx, i%members, request)
		return err
	})
}

func readAll(streams []*watchStream) {
	for _, w := range streams {
		go w.read()
	}
}

func (r *loadRun) watchAll(ctx context.Context) error {
	streams, err := r.watchers(ctx, 50, serverMembers, allKeys())
	if err != nil {
		return err
	}
	readAll(streams)
	return r.throughput(ctx, r.putAny(), drainPuts(streams...))
}

// watchKeys measures puts with watchers on other keys, and then with a watcher on each written key too.
func (r *loadRun) watchKeys(ctx context.Context) error {
	const streams = 10
	keys := uint64(r.scaled(10_000))
	for _, step := range []struct{ name, prefix string }{{"watch-keys-unwritten", "other/"}, {"watch-keys", ""}} {
		total := &watchStream{events: new(atomic.Int64)}
		for s := range uint64(streams) {
			var requests []*pb.WatchCreateRequest
			for k := s; k < keys; k += streams {
				requests = append(requests, &pb.WatchCreateRequest{Key: appendStoreKey([]byte(step.prefix), k)})
			}
			w, err := r.watchOn(ctx, int(s), requests...)
			if err != nil {
				return err
			}
			w.events = total.events // each put goes to one of the streams
			go w.read()
		}
		drain := drainPuts(total)
		if step.prefix != "" {
			drain = func(int64) error { return awaitEvents(0, eventTimeout, total) }
		}
		r.load = step.name
		if err := r.throughput(ctx, r.client.putAny(keys, r.size), drain); err != nil {
			return err
		}
	}
	return nil
}

func (r *loadRun) watchIdle(ctx context.Context) error {
	before := r.members[0].residentMiB()
	for s := range 100 {
		var requests []*pb.WatchCreateRequest
		for i := range r.scaled(1000) {
			requests = append(requests, &pb.WatchCreateRequest{Key: fmt.Appendf(nil, "idle/%d/%d", s, i)})
		}
		if _, err := openWatch(ctx, r.client.conns[0], requests...); err != nil {
			return err
		}
	}
	after := r.members[0].residentMiB()
	r.record("resident memory of the member, MiB", after)
	r.record("growth, MiB", after-before)
	return nil
}

func (r *loadRun) watchHistory(ctx context.Context) error {
	const keys, size = 100, 100
	events := r.scaled(500_000)
	keyOf := func(i uint64) uint64 { return i % keys }
	if err := r.client.putAll(ctx, uint64(events), size, keys, 16, keyOf); err != nil {
		return err
	}
	request := allKeys()
	request.StartRevision = 1
	profiled, start := r.startProfiles(ctx), time.Now()
	streams, err := r.watchers(ctx, 10, 1, request)
	if err != nil {
		return err
	}
	readAll(streams)
	if err := awaitEvents(int64(events), eventTimeout, streams...); err != nil {
		return err
	}
	r.record("events per second to each watcher", float64(events)/time.Since(start).Seconds())
	return profiled()
}

func (r *loadRun) watchLatency(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.length+eventTimeout)
	defer cancel()
	w, err := r.watchOn(ctx, 0, allKeys())
	if err != nil {
		return err
	}
	received := make(chan time.Time, 1)
	go func() {
		defer close(received)
		for w.receive() == nil {
			select {
			case received <- time.Now():
			case <-ctx.Done():
			}
		}
	}()
	var puts, events, delays latency.Histogram
	kv := pb.NewKVClient(r.client.conns[0])
	put := &pb.PutRequest{Key: appendStoreKey(nil, 0), Value: randomValue(r.size)}
	for end := time.Now().Add(r.length); puts.Count() == 0 || time.Now().Before(end); {
		start := time.Now()
		if _, err := kv.Put(ctx, put); err != nil {
			return err
		}
		responded := time.Now()
		at, ok := <-received
		if !ok {
			return errors.New("the watcher missed an event")
		}
		puts.Add(responded.Sub(start))
		events.Add(at.Sub(start))
		delays.Add(at.Sub(responded)) // zero if the event came first
	}
	r.record("p50 latency of the put, us", us(puts.Quantile(0.5)))
	r.record("p50 from the request to its event, us", us(events.Quantile(0.5)))
	r.record("p99 from the response to its event, us", us(delays.Quantile(0.99)))
	return nil
}

// watchStalled measures the cost to a member of watchers that do not read. They must get all events afterwards.
func (r *loadRun) watchStalled(ctx context.Context) error {
	// The store and the buffers grow under the first load, which must not count as the watchers' memory.
	if _, err := r.drive(ctx, r.putAny(), r.length); err != nil {
		return err
	}
	r.record("resident memory of the member before, MiB", r.members[0].residentMiB())
	streams, err := r.watchers(ctx, 20, 1, allKeys())
	if err != nil {
		return err
	}
	result, err := r.drive(ctx, r.putAny(), r.length)
	if err != nil {
		return err
	}
	r.record("resident memory of the member after, MiB", r.members[0].residentMiB())
	r.record("puts per second", result.OpsPerSec)
	readAll(streams)
	return awaitEvents(int64(result.done), eventTimeout, streams...)
}
