package gateway

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/listener"
)

// httpCall has the second memory account of a call over HTTP, for what the gateway holds: the body and the response, as
// JSON and as messages.

const (
	// httpCallBytes is the fixed cost of a unary call in the gateway.
	httpCallBytes = 24 << 10
	// httpStreamBytes is the fixed cost of a stream, whose responses may fill a window before the gateway reads them.
	httpStreamBytes = 32<<10 + grpcmem.StreamWindowBytes
	// httpWriteBytes is the size of each write, which lets EvictIfStalled distinguish a slow client from a stalled one.
	httpWriteBytes = 64 << 10
)

// httpCall is a request to the gateway. It is the ResponseWriter, and the codec of the gRPC call.
type httpCall struct {
	http.ResponseWriter
	gateway *Gateway
	ctx     context.Context
	cancel  context.CancelCauseFunc // the cause is a rejection
	account budget.Account
	address string
	client  *admit.Client

	fixed    budget.Stream // httpStreamBytes, which replaces httpCallBytes
	stream   atomic.Bool   // fixed is held
	response int64         // charged for the response that is being written
	write    largeWrite

	headerSent chan struct{} // closed by the first flush; nil unless awaitHeader is needed
	hasFlushed bool

	reading     atomic.Bool  // a read is waiting for the client
	writing     atomic.Bool  // a write is waiting for the client
	transferred atomic.Int64 // bytes since the last EvictIfStalled
	waited      bool         // owned by EvictIfStalled

	mu        sync.Mutex
	ended     bool // the ResponseWriter must not be used any more
	evicted   bool
	isUntimed bool // a requestTimer has removed the read deadline
}

type httpCallKey struct{}

func httpCallOf(ctx context.Context) *httpCall { return ctx.Value(httpCallKey{}).(*httpCall) }

// rejection is the cancel cause of a rejected call. The client gets err instead of the gateway's own error.
type rejection struct{ err error }

func (r rejection) Error() string { return r.err.Error() }

// chargeHTTP gives each request to the gateway an account.
func (g *Gateway) chargeHTTP(mux *runtime.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := &httpCall{ResponseWriter: w, gateway: g, address: r.RemoteAddr}
		c.ctx, c.cancel = context.WithCancelCause(context.WithValue(r.Context(), httpCallKey{}, c))
		if r.ProtoMajor == 1 && r.Header.Get("Expect") != "" {
			c.headerSent = make(chan struct{})
		}
		c.client = g.clients.Find(admit.ClientName{Address: rpcinfo.HostOf(r.RemoteAddr)})
		c.account.Open(&g.budget.Budget, &c.client.Ledger)
		g.budget.Register(c)
		defer c.end()
		r = r.WithContext(c.ctx)
		body := cmp.Or[io.ReadCloser](r.Body, http.NoBody)
		r.Body = &chargedBody{ReadCloser: body, call: c, contentLength: r.ContentLength}
		if err := c.account.Take(httpCallBytes + httpHeaderBytes(r.Header)); err != nil {
			_, out := runtime.MarshalerForRequest(mux, r)
			runtime.HTTPError(c.ctx, mux, out, w, r, g.budget.ClientErrorAs(admit.RejectedRequest, err))
			return
		}
		mux.ServeHTTP(c, r)
	})
}

// httpHeaderBytes returns the memory that the gateway needs for its copies of unusually large headers.
func httpHeaderBytes(h http.Header) (bytes int64) {
	for name, values := range h {
		for _, v := range values {
			bytes += int64(4*(len(name)+len(v)) + 256)
		}
	}
	return max(0, bytes-admit.HTTPFreeBytes)
}

func (c *httpCall) end() {
	c.mu.Lock()
	if c.isUntimed && !c.evicted { // net/http may still read the rest of an HTTP/1 body
		http.NewResponseController(c.ResponseWriter).SetReadDeadline(time.Now().Add(listener.BodyTimeout))
	}
	c.ended = true
	c.mu.Unlock()
	c.gateway.budget.Unregister(c)
	c.cancel(nil)
	c.releaseResponse()
	c.account.Close()
	c.write.ticket.Release()
	c.fixed.Release()
}

// reject cancels the call with the client's error. A stream would otherwise continue as if nothing had been sent.
func (c *httpCall) reject(err error) error {
	c.cancel(rejection{err})
	return err
}

func rejectionOr(ctx context.Context, err error) error {
	if r, ok := context.Cause(ctx).(rejection); ok {
		return r.err
	}
	return err
}

func writeHTTPError(
	ctx context.Context, mux *runtime.ServeMux, m runtime.Marshaler, w http.ResponseWriter, r *http.Request, err error,
) {
	runtime.DefaultHTTPErrorHandler(ctx, mux, m, w, r, rejectionOr(ctx, err))
}

func streamHTTPError(ctx context.Context, err error) *status.Status {
	return runtime.DefaultStreamErrorHandler(ctx, rejectionOr(ctx, err))
}

// Write implements http.ResponseWriter.
func (c *httpCall) Write(b []byte) (n int, err error) {
	c.writing.Store(true)
	defer c.writing.Store(false)
	for n < len(b) && err == nil {
		var more int
		more, err = c.ResponseWriter.Write(b[n:min(len(b), n+httpWriteBytes)])
		n += more
		c.transferred.Add(int64(more))
	}
	return n, err
}

