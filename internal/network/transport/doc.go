// Package transport carries packets between the members of one cluster over TCP.
//
// It guarantees little, because Raft needs little: packets of one class to a peer arrive in order, unless the
// connection breaks between them; each arrives whole or not at all, and at most once; and the sender is notified when a
// peer is unreachable. Packets may be dropped, and every drop is counted.
//
// # Connections
//
// A member dials every peer and only writes packets on that connection; the peer's packets arrive on the connection
// that the peer dialed. So each direction has its own queue and fails on its own, and no tie-breaking is needed when
// both sides dial at once.
//
//	dialer                                acceptor
//	hello{cluster, from, to, ...}  ---->
//	                               <----  response: accepted, or rejected and why
//	frame, frame, frame ...        ---->
//	                               <----  periodic keepalive byte
//
// An idle dialer sends an empty keepalive frame twice per second, and the acceptor acknowledges what it reads with one
// byte, about three times per second. Each side closes the connection after Config.IdleTimeout of silence. That detects
// a peer that lost power, which TCP does not report while little or nothing is written. The byte also shows that
// packets are being consumed: a peer whose handler is blocked for longer counts as unreachable.
//
// Between two hosts, a connection also carries the stamps by which a reverted data directory is detected (stamp.go).
//
// # Members that are not in the configuration
//
// A member's configuration may be older than that of a member that contacts it, and a new member has none. Raft
// requires that both respond. So any member whose handshake names the right cluster is accepted, known or not. A member
// that SetPeer did not name becomes a guest: Send reaches it at the address in its handshake. Guests are limited in
// number, are dialed only when there is something to send, and expire after Config.IdleTimeout without a connection
// from them. SetPeer turns a guest into a peer.
//
// Config.Admit decides which members to reject, such as one whose data directory was wiped. It is called for peers and
// guests, on each new connection and at each Recheck. Its reason is passed to the rejected member's handler.
//
// A host also rejects a peer whose release is too old (release.go).
//
// # Queries
//
// A server that is about to join a cluster may know only addresses. Before it is a member, it can query any member
// (Ask) for the cluster's ID, and for the member that is registered at an address.
//
// # Peer streams
//
// The applications on two members can run their own protocol over peer streams: connections that one
// opens with Dial and the other accepts from its Listener. They pass the same admission as packet connections, and then
// belong to the application. Each stream starts with a query:
//
//	dialer                                acceptor
//	query: +conversation           ---->
//	                               <----  response: I am member to
//	hello{cluster, from, to, ...}  ---->
//	                               <----  response: accepted, or rejected and why
//	application data               <--->
//
// # HTTP
//
// A connection that starts with an HTTP request is from an etcd member, or from a script written for one: see http.go.
//
// # TLS
//
// With Config.TLS all of the above runs inside TLS, and only between members that accept each other's certificates. The
// handshake is in tls.go. It runs on the accepted connection's own goroutine, so it blocks no other connection.
//
// # Classes
//
// Snapshot chunks, the packets with an InstallSnapshot, use a separate connection of the class Bulk; everything else
// uses the Main one. On a slow link a heartbeat queued behind a snapshot would arrive too late, and the snapshot would
// cost its sender the leadership. The bulk connection differs only as follows:
//
//   - it is dialed when there is a chunk to send, and closed after IdleTimeout without one, like both connections to a
//     guest;
//   - its queue is small, and chunks that do not fit are dropped: their sender retransmits what is not acknowledged;
//   - its failures are counted and logged, but not reported to the handler: the main connection determines which peers
//     are alive.
//
// Two hosts also keep a connection of the class Control. While entries are backlogged on the main connection (path.go),
// it carries copies of heartbeats, votes and read confirmations (control.go). Packets from Send are never copied.
//
// When the main connection times out, the other connections to that peer are closed too, peer streams included.
//
// # Writes
//
// Send wakes the connection's goroutine, which writes all that is queued. A host knows where its batch ends, so it
// queues packets and then flushes them. On a TCP or Unix socket, with or without TLS, a flush writes a small batch
// itself, without blocking, and can hold back packets that are not urgent for about a millisecond (flush.go).
//
// # Goroutines
//
// A peer has three per class: one that dials and then writes, one that reads keepalives while there is a connection,
// and one that reads the peer's packets and calls Handler.Receive while the peer is connected. A guest, and a removed
// peer with unsent packets, has one more that finally stops it. One further goroutine accepts connections. Close
// waits for all of them.
//
// # Limits
//
// Without TLS it does not authenticate: any client that reaches the port can query the cluster's ID, impersonate any
// member, and make this one dial an address. In that case keep the port on a private network. Only Balsa's server can
// use peer keys instead (keys.go).
//
// It does not retry: the Raft core and the sender of a snapshot retransmit what is still needed.
package transport
