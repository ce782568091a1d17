package balsa

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"

	"github.com/balsa-raft/balsa/internal/network/transport"
)

// Network is how members reach each other: see Config.Network. A net.ListenConfig and a net.Dialer together implement
// it, which gives access to their options:
//
//	config.Network = &struct {
//		net.ListenConfig
//		net.Dialer
//	}{}
//
// Definition:
//
//	type Network interface {
//		Listen(ctx context.Context, network, address string) (net.Listener, error)
//		DialContext(ctx context.Context, network, address string) (net.Conn, error)
//	}
type Network = transport.Network

// TLS configures mutual TLS between members: see Config.TLS. Each member presents a certificate, and accepts only peers
// with one from the cluster's CA.
//
// The callbacks of a tls.Config (GetConfigForClient, GetCertificate, GetClientCertificate, VerifyConnection) run for
// each new connection, so certificates and CAs can be rotated without a restart. Package certs builds such
// configurations from files:
//
//	files, err := certs.Load(certs.Config{Cert: "member.crt", Key: "member.key", CA: "ca.crt"})
//	...
//	config.TLS = &balsa.TLS{Accept: files.Accept(), Dial: files.Dial("")}
//
// With package certs, an established connection is closed when its certificate is revoked, or its CA is no longer
// trusted. With other configurations it stays open. Expiry closes no connection.
type TLS struct {
	// Accept is for incoming connections, and Dial for outgoing ones. Both can be the same tls.Config, with this
	// member's certificate, and the cluster's CA as RootCAs.
	//
	// Client certificates are required regardless of Accept.ClientAuth. If Accept has no ClientCAs, its RootCAs are
	// used. A member's certificate must be valid for the address at which it is dialled, or for Dial.ServerName if that
	// is set. So if members can change their addresses, give all certificates a common name, and set ServerName to it.
	Accept, Dial *tls.Config
	// OrClear allows plaintext: it accepts connections without TLS, and falls back to plaintext where TLS fails. It is
	// for a rolling migration to or from TLS. While it is set, peer traffic can be read and forged, and Status.Unsafe
	// says so.
	//
	// To enable TLS, restart the members one by one with OrClear. When no member's Status.Unsafe lists a peer, restart
	// each without OrClear. To disable TLS, restart with OrClear, and then without TLS. A member that was down in the
	// meantime starts with the configuration that the others have now.
	OrClear bool
	// Unverified declares that Accept and Dial skip certificate verification. Its only effect is on Status.Unsafe,
	// which then warns that anyone who reaches the peer addresses can act as a member.
	Unverified bool
	// VerifyMember, if set, binds certificates to member IDs: it returns an error if the certificate does not belong to
	// the given member. The CA and the dialled name have been verified before. Without it, any holder of a cluster
	// certificate can claim any member ID. If each member's certificate has its own name, this is enough:
	//
	//	func(id balsa.NodeID, c *x509.Certificate) error { return c.VerifyHostname(fmt.Sprintf("member-%d", id)) }
	VerifyMember func(id NodeID, certificate *x509.Certificate) error
}

// Address returns this member's peer listen address, host:port. If it was configured with port 0, the result has the
// actual port.
func (n *Node[C, R]) Address() string { return n.internal().Address() }

// CheckAddress returns an error if peers cannot dial an address, for example because it has no port or names no host.
// Config.Advertise and the address of a new member must pass it.
func CheckAddress(address string) error { return transport.CheckAdvertise(address) }

// Dial opens a peer stream: a connection to another member for the application's own protocol, such as gRPC. The other
// side accepts it from its Listener. It uses the peer port and is authenticated like Balsa's own connections, so
// members need no further address.
//
// ctx bounds only the dial. The stream ends when either side closes it or its Node, when the other process has
// restarted, or when either member has failed or was removed. Balsa does not end it if the other host disappears
// silently: use deadlines or keepalives for that.
//
// On a Host, the connection goes to the Listener of the same group. If the other host has never called Listener for
// that group, any of its listeners accepts it. The connection belongs to the hosts, and outlives the Nodes of the
// group.
func (n *Node[C, R]) Dial(ctx context.Context, to NodeID) (net.Conn, error) {
	return n.internal().Dial(ctx, to)
}

// Listener returns the listener for peer streams that other members open with Dial. Each call returns the same listener
// until it is closed. If the application never calls it, Dial to this member fails. Accept fails with an error that
// wraps net.ErrClosed once the listener or the node is closed.
//
// Each peer can have 64 streams open to this member, and a listener's backlog is 64 streams from all peers together.
// Beyond these limits Dial fails.
//
// Each group of a Host has its own listener, and closing it does not affect the others.
func (n *Node[C, R]) Listener() net.Listener { return n.internal().Listener() }

// ErrStreamsUnsupported is wrapped by the error of Node.Dial if the other member is too old for peer streams. Upgrade
// that member.
var ErrStreamsUnsupported = transport.ErrNoPeerStreams

// MemberLookup is the result of a member lookup, according to the member that was asked: see
// Config.FindMemberByAddress.
type MemberLookup struct {
	Cluster uint64 // for Config.Join
	Member  NodeID // the member that was looked up; zero if there is none
	// Incarnation identifies the member's data directory, or is zero if the member has not connected yet. If it has, it
	// must not start with an empty directory: see ErrDataDirLost.
	Incarnation uint64
	// Version is the version of the configuration behind this result. If two members disagree, the larger Version is
	// right.
	Version Index
}

// FindMemberByAddress looks up a member by address. It asks the member at peer for its cluster, and for the member that
// is listed at address. An empty address means the member at peer itself. Both are peer addresses, host:port, not
// client addresses.
//
// A server that was added by its address, and knows only the addresses of its peers, finds its Config.Join and
// Config.ID this way. FindMemberByAddress times out after two seconds. It reads only Network and TLS of c.
func (c Config) FindMemberByAddress(ctx context.Context, peer, address string) (MemberLookup, error) {
	found, err := c.internal().FindMemberByAddress(ctx, peer, address)
	return MemberLookup(found), err
}

// FindMember is FindMemberByAddress by ID.
func (c Config) FindMember(ctx context.Context, peer string, id NodeID) (MemberLookup, error) {
	found, err := c.internal().FindMember(ctx, peer, id)
	return MemberLookup(found), err
}
