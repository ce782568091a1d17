package bootstrap

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/network/dial"
	"github.com/balsa-raft/balsa/server"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// cluster is an existing cluster. It is queried at the client addresses of its servers.
type cluster struct {
	endpoints []string // those of Config.Join
	timeout   time.Duration
	tls       func(host string) *tls.Config
	options   []grpc.DialOption
}

// toJoin returns the cluster that this server joins. After a failed call, it starts with the next endpoint: hosts that
// are down, or a member without a quorum, would otherwise use up the timeout of every attempt.
func (s *starter) toJoin(timeout time.Duration) cluster {
	first := s.failedCalls % max(len(s.Join), 1)
	return cluster{slices.Concat(s.Join[first:], s.Join[:first]), timeout, s.JoinTLS, s.JoinOptions}
}

func (c cluster) dial(ctx context.Context, endpoint string) (*grpc.ClientConn, error) {
	return dial.Dialer{Timeout: min(dialTimeout, c.timeout), TLS: c.tls}.Endpoint(ctx, endpoint, c.options...)
}

const dialTimeout = 2 * time.Second

// Roster is the member list of a cluster, as one of its servers reports it to clients.
type Roster struct {
	Cluster uint64
	Members []*pb.Member
	IsBalsa bool // false for etcd
}

// AskRoster fetches the member list over conn.
func AskRoster(ctx context.Context, conn *grpc.ClientConn) (Roster, error) {
	var header metadata.MD
	r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true}, grpc.Header(&header))
	return Roster{r.GetHeader().GetClusterId(), r.GetMembers(), len(header.Get(server.MetadataVersion)) > 0}, err
}

// members fetches the member list.
func (c cluster) members(ctx context.Context) (r Roster, err error) {
	err = c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		r, err = AskRoster(ctx, conn)
		return err
	})
	return r, err
}

// add adds a member at these URLs.
func (c cluster) add(ctx context.Context, peerURLs []string) (added *pb.MemberAddResponse, err error) {
	err = c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		var trailer metadata.MD
		var err error
		request := &pb.MemberAddRequest{PeerURLs: peerURLs}
		added, err = pb.NewClusterClient(conn).MemberAdd(ctx, request, grpc.Trailer(&trailer))
		if reason := strings.Join(trailer.Get(server.MetadataReason), "; "); err != nil && reason != "" {
			s := status.Convert(err)
			err = status.Error(s.Code(), s.Message()+": "+reason)
		}
		return err
	})
	return added, err
}

// peerAddresses returns the peer addresses that the servers advertise. It queries all of them, and needs no leader.
func (c cluster) peerAddresses(ctx context.Context) (all []string) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	found := make(chan []string, len(c.endpoints))
	for _, endpoint := range c.endpoints {
		go func() {
			var header metadata.MD
			if conn, err := c.dial(ctx, endpoint); err == nil {
				// An error leaves the header empty.
				pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.Header(&header))
				conn.Close()
			}
			found <- header.Get(server.MetadataPeerAddress)
		}()
	}
	for range c.endpoints {
		all = append(all, <-found...)
	}
	return all
}

// unreachableError is the error if none of the servers could be reached.
type unreachableError struct{ failures []string }

func (e *unreachableError) Error() string {
	return fmt.Sprintf("cannot reach %s (--join needs the client URLs of running members)",
		strings.Join(e.failures, "; "))
}

// call tries the endpoints in turn until one serves the call.
func (c cluster) call(ctx context.Context, do func(ctx context.Context, conn *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var failures []string
	var last error
	for _, endpoint := range c.endpoints {
		conn, err := c.dial(ctx, endpoint)
		if err != nil {
			failures = append(failures, err.Error())
			continue
		}
		err = do(ctx, conn)
		conn.Close()
		// A learner, or a server without a leader, rejects the call with no effect, so another server may be tried.
		if !isOneOf(err, rpctypes.ErrGRPCNotSupportedForLearner, rpctypes.ErrGRPCNoLeader) {
			return err
		}
		last = err
	}
	if last != nil {
		return last
	}
	slices.Sort(failures) // or each attempt would have a new error, and be logged
	return &unreachableError{failures}
}

// isOneOf reports whether err came from a server and has the text of one of these etcd errors.
func isOneOf(err error, of ...error) bool {
	if err == nil {
		return false
	}
	message := status.Convert(err).Message()
	return slices.ContainsFunc(of, func(e error) bool { return strings.HasPrefix(message, rpctypes.ErrorDesc(e)) })
}

// isTransient reports whether a call's error is temporary, or the call may have succeeded.
func isTransient(err error) bool {
	var none *unreachableError
	if errors.As(err, &none) {
		return true
	}
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded ||
		isOneOf(err, rpctypes.ErrGRPCMemberNotEnoughStarted, rpctypes.ErrGRPCUnhealthy, rpctypes.ErrGRPCPeerURLExist)
}

// memberAt returns the member that has one of the peer URLs, or nil.
func (r Roster) memberAt(urls []string) *pb.Member {
	for _, m := range r.Members {
		if slices.ContainsFunc(m.PeerURLs, func(u string) bool {
			one, err := server.PeerURL(u)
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
