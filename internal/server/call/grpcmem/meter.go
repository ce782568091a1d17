package grpcmem

import (
	"bufio"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
)

const (
	// HeaderBytesMax bounds the headers of a call, as HTTP/2 counts them.
	HeaderBytesMax = 128 << 10
	// StreamWindowBytes is how much a client may send of a message before it is admitted, unless window.go
	// lowers it. It is the least that grpc-go allows. grpc-go widens the window to the whole message when it starts to
	// read one.
	StreamWindowBytes = 64 << 10
	// ConnWindowBytes is how much may be in flight on a connection.
	ConnWindowBytes = 1 << 20
	// readBufferBytes holds a whole frame, and many small ones from one system call.
	readBufferBytes = 32 << 10
)

// Meter holds the state that a server's connections share. Set its fields before the first connection.
type Meter struct {
	Budget  *budget.Budget
	Streams budget.Streams
	// MessageBytesMax is the largest request.
	MessageBytesMax int
	// ClientStreams has the full names of the methods that take more than one request.
	ClientStreams map[string]bool
	// IsWrite reports whether a method can change something. Its large requests then wait for a memory.Ticket.
	IsWrite func(method string) bool
	// Received and Sent are called with the size of each message.
	Received, Sent func(bytes int)
	Logger         *slog.Logger

	conns     sync.Map     // the set of each open *Conn that has had a call
	wideConns atomic.Int64 // see window.go

	warnedOfNoTakeover sync.Once
}

// Options returns the options of a server whose connections are wrapped.
func (m *Meter) Options() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.MaxRecvMsgSize(m.MessageBytesMax), grpc.MaxHeaderListSize(HeaderBytesMax),
		grpc.ForceServerCodecV2(codec{}),
		// Conn has the buffer. If grpc-go read ahead, Begin would not know which stream it is called for.
		grpc.ReadBufferSize(0),
		// Without fixed windows, gRPC estimates each connection's bandwidth and widens them. With few requests in
		// flight, that also adds a ping after each one.
		grpc.StaticStreamWindowSize(StreamWindowBytes), grpc.StaticConnWindowSize(ConnWindowBytes),
	}
}

// Wrap returns the connection for grpc-go. Its first bytes are the HTTP/2 preface. client, which may be nil, is
// charged for the frames that belong to no call.
func (m *Meter) Wrap(conn net.Conn, client *fair.Ledger) net.Conn {
	c := &Conn{Conn: conn, meter: m, in: bufio.NewReaderSize(conn, readBufferBytes), remaining: prefaceBytes}
	c.headers.Open(m.Budget, client)
	c.control.Open(m.Budget, client)
	return c
}

// WrapProxy is Wrap for the connection of a trusted proxy, which bounds its calls and reads their rejections.
// A shared connection carries the calls of many clients, so it is never closed for one of them: the proxy has to evict
// its own stalled clients.
func (m *Meter) WrapProxy(conn net.Conn, shared bool) net.Conn {
	c := m.Wrap(conn, nil).(*Conn)
	c.shared, c.last.noWait = shared, true
	return c
}

// WrapGateway is WrapProxy for the JSON gateway. Its writes have their tickets already, and would deadlock if they
// waited for second ones.
func (m *Meter) WrapGateway(conn net.Conn) net.Conn {
	c := m.WrapProxy(conn, true).(*Conn)
	c.isGateway = true
	return c
}
