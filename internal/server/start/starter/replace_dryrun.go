package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/raft"
)

// dryRun takes the steps of an empty server with this member's settings, up to the first one that would change the
// cluster. It returns a nil error if all succeed. missing is empty if the error does not show a fault of the settings.
// connected are the members that this one is connected to.
func (m *Member) dryRun(
	ctx context.Context, st node.Status, connected []node.Member,
) (missing condition.Kind, _ error) {
	s := m.start.asEmpty(ctx, st, connected)
	if missing, err := s.keepUsefulEndpoints(ctx, st, m.ClientURLs()); err != nil {
		return missing, err
	}
	r, err := s.ask(ctx)
	if err != nil || r.peers != startup.Known || r.member != uint64(st.ID) || r.cluster != st.Cluster {
		return s.explainResponse(r, err, st.Cluster)
	}
	s.configureExisting(r.cluster, r.member)
	if err := s.checkOwnAddress(ctx, datadir.Empty); err != nil {
		return "", err
	}
	config, hasAsked := s.replaceConfig(nil), false
	// Config.Seek would find only members, and each of its calls without a login is an entry in an audit log.
	config.Seek = func(context.Context) []string { return append(s.others(), s.callers()...) }
	config.PeerKeys.Authorize = func(
		ctx context.Context, id raft.NodeID, _ *peerkey.Secret, peers map[string]peerkey.Key,
	) error {
		hasAsked = true
		// A replacement has to trust the majority of those that respond. This member knows their keys.
		maps.DeleteFunc(peers, func(_ string, key peerkey.Key) bool {
			hasKey := func(o node.Member) bool { return peerkey.PinOf(o.Name).Key == key }
			//mutant:false dry-run-trusts-any-majority
			return !slices.ContainsFunc(st.Members, hasKey)
		})
		return s.authorizeKey(ctx, id, m.start.secret, peers)
	}
	switch err := node.TryReplace(ctx, config); {
	case err != nil:
		return missingIn(err), err
	case m.NeedsPeerKey() && !hasAsked:
		return "", errors.New("no other member has asked for a peer key yet")
	}
	return "", nil
}

// missingIn returns what an error of authorizeKey says that the settings lack, or "".
func missingIn(err error) condition.Kind {
	if kind := condition.Replacing.Refine(err); kind != condition.Replacing {
		return kind
	}
	return ""
}

// asEmpty returns a starter that has the settings of this one, an empty data directory, and no port.
func (s *starter) asEmpty(ctx context.Context, st node.Status, connected []node.Member) *starter {
	dry := &starter{Settings: new(*s.Settings), Deps: s.Deps, lostAfter: s.lostAfter, isDryRun: true, checked: true}
	dry.Logger = slog.New(slog.DiscardHandler)
	if l := s.JoinLogin; l != nil { // a token could outlast its password
		dry.JoinLogin = &dial.Login{User: l.User, Password: l.Password}
	}
	dry.bootstrap.since = time.Now() // the first queries of a start have a short timeout, and later ones decide
	dry.step.State.Kind = datadir.Empty
	dry.step.Settings = startup.Settings{Mode: s.mode(), AutoReplace: true, Replica: s.Replica, WasMember: true}
	var callers []survey.Caller
	// A sole initial member that does not listen for its previous peers bootstraps before they dial.
	if s.Joins() || len(s.OtherPeerURLs()) > 0 || s.previousPeerWait() > 0 {
		for _, o := range connected {
			callers = append(callers, survey.Caller{Cluster: st.Cluster, From: o.ID, To: st.ID, Address: o.Address})
		}
	}
	dry.ports = waiting.NewPorts(dry.Settings, dry.Deps, nil)
	dry.waiter = dry.ports.NewDryWaiter(ctx, callers)
	return dry
}

// keepUsefulEndpoints removes the URLs of --join at which this member responds, or another cluster, which must not get
// the login. It fails if none is left.
func (s *starter) keepUsefulEndpoints(ctx context.Context, st node.Status, ownURLs []string) (condition.Kind, error) {
	c := s.toJoin(s.joinTimeout())
	c.options = nil
	var own, foreign, others []string
	for _, url := range c.endpoints {
		var responder *pb.ResponseHeader
		_ = c.callAsClient(ctx, url, func(ctx context.Context, conn *grpc.ClientConn) error {
			r, err := pb.NewAuthClient(conn).AuthStatus(ctx, &pb.AuthStatusRequest{}) // it needs no login
			responder = r.GetHeader()
			return err // the next step reports it
		})
		switch {
		//mutant:false dry-run-logs-in-at-another-cluster
		case responder != nil && responder.ClusterId != st.Cluster:
			foreign = append(foreign, url)
		//mutant:false member-replaces-itself-through-itself
		case responder.GetMemberId() == uint64(st.ID):
			own = append(own, url)
		default:
			others = append(others, url)
		}
	}
	if s.JoinEndpoints = others; len(others) > 0 || len(own)+len(foreign) == 0 {
		return "", nil
	}
	if len(foreign) > 0 {
		return condition.NoPeer, fmt.Errorf("%w: --join %s is another cluster", condition.ErrNoPeer, foreign[0])
	}
	mayBeBalancer := func(url string) bool {
		isOwn := func(own string) bool { return addressOf(own) == addressOf(url) }
		return !slices.ContainsFunc(ownURLs, isOwn) && !endpoint.IsLocal(addressOf(url))
	}
	if slices.ContainsFunc(own, mayBeBalancer) {
		return "", fmt.Errorf("--join %s has led to this member itself", strings.Join(own, ","))
	}
	return condition.NoPeer, fmt.Errorf("%w: --join names only this member", condition.ErrNoPeer)
}

// explainResponse is for a query after which an empty server would not replace this member.
func (s *starter) explainResponse(r response, err error, cluster uint64) (missing condition.Kind, _ error) {
	cause := cmp.Or(err, r.cause)
	switch rejection := statusIn(cause); {
	case isLoginRejected(rejection):
		return condition.NoLogin, noLogin(rejection)
	case errors.Is(cause, condition.ErrNoClientCert):
		return condition.NoClientCert, cause
	case condition.Of(err) == condition.Invalid:
		return condition.Invalid, err
	case err != nil, r.peers == startup.NoQuorum:
		return "", cause
	case r.peers == startup.Unlisted, r.peers == startup.Namesake, r.peers == startup.Known && r.cluster == cluster:
		return condition.Unlisted, fmt.Errorf("the cluster does not list this member at %s", s.firstURL())
	case r.peers == startup.Expected:
		return "", errors.New("the cluster has not recorded this member's data directory yet")
	case r.peers == startup.Silent && cause != nil:
		return condition.NoPeer, fmt.Errorf("%w: %w", condition.ErrNoPeer, cause)
	}
	return condition.NoPeer, fmt.Errorf("%w: an empty server would not find this cluster", condition.ErrNoPeer)
}
