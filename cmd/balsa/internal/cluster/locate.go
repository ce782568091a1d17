package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// locator finds a route to each member. It takes the first of these that leads to the member:
//
//  1. The member's advertised client URL.
//  2. One of --endpoints, such as a published port or a tunnel.
//  3. A relay through one of --endpoints: see dial.MetadataMember.
//
// A relay would hide a broken client port. So it replaces only a URL that is not expected to work from here (see
// isOutOfReach), or one that responds but gets no login (see probeURL).
type locator struct {
	client *client.Client
	fetch  fetcher
	given  []func() *memberStatus // each waits for the query of one of --endpoints
}

// fetcher is fetchStatus, or a function that fetches more.
type fetcher func(context.Context, *client.Client, *memberStatus)

var (
	errOtherMember  = errors.New("its advertised client URL leads to another member")
	errOtherCluster = errors.New("its advertised client URL leads to another cluster")
	errNoRelay      = errors.New("another member has responded to the relayed request: add it to --endpoints")
)

// newLocator starts to query the given endpoints.
func newLocator(ctx context.Context, c *client.Client, fetch fetcher) *locator {
	l := &locator{client: c, fetch: fetch}
	for _, at := range givenTargets(c) {
		m := &memberStatus{Endpoint: at.address, at: at, isGiven: true}
		done := make(chan struct{}) // a wait for the mutex of a sync.Once would stop the drills' simulated clock
		go func() {
			fetch(ctx, c, m)
			close(done)
		}()
		l.given = append(l.given, func() *memberStatus {
			<-done
			return m
		})
	}
	return l
}

// locate returns the members in the roster's order, each with its route, and with its status or an error.
func (l *locator) locate(ctx context.Context, r starter.Roster) []*memberStatus {
	all := l.queryAdvertised(ctx, r.Members)
	started := slices.DeleteFunc(slices.Clone(all), func(m *memberStatus) bool { return m.unstarted })
	entry := l.findGiven(func(g *memberStatus) bool { return g.Status.GetHeader().GetClusterId() == r.Cluster })
	if entry == nil {
		return all
	}
	isOutside := true
	for _, m := range started {
		m.sharesURL = slices.ContainsFunc(started, func(o *memberStatus) bool { return o != m && o.at == m.at })
		// A URL that several members advertise, such as localhost:2379, reaches one of them by chance.
		if m.checkRoute(m.member, entry) == nil && !m.sharesURL {
			isOutside = false
		}
	}
	var wait sync.WaitGroup
	for i, m := range all {
		if !m.unstarted {
			wait.Go(func() { all[i] = l.chooseRoute(ctx, m, entry, isOutside) })
		}
	}
	wait.Wait()
	return all
}

// queryAdvertised queries the best URL of each member. It leaves out a member that has a name, but no usable URL.
func (l *locator) queryAdvertised(ctx context.Context, members []*pb.Member) (all []*memberStatus) {
	var wait sync.WaitGroup
	for _, member := range members {
		if unstartedMember(member) {
			all = append(all, &memberStatus{member: member, unstarted: true, Error: unstartedText})
		}
		targets := memberTargets(l.client, member)
		if len(targets) == 0 || targets[0].address == "" {
			continue
		}
		m := &memberStatus{Endpoint: targets[0].address, Name: member.Name, at: targets[0], member: member}
		all = append(all, m)
		switch i := slices.Index(l.client.Endpoints, m.Endpoint); {
		case i >= 0:
			wait.Go(func() { *m = *l.given[i]().as(member) })
		case l.client.WithholdsLogin(m.Endpoint):
			wait.Go(func() { probeURL(ctx, l.client, m) })
		default:
			wait.Go(func() { l.fetch(ctx, l.client, m) })
		}
	}
	wait.Wait()
	return all
}

// findGiven returns the first of --endpoints that has responded and matches, or nil.
func (l *locator) findGiven(matches func(*memberStatus) bool) *memberStatus {
	for _, result := range l.given {
		if g := result(); g.Status != nil && matches(g) {
			return g
		}
	}
	return nil
}

// findMember returns the first of --endpoints that leads to a member of the entry's cluster, or nil.
func (l *locator) findMember(member *pb.Member, entry *memberStatus) *memberStatus {
	return l.findGiven(func(g *memberStatus) bool { return g.checkRoute(member, entry) == nil })
}

