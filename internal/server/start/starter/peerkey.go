package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/keyrequest"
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

// authorizeKey implements peerkey.Authorizer. If the server's settings are the cause of an error, that wraps
// condition.ErrNoLogin, ErrNoClientCert or ErrNoPeer.
func (s *starter) authorizeKey(
	ctx context.Context, member raft.NodeID, own *peerkey.Secret, peers map[string]peerkey.Key,
) (err error) {
	if len(s.JoinEndpoints) > 0 {
		err = s.requestKeyAsClient(ctx, s.JoinEndpoints, member, own.Key)
	} else {
		err = s.requestKeyOfPeers(ctx, member, own, peers)
	}
	switch err = withCertificateCause(err); {
	case errors.Is(err, condition.ErrNoClientCert):
	case errors.As(err, new(*unreachableError)):
		return fmt.Errorf("%w: %w", condition.ErrNoPeer, err)
	case isLoginRejected(err):
		return noLogin(err)
	}
	return err
}

func isLoginRejected(err error) bool {
	return needsRoot(err) || etcdapi.IsError(err, etcdapi.ErrPasswordForNone)
}

func noLogin(rejection error) error {
	return fmt.Errorf("%w: %s", condition.ErrNoLogin, status.Convert(rejection).Message())
}

// statusIn returns the error of a call that err wraps, or nil.
func statusIn(err error) error {
	found, _ := errors.AsType[interface {
		error
		GRPCStatus() *status.Status
	}](err)
	return found
}

// withCertificateCause wraps condition.ErrNoClientCert around an error that a certificate has caused.
func withCertificateCause(err error) error {
	none, isUnreachable := errors.AsType[*unreachableError](err)
	switch {
	case isUnreachable && none.isAboutCertificate():
		return fmt.Errorf("%w: %w", condition.ErrNoClientCert, err)
	case etcdapi.IsOrExtendsError(err, keyrequest.ErrCertificate):
		return fmt.Errorf("%w: %s", condition.ErrNoClientCert, status.Convert(err).Message())
	}
	return err
}

// requestKeyAsClient asks at the first of some client URLs that responds.
func (s *starter) requestKeyAsClient(
	ctx context.Context, endpoints []string, member raft.NodeID, key peerkey.Key,
) error {
	c := s.toJoin(s.joinTimeout())
	c.endpoints, c.certified = endpoints, nil // a peer that had accepted this server's certificate would ask for no key
	_, at, err := c.members(ctx)
	if err != nil {
		return err
	}
	return c.call(ctx, at, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		if s.isDryRun { // it needs the same permission, and changes nothing
			_, err = pb.NewAuthClient(conn).UserList(ctx, &pb.AuthUserListRequest{})
			return err
		}
		ctx = metadata.AppendToOutgoingContext(ctx, peerkey.Metadata, string(key))
		_, err = pb.NewClusterClient(conn).MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: uint64(member)})
		return err
	})
}

var errNoNamedPeer = fmt.Errorf("%w: a login goes only to a member of --initial-cluster that the others confirm",
	condition.ErrNoPeer)

// requestKeyOfPeers asks at the peer ports. A certificate is no secret, so any member may get that.
func (s *starter) requestKeyOfPeers(
	ctx context.Context, member raft.NodeID, own *peerkey.Secret, peers map[string]peerkey.Key,
) error {
	request := keyrequest.Request{Member: uint64(member), IsDryRun: s.isDryRun}
	if s.JoinTLS != nil {
		if err := request.Sign(s.JoinTLS(""), own.Key); err != nil {
			return fmt.Errorf("%w: %w", condition.ErrNoClientCert, err)
		}
	}
	all := slices.Sorted(maps.Keys(peers))
	named := slices.DeleteFunc(slices.Clone(all), func(address string) bool { return !s.namesPeer(address) })
	switch {
	case len(named) > 0:
		if l := s.JoinLogin; l != nil {
			request.User, request.Password = l.User, l.Password
		}
		return s.requestKeyInTurn(ctx, named, peers, own, request)
	case len(all) == 0:
		return errNoNamedPeer
	}
	err := s.requestKeyInTurn(ctx, all, peers, own, request)
	if needsRoot(err) && s.JoinLogin.DialOptions() != nil {
		return errNoNamedPeer
	}
	return err
}

func (s *starter) namesPeer(address string) bool {
	//mutant:true login-goes-to-an-unnamed-peer
	return slices.Contains(addressesOf(s.OtherPeerURLs()), address)
}

// requestKeyInTurn tries one member after another. It returns a rejection rather than a temporary error.
func (s *starter) requestKeyInTurn(
	ctx context.Context, addresses []string, keys map[string]peerkey.Key, own *peerkey.Secret, r keyrequest.Request,
) (failure error) {
	var old []string
	for _, address := range addresses {
		switch err := s.requestKeyAt(ctx, address, keys[address], own, r); {
		case err == nil, isLoginRejected(err): // all members have the same users
			return err
		case err == peerquery.ErrNoKeyRequests:
			old = append(old, address)
		case failure == nil || isTransient(failure):
			failure = err
		}
	}
	if endpoints := s.loginEndpoints(ctx, old); len(endpoints) > 0 {
		return s.requestKeyAsClient(ctx, endpoints, raft.NodeID(r.Member), own.Key)
	}
	return cmp.Or(failure, errNoEndpoint)
}

func (s *starter) requestKeyAt(
	ctx context.Context, address string, confirmed peerkey.Key, own *peerkey.Secret, r keyrequest.Request,
) error {
	ctx, cancel := context.WithTimeout(ctx, s.joinTimeout())
	defer cancel()
	conn, err := peerquery.DialWithKey(ctx, s.PeerDialer(s.RTT()), own, address, confirmed)
	if err == peerquery.ErrNoKeyRequests {
		return err
	} else if err != nil {
		return status.Errorf(codes.Unavailable, "%s: %v", address, err)
	}
	defer conn.Close()
	return keyrequest.Send(ctx, conn, r)
}