// FlushError is for http.ResponseController. The gateway flushes after each response of a stream.
func (c *httpCall) FlushError() error {
	c.releaseResponse()
	c.writing.Store(true)
	defer c.writing.Store(false)
	err := http.NewResponseController(c.ResponseWriter).Flush()
	if c.headerSent != nil && !c.hasFlushed {
		c.hasFlushed = true
		close(c.headerSent)
	}
	return err
}

// EvictIfStalled implements memory.Holder.
func (c *httpCall) EvictIfStalled() string {
	// The next responses of a stream are in the account of its gRPC call, and may be of any size.
	large := c.account.Used() >= budget.StalledBytesMin
	waits := c.reading.Load() && large || c.writing.Load() && (large || c.stream.Load())
	stalled := budget.Stalled(c.account.Used(), c.transferred.Swap(0)) && waits && c.waited
	c.waited = waits
	c.mu.Lock()
	defer c.mu.Unlock()
	if !stalled || c.ended {
		return ""
	}
	// In HTTP/2 the deadlines below only reset the stream, which has no effect while the socket blocks.
	if conn, ok := c.ctx.Value(listener.SniffedConnKey{}).(net.Conn); ok && c.evicted {
		conn.SetDeadline(time.Unix(1, 0))
	}
	c.evicted = true
	control := http.NewResponseController(c.ResponseWriter)
	control.SetReadDeadline(time.Unix(1, 0))
	control.SetWriteDeadline(time.Unix(1, 0))
	return c.address
}

// invokeCharged and streamCharged are the client interceptors of the gateway's calls.
func invokeCharged(
	ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption,
) error {
	c := httpCallOf(ctx)
	if rpcinfo.Classes[method] != grpcmem.Short {
		if err := c.startStream(method); err != nil {
			return err
		}
	}
	codec := &httpCodec{httpCall: c, writes: !rpcinfo.Methods[method].IsReadOnly(request)}
	return invoke(ctx, method, request, response, conn, append(options, grpc.ForceCodecV2(codec))...)
}

func streamCharged(
	ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer,
	options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	c := httpCallOf(ctx)
	if err := c.startStream(method); err != nil {
		return nil, err
	}
	s, err := open(ctx, d, conn, method, append(options, grpc.ForceCodecV2(&httpCodec{httpCall: c, streams: true}))...)
	if err != nil {
		return nil, err
	}
	return cancelableStream{s, ctx}, nil
}

// startStream moves the fixed cost of a long-running call out of the budget for short calls.
func (c *httpCall) startStream(method string) error {
	c.write.ticket.Release() // a call that waits for a lock would keep it for hours
	isVital := rpcinfo.Classes[method] == grpcmem.Vital
	err := budget.Await(c.ctx, func() (err error) {
		c.fixed, err = c.gateway.budget.Meter.Streams.Take(&c.client.Ledger, httpStreamBytes, isVital)
		return err
	})
	if err != nil {
		return c.gateway.budget.ClientErrorAs(admit.RejectedRequest, err)
	}
	c.account.Give(httpCallBytes)
	c.stream.Store(true)
	return nil
}

func (c *httpCall) releaseResponse() {
	c.account.Give(c.response)
	c.client.Held[admit.ResponseBytes].Add(-c.response)
	c.response = 0
}

// httpCodec charges each response that the gateway receives, before it is turned into JSON.
type httpCodec struct {
	*httpCall
	writes, streams bool
}

// Name is empty, or it would be in the content type, which clients see in a header.
func (*httpCodec) Name() string { return "" }

// Marshal implements encoding.CodecV2. chargedBody has charged the copy.
func (*httpCodec) Marshal(v any) (mem.BufferSlice, error) {
	b, err := proto.Marshal(v.(proto.Message))
	return mem.BufferSlice{mem.SliceBuffer(b)}, err
}

// Unmarshal implements encoding.CodecV2.
func (c *httpCodec) Unmarshal(data mem.BufferSlice, v any) error {
	m, b := v.(proto.Message), data.Materialize()
	if err := keepEncoded(m, b); err != nil {
		return err
	}
	bytes := admit.CopiesOverHTTP*int64(len(b)) + grpcmem.DecodedBytes(m, b)
	if bytes <= admit.HTTPFreeBytes {
		return nil
	}
	arrived := 2 * int64(len(b))
	c.account.Force(arrived)
	charge := func() error { return c.account.Await(c.ctx, bytes-arrived) }
	err := admit.AwaitResponse(c.ctx, c.streams || c.writes, charge)
	if err != nil {
		if err = c.gateway.budget.ClientError(err); c.writes { // see admit.Reserver.Dropped
			err = status.Errorf(codes.Unavailable, "%s: the write was applied, but its response was dropped: %s",
				rpctypes.ErrorDesc(rpctypes.ErrGRPCTimeout), status.Convert(err).Message())
		}
		return c.reject(err)
	}
	c.response += bytes
	c.client.Held[admit.ResponseBytes].Add(bytes)
	return nil
}
