package starter

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/rpc/surveyor"
)

// cluster is an existing cluster. It is queried at the client addresses of its servers.
type cluster struct {
	endpoints []string // Settings.JoinEndpoints
	timeout   time.Duration
	rtt       rtt.Estimate
	tls       func(host string) *tls.Config
	options   []grpc.DialOption
	env       platform.Env
	certified *transport.Config // nil without a peer certificate
}

// toJoin returns the cluster that this server joins.
func (s *starter) toJoin(timeout time.Duration) cluster {
	return cluster{s.JoinEndpoints, timeout, s.RTT(), s.JoinTLS, s.JoinLogin.DialOptions(), s.Env, s.certifiedDialer()}
}

const dialTimeout = 2 * time.Second

// Roster is the member list of a cluster, as one of its servers reports it to clients. Package bootstrap exports it.
type Roster struct {
	Cluster uint64
	Members []*pb.Member
	IsBalsa bool // false for etcd
}

// AskRoster fetches the member list over conn.
func AskRoster(ctx context.Context, conn *grpc.ClientConn) (Roster, error) {
	var header metadata.MD
	r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true}, grpc.Header(&header))
	return Roster{r.GetHeader().GetClusterId(), r.GetMembers(), len(header.Get(etcdapi.MetadataVersion)) > 0}, err
}

// listing is the result of one endpoint's query for the member list.
type listing struct {
	Roster
	err error
}

// members fetches the member list from the first of c.endpoints that serves it, and returns that endpoint too. It
// queries all at once: hosts that are down, or a member without a quorum, would otherwise use up the timeout.
func (c cluster) members(ctx context.Context) (_ Roster, endpoint string, _ error) {
	var queries sync.WaitGroup
	defer queries.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make([]chan listing, len(c.endpoints))
	for i, endpoint := range c.endpoints {
		results[i] = make(chan listing, 1)
		queries.Go(func() { results[i] <- c.membersAt(ctx, endpoint) })
	}
	var none unreachableError
	var transient, notSupported error
	for i, result := range results {
		l := <-result
		switch failed, isUnreachable := errors.AsType[*unreachableError](l.err); {
		case isUnreachable:
			none.failures = append(none.failures, failed.failures...)
		case isTransient(l.err):
			transient = l.err
		case etcdapi.IsOrExtendsError(l.err, rpctypes.ErrGRPCNotSupportedForLearner):
			notSupported = l.err
		default:
			return l.Roster, c.endpoints[i], l.err
		}
	}
	switch {
	case transient != nil:
		return Roster{}, "", transient
	case notSupported != nil && len(none.failures) == 0: // this error ends the retries
		return Roster{}, "", notSupported
	}
	return Roster{}, "", &none
}

// anyMembers is members for a restart. The first list of the expected cluster ends it, so that an endpoint that is
// silent delays nothing.
func (c cluster) anyMembers(ctx context.Context, expected uint64) (Roster, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := peerquery.AskAll(c.endpoints, func(endpoint string) (Roster, error) {
		l := c.membersAt(ctx, endpoint)
		if l.err == nil && l.Cluster == expected {
			cancel()
		}
		return l.Roster, l.err
	})
	best := replies[0]
	for _, r := range replies {
		if r.Err == nil && (best.Err != nil || r.Value.Cluster == expected) {
			best = r
		}
	}
	return best.Value, best.Err
}

func (c cluster) membersAt(ctx context.Context, endpoint string) (l listing) {
	l.err = c.call(ctx, endpoint, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		l.Roster, err = AskRoster(ctx, conn)
		return err
	})
	return l
}

// presences has one endpoint survey all members.
func (c cluster) presences(ctx context.Context, endpoint string) (all map[uint64]surveyor.Presence, err error) {
	err = c.call(ctx, endpoint, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		all, err = surveyor.AskPresences(ctx, conn)
		return err
	})
	return all, err
}