// chooseRoute takes the query of a member's advertised URL. entry is a given endpoint of the member's cluster.
func (l *locator) chooseRoute(ctx context.Context, advertised, entry *memberStatus, isOutside bool) *memberStatus {
	member := advertised.member
	if advertised.mayBeMember(entry) {
		if m := l.reroute(ctx, advertised, entry); m != nil {
			return m
		}
		advertised = l.queryWithoutLogin(ctx, advertised)
	}
	cause := advertised.checkRoute(member, entry)
	if cause == nil {
		if advertised.sharesURL && entry.canRelay() { // a load balancer may choose another member the next time
			advertised.at.member = member.ID
		}
		return advertised
	}
	if advertised.header() != nil { // no request for this member may go there
		advertised.at.err = cause
	}
	if advertised.probe != nil {
		advertised.Error = cause.Error()
	}
	isOutOfReach := advertised.isOutOfReach(cause, isOutside)
	m := l.findMember(member, entry)
	switch {
	case m != nil:
		m = m.as(member)
		m.at.member = member.ID
	case !isOutOfReach:
		return advertised
	case entry.canRelay():
		m = l.relay(ctx, member, entry)
	default:
		m = &memberStatus{Endpoint: advertised.Endpoint, Name: member.Name, at: advertised.at, member: member}
		m.Error = cause.Error()
		if !advertised.needsLogin { // that error has the same advice
			m.Error += ": add the member to --endpoints"
		}
	}
	// A load balancer's URL, which all members advertise, works although another member has responded to the probe.
	m.isRerouted = advertised.probe != nil && cause == errOtherMember && m.at.member != 0
	if isOutOfReach {
		m.urlOutOfReach = true
	} else {
		m.brokenURL = advertised
	}
	return m
}

// relay queries a member through the server at entry.
func (l *locator) relay(ctx context.Context, member *pb.Member, entry *memberStatus) *memberStatus {
	m := &memberStatus{Name: member.Name, member: member}
	m.Endpoint = fmt.Sprintf("%s via %s", escape.Line(m.title()), entry.Endpoint)
	m.at = target{name: m.Endpoint, address: entry.at.address, member: member.ID}
	queried := *m
	l.fetch(ctx, l.client, &queried)
	switch {
	case queried.Status == nil: // the rest of the failure describes the entry
		m.Error = queried.Error
	case queried.checkRoute(member, entry) != nil:
		m.Error, m.at.err = errNoRelay.Error(), errNoRelay
	default:
		return &queried
	}
	return m
}

// as returns a copy of an endpoint's query, as that of a member.
func (m *memberStatus) as(member *pb.Member) *memberStatus {
	named := *m
	named.Name, named.member = member.Name, member
	return &named
}

func (m *memberStatus) canRelay() bool { return len(m.incarnations) > 0 }

// checkRoute returns an error unless the query has reached that member of the entry's cluster.
func (m *memberStatus) checkRoute(member *pb.Member, entry *memberStatus) error {
	switch {
	case m.header() == nil:
		return errors.New(m.Error)
	case !m.isInClusterOf(entry):
		return errOtherCluster
	case m.header().GetMemberId() != member.ID:
		return errOtherMember
	}
	return nil
}

func (m *memberStatus) isInClusterOf(other *memberStatus) bool {
	if m.header().GetClusterId() != other.header().GetClusterId() {
		return false
	}
	if len(m.incarnations) == 0 || len(other.incarnations) == 0 {
		return true
	}
	return slices.ContainsFunc(m.incarnations, func(id string) bool { return slices.Contains(other.incarnations, id) })
}

// isOutOfReach reports whether the failed query of an advertised URL shows only where this command runs, and no fault.
// isOutside means that no member's own URL works from here.
func (m *memberStatus) isOutOfReach(cause error, isOutside bool) bool {
	if cause == errOtherMember {
		return true
	}
	isExpectedToWork := m.isGiven && !m.sharesURL
	if !isOutside || isExpectedToWork {
		return false
	}
	// A server at another host's address may be what the cluster's clients reach. One on this host is unrelated.
	return !m.hasFoundServer() || endpoint.IsLocal(endpoint.Of(m.at.address).Address)
}
