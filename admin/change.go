package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
	"github.com/balsa-raft/balsa/internal/host/discovery"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/node/process"
)

// errAgain means that an attempt has to be repeated with a newer view of the group.
var errAgain = &failure{}

// change applies q.Change. It is idempotent.
func (m *member) change(ctx context.Context, q request, g node.Group) *failure {
	for hasTried := false; ; hasTried = true {
		// The local view may predate a change that the operator has seen complete on another member.
		_, err := g.Read(ctx, balsa.Linearizable)
		switch {
		case g.Err() != nil:
			return publicError(g.Err())
		case err != nil && hasTried:
			return fail(http.StatusGatewayTimeout, "no leader has confirmed the change in time")
		case err != nil:
			return fail(http.StatusServiceUnavailable, "nothing was changed, because member %x reaches no leader "+
				`with a quorum, or has not caught up: run "balsa doctor"`, m.id)
		}
		if f := m.attempt(ctx, q, g); f != errAgain {
			return f
		}
	}
}

// attempt tries a change once. It returns nil also if the members are already as requested, so that a request can be
// repeated.
func (m *member) attempt(ctx context.Context, q request, g node.Group) *failure {
	c, s := q.Change, g.Status()
	id := balsa.NodeID(c.Member)
	i := slices.IndexFunc(s.Members, func(listed node.Member) bool { return listed.ID == id })
	switch {
	case c.Action == adminapi.Add && i < 0:
		return m.add(ctx, q, g, s)
	case c.Action == adminapi.Add:
		return checkRepeated(c, s.Members[i])
	case c.Action == adminapi.Remove && i < 0:
		return nil
	case i < 0:
		return fail(http.StatusConflict, `there is no member %x: see "balsa members"`, id)
	case c.Action == adminapi.Remove:
		return m.remove(ctx, q, g, s, i)
	case c.Action == adminapi.Promote && s.Members[i].Promoting:
		return fail(http.StatusConflict, "member %x is promoted automatically once it has caught up: start it", id)
	case c.Action == adminapi.Promote && !s.Members[i].Learner:
		return nil
	case c.Action == adminapi.Promote:
		s.Members[i].Learner = false
		return submit(ctx, g, s, node.Change{Ready: true, Force: c.Force})
	case c.Action == adminapi.MoveLeader:
		return m.moveLeader(ctx, q, g, s)
	}
	return fail(http.StatusBadRequest, "there is no action %q: it may need a later release of Balsa", c.Action)
}

// add returns once the server is a member. It does not wait for the server to start.
func (m *member) add(ctx context.Context, q request, g node.Group, s node.Status) *failure {
	c := q.Change
	added := node.Member{ID: balsa.NodeID(c.Member), Name: c.Name, Address: c.Address, Learner: c.Learner}
	switch {
	case q.Group == 0 && c.Address == "":
		return fail(http.StatusBadRequest, "the new member needs a peer address: pass ID=HOST:PORT")
	case q.Group != 0 && c.Address != "":
		return fail(http.StatusBadRequest, "the member of a group has the address of its host: pass only the ID")
	case q.Group != 0 && !slices.Contains(idsOf(m.first().Status().Members), added.ID):
		return fail(http.StatusConflict, "there is no host %x: first add it without --group", added.ID)
	}
	s.Members = append(s.Members, added)
	return submit(ctx, g, s, node.Change{Begin: true, Force: c.Force})
}

// checkRepeated accepts the addition of a member that exists only if it changes nothing. A mistyped ID would otherwise
// move or demote a running voter.
func checkRepeated(c adminapi.Change, listed node.Member) *failure {
	staysLearner := listed.Learner && !listed.Promoting
	if cmp.Or(c.Address, listed.Address) == listed.Address && c.Learner == staysLearner && !listed.Leaving {
		return nil
	}
	return fail(http.StatusConflict, `member %x exists, at %s: choose an unused ID, or see "balsa members"`, listed.ID,
		listed.Address)
}

func (m *member) remove(ctx context.Context, q request, g node.Group, s node.Status, i int) *failure {
	if q.Change.Force {
		s.Members = slices.Delete(s.Members, i, i+1)
		return submit(ctx, g, s, node.Change{Force: true})
	}
	if m.access.IsHost() && q.Group == 0 {
		if f := m.checkUnused(ctx, s, s.Members[i].ID); f != nil {
			return f
		}
	}
	return publicError(g.RemoveMember(ctx, s.Members[i].ID))
}

// checkUnused fails unless a host is known to be in no group. The others forget the address of a removed host, so each
// of its groups would lose a replica.
func (m *member) checkUnused(ctx context.Context, hosts node.Status, id balsa.NodeID) *failure {
	ctx, cancel := context.WithTimeout(ctx, m.access.RTT.Timeout(diagnosis.ReportTimeout, rtt.Query))
	defer cancel()
	listing := discovery.Next(m.access.Host.Groups(), process.HostsGroup, id, 0).Group
	var addresses []string
	for _, h := range hosts.Members {
		if h.ID != m.id && h.ID != id && h.Incarnation != 0 { // a host that has never started has no groups
			addresses = append(addresses, h.Address)
		}
	}
	var doubt *failure
	for _, reply := range peerquery.AskAll(addresses, func(address string) (peerquery.Group, error) {
		return m.access.PeerAt(ctx, address).NextGroup(hosts.Cluster, id, 0)
	}) {
		listing = cmp.Or(listing, reply.Value.Group)
		if reply.Err != nil {
			doubt = fail(http.StatusConflict, "host %x may be a member of a group on the host at %s, which does not "+
				"respond: start that host, or pass --force", id, reply.Address)
		}
	}
	if listing != 0 {
		return fail(http.StatusConflict, "host %x is a member of group %d: first remove it from each of its groups, "+
			"with --group", id, listing&balsa.GroupIDMax)
	}
	return doubt
}

// submit changes the members to s.Members, which are an edited status.
func submit(ctx context.Context, g node.Group, s node.Status, c node.Change) *failure {
	if s.VotersBefore != nil { // with Apart, a member that it replaces would leave before its successor is ready
		return fail(http.StatusConflict, "the application's own membership change is in progress: try again when "+
			`"balsa members" shows none`)
	}
	c.Members, c.Base, c.Apart = s.Members, s.MembersVersion, true
	err := g.ChangeMembers(ctx, c)
	if rejected, ok := errors.AsType[*balsa.ChangeError](err); ok && rejected.Reason == balsa.ChangeStale {
		return errAgain
	}
	return publicError(err)
}

// moveLeader succeeds only once a read has confirmed the new leader: a transfer also ends if a third member wins.
func (m *member) moveLeader(ctx context.Context, q request, g node.Group, s node.Status) *failure {
	if s.Leader == balsa.NodeID(q.Change.Member) {
		m.markRequested(s.Term)
		return nil
	}
	var a response
	switch q.Kind = askTransfer; s.Leader {
	case 0:
	case m.id:
		a = m.serve(ctx, q)
	default:
		a = m.forward(ctx, s.Leader, q)
	}
	if a.Failure == nil || g.Status().Leader != s.Leader {
		return errAgain
	}
	return a.Failure
}
