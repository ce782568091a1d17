package starter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/server/instance"
	"github.com/balsa-raft/balsa/raft"
)

// peerKeys returns the key with which this server starts or replaces a directory. A replacement keeps the old
// directory's key if that is readable, and then needs no login.
func (s *starter) peerKeys(dir *datadir.Locked) instance.PeerKeys {
	if dir != nil {
		if seed, isFound, _ := datadir.ReadPeerKey(dir, dir.Dir); isFound { // the node reports the error
			s.secret = peerkey.NewSecret(seed)
		}
	}
	if s.secret == nil {
		s.secret = peerkey.NewSecret(peerkey.NewSeed())
	}
	return instance.PeerKeys{Secret: s.secret, Authorize: s.authorizeKey}
}

// peersRequireKeys reports whether a server at one of the addresses does. An empty member would otherwise take its log
// from the first process that dials it.
func (s *starter) peersRequireKeys(ctx context.Context, addresses []string) bool {
	requires := func(r survey.Reply) bool { return r.RequiresKeys && r.Cluster == s.Cluster() }
	_, isRequired := s.survey(ctx, survey.Config{IsEnough: requires}, s.own(), addresses).Find(requires)
	return isRequired
}

var errLoginRejected = errors.New("the cluster has rejected this server")

var errNoEndpoint = errors.New("no member of --initial-cluster has a client URL that is safe for a login: set --join " +
	"to the client URLs of the members")

// authorizeKey implements peerkey.Settings.Authorize, with the login of --join.
func (s *starter) authorizeKey(ctx context.Context, member raft.NodeID, key peerkey.Key, peers []string) error {
	c := s.toJoin(s.joinTimeout())
	c.certified = nil // a peer that had accepted this server's certificate would ask for no key
	if len(c.endpoints) == 0 {
		c.endpoints = s.loginEndpoints(ctx, peers)
	}
	if len(c.endpoints) == 0 {
		return errNoEndpoint
	}
	_, at, err := c.members(ctx)
	if err == nil {
		ctx = metadata.AppendToOutgoingContext(ctx, peerkey.Metadata, string(key))
		err = c.call(ctx, at, func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := pb.NewClusterClient(conn).MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: uint64(member)})
			return err
		})
	}
	if needsRoot(err) {
		return fmt.Errorf("%w: %w", errLoginRejected, adviseOnLogin(err))
	}
	return err
}

// loginEndpoints returns the client URLs of the members at some peer addresses, as far as a password may go there: the
// settings must name the peer, and the URL must have TLS or the same host.
func (s *starter) loginEndpoints(ctx context.Context, peers []string) (endpoints []string) {
	for _, peer := range peers {
		if !slices.Contains(addressesOf(s.OtherPeerURLs()), peer) {
			continue
		}
		for _, u := range s.clientURLsAt(ctx, peer) {
			//mutant:true login-goes-to-an-advertised-host
			if endpoint.IsSecure(u) || hostOf(addressOf(u)) == hostOf(peer) {
				endpoints = append(endpoints, u)
			}
		}
	}
	return endpoints
}

// hostOf returns "" for a socket file.
func hostOf(address string) string {
	if endpoint.IsSocket(address) {
		return ""
	}
	host, _, _ := net.SplitHostPort(address)
	return host
}

// membersBytesMax bounds the response to GET /members. A longer one counts as none.
const membersBytesMax = 1 << 20

// clientURLsAt returns the client URLs of the member at a peer address, or none after an error.
func (s *starter) clientURLsAt(ctx context.Context, peer string) []string {
	ctx, cancel := context.WithTimeout(ctx, s.askTimeout())
	defer cancel()
	dial := func(context.Context, string, string) (net.Conn, error) {
		return s.PeerDialer(s.RTT()).Connect(ctx, peer)
	}
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://balsa/members", nil) // the URL is valid
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	var members []struct{ PeerURLs, ClientURLs []string }
	json.NewDecoder(io.LimitReader(response.Body, membersBytesMax)).Decode(&members) // an error leaves it empty
	for _, m := range members {
		if slices.Contains(addressesOf(m.PeerURLs), peer) {
			return m.ClientURLs
		}
	}
	return nil
}