// add adds a member at these URLs.
func (c cluster) add(
	ctx context.Context, endpoint string, peerURLs []string, asReplica bool,
) (added *pb.MemberAddResponse, err error) {
	if asReplica {
		ctx = metadata.AppendToOutgoingContext(ctx, etcdapi.MetadataReplica, "true")
	}
	err = c.call(ctx, endpoint, func(ctx context.Context, conn *grpc.ClientConn) error {
		var trailer metadata.MD
		var err error
		request := &pb.MemberAddRequest{PeerURLs: peerURLs, IsLearner: asReplica}
		added, err = pb.NewClusterClient(conn).MemberAdd(ctx, request, grpc.Trailer(&trailer))
		if reason := strings.Join(trailer.Get(etcdapi.MetadataReason), "; "); err != nil && reason != "" {
			s := status.Convert(err)
			err = status.Error(s.Code(), s.Message()+": "+reason)
		}
		return err
	})
	return added, err
}

// peerAddresses returns the peer addresses that the servers advertise. It queries all of them, and needs no leader.
func (c cluster) peerAddresses(ctx context.Context) (all []string) {
	found := make(chan string, len(c.endpoints))
	for _, endpoint := range c.endpoints {
		go func() { found <- c.peerAddressAt(ctx, endpoint) }()
	}
	for range c.endpoints {
		if address := <-found; address != "" {
			all = append(all, address)
		}
	}
	return all
}

// unreachableError is the error if none of the servers could be reached.
type unreachableError struct{ failures []error }

func (e *unreachableError) Error() string {
	return fmt.Sprintf("cannot reach %s (--join needs the client URLs of running voters)",
		strings.ReplaceAll(fmt.Sprint(errors.Join(e.failures...)), "\n", "; "))
}

// request makes one call on a connection.
type request func(context.Context, *grpc.ClientConn) error

// call sends a request to the server at one endpoint.
func (c cluster) call(ctx context.Context, endpoint string, do request) error {
	err := c.callAsClient(ctx, endpoint, do)
	if needsRoot(err) && c.certified != nil {
		return c.callAsPeer(ctx, endpoint, do, err)
	}
	return err
}

func (c cluster) callAsClient(ctx context.Context, endpoint string, do request) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	dialer := dial.Dialer{Timeout: min(c.rtt.Timeout(dialTimeout, rtt.Query), c.timeout), TLS: c.tls, Env: c.env}
	conn, err := dialer.Endpoint(ctx, endpoint, c.options...)
	if err != nil {
		return &unreachableError{[]error{err}}
	}
	defer conn.Close()
	return do(ctx, conn)
}

// isTransient reports whether a call's error is temporary, or the call may have succeeded.
func isTransient(err error) bool {
	var none *unreachableError
	if errors.As(err, &none) {
		return true
	}
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded ||
		etcdapi.IsOrExtendsError(err, rpctypes.ErrGRPCMemberNotEnoughStarted, rpctypes.ErrGRPCUnhealthy,
			rpctypes.ErrGRPCPeerURLExist)
}

// memberAt returns the member that has one of the peer URLs, or nil.
func (r Roster) memberAt(urls []string) *pb.Member {
	for _, m := range r.Members {
		if slices.ContainsFunc(m.PeerURLs, func(u string) bool {
			one, err := etcdapi.PeerURL(u)
			return err == nil && slices.Contains(urls, one)
		}) {
			return m
		}
	}
	return nil
}

func (r Roster) has(id uint64) bool {
	return slices.ContainsFunc(r.Members, func(m *pb.Member) bool { return m.ID == id })
}

// ClientURLs returns one client URL for each member other than except.
func (r Roster) ClientURLs(except uint64) (urls []string) {
	for _, m := range r.Members {
		if m.ID != except && len(m.ClientURLs) > 0 {
			urls = append(urls, m.ClientURLs[0])
		}
	}
	return urls
}

// peerAddresses returns those of all members other than except.
func (r Roster) peerAddresses(except uint64) (addresses []string) {
	for _, m := range r.Members {
		if m.ID != except {
			addresses = append(addresses, addressesOf(m.PeerURLs)...)
		}
	}
	return addresses
}
