package cluster

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
)

// An advertised URL that gets no login is still tested, because the cluster's clients may depend on it. If it works,
// the member's requests take another route, and the output names the URL as usual.

// probe is the response of a server to a client without a login.
type probe struct {
	header    *pb.ResponseHeader // nil if the request has failed
	hasFailed bool               // in a way that a working URL does not explain
}

// probeURL asks which member is at an endpoint. It uses AuthStatus, which needs no login, and so leaves no refusal in
// the audit log.
func probeURL(ctx context.Context, c *client.Client, m *memberStatus) {
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	err := m.at.client(c).Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		var header metadata.MD
		r, err := pb.NewAuthClient(conn).AuthStatus(ctx, &pb.AuthStatusRequest{}, grpc.Header(&header))
		m.incarnations, m.failure = header.Get(dial.MetadataIncarnations), callFailure(err)
		hasFailed := m.failure == diagnosis.Connected && !etcdapi.IsError(err, rpctypes.ErrGRPCNoLeader)
		m.probe = &probe{header: r.GetHeader(), hasFailed: hasFailed}
		return err
	})
	if err == nil {
		m.Error, m.failure = client.ErrLoginWithheld.Error(), diagnosis.Connected
		return
	}
	m.fail(err)
}

// header returns the identity of the server that the query has reached, or nil.
func (m *memberStatus) header() *pb.ResponseHeader {
	if m.probe != nil {
		return m.probe.header
	}
	return m.Status.GetHeader()
}

// mayBeMember reports whether a server has responded to the probe, and has not turned out to be another one.
func (m *memberStatus) mayBeMember(entry *memberStatus) bool {
	return m.probe != nil && (m.probe.header == nil || m.checkRoute(m.member, entry) == nil)
}

// reroute queries a probed member through one of --endpoints. It returns nil if none leads to the member.
func (l *locator) reroute(ctx context.Context, probed, entry *memberStatus) *memberStatus {
	member := probed.member
	route := l.findMember(member, entry)
	if route == nil && entry.canRelay() {
		route = l.relay(ctx, member, entry)
	}
	if route == nil || route.Status == nil {
		return nil
	}
	m := route.as(member)
	m.Endpoint, m.isGiven, m.isRerouted = probed.Endpoint, false, true
	m.at = target{name: probed.at.name, address: route.at.address, member: member.ID}
	if probed.probe.hasFailed {
		m.brokenURL = probed
	}
	return m
}

// queryWithoutLogin is for a probed member that no endpoint leads to. Some members respond without a login: etcd up to
// 3.6.8 with its status, and one without a quorum with its survey.
func (l *locator) queryWithoutLogin(ctx context.Context, probed *memberStatus) *memberStatus {
	m := &memberStatus{
		Endpoint: probed.Endpoint, Name: probed.Name, at: probed.at, member: probed.member, sharesURL: probed.sharesURL,
	}
	l.fetch(ctx, l.client, m)
	return m
}
