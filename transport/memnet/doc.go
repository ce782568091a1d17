// Package memnet is an in-memory network for tests: named hosts, and links between them that can be partitioned,
// delayed and healed in each direction separately. It uses no sockets, so it works inside a testing/synctest bubble.
// This package is stable.
//
//	net := memnet.New()
//	a, b := net.Host("a"), net.Host("b")
//	l, err := b.Listen(ctx, "tcp", "b:80")       // a Host listens and dials as net.ListenConfig and net.Dialer do
//	conn, err := a.DialContext(ctx, "tcp", "b:80")
//	net.OneWay("a", "b", memnet.Link{Down: true}) // b hears nothing of a any more, and a still hears b
//	net.BothWays("a", "b", memnet.Link{Delay: 20 * time.Millisecond})
//
// Connections behave as those of TCP do:
//
//   - Bytes arrive whole and in order, or the connection ends. While a link is down what was sent waits, and arrives
//     once the link is mended, unless somebody has given up the connection.
//   - A bounded number of bytes is under way. When there are more, Write waits.
//   - A connection that is closed with bytes that were not read is reset, and the other end loses what it has not read.
//   - Where nobody listens a connection is refused. Where a link is down, or a host has crashed, the dialler gets no
//     answer until its context ends.
//
// It does not lose, reorder or change single bytes, and knows no UDP.
package memnet
