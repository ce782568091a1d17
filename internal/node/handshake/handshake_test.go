package handshake

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// membership has a letter for the directory of each member from 1 on: 0 if it is unrecorded, and - for no member.
func membership(index raft.Index, members string) lineage.Membership {
	c := raft.ConfigurationAt{Index: index}
	for i, letter := range members {
		if letter != '-' {
			m := raft.Member{ID: raft.NodeID(i + 1), Suffrage: raft.Voter, Incarnation: uint64(letter - '0')}
			m.Address = fmt.Sprint("host", i%4) // member 5 is at the address of member 1
			c.Members = append(c.Members, m)
		}
	}
	return lineage.MembershipOf(c)
}

// pair is member 1 in directory a, and its peer, member 2 in directory b.
type pair struct {
	peerquery.Responder
	facts       []string
	own, theirs lineage.Membership
	guard       *Guard
	onQuery     func()
	stoppedAs   string
}

// newPair returns the two members. own and theirs are their configurations, as membership spells them. In
//
//	newPair("leader", "a0c", "xby")
//
// member 1 has a leader, lists itself with its directory a, has recorded none for member 2, and c for member 3. The
// peer lists other directories for the members 1 and 3, so the two are from different bootstraps.
//
// facts are words. These are about member 1: alone (it bootstrapped alone), called (the peer has dialed it), empty,
// failed, heeds (other clusters), initial (its configuration is in no log yet), leader (it has one), lost, migrated,
// other-key, rejected (by the peer), replacing, restored and young. These are about the peer: other-cluster,
// other-member, other-migration, peer-leaderless, peer-outdated, rolled-back (it lists directory a again), silent and
// hangs-up.
func newPair(facts, own, theirs string) *pair {
	p := &pair{facts: strings.Fields(facts), own: membership(5, own), theirs: membership(9, theirs), onQuery: func() {}}
	if p.has("initial") {
		p.own.Index = 0
	}
	if p.has("peer-outdated") {
		p.theirs.Index = 4
	}
	start := lineage.Record{Membership: p.own, Alone: p.has("alone")}
	if p.has("migrated") {
		start.Migration.Index = 1
	}
	if p.has("restored") {
		start.Previous = []uint64{8}
	}
	p.guard = NewGuard(p, start)
	return p
}

func (p *pair) has(fact string) bool { return slices.Contains(p.facts, fact) }

func (p *pair) State() State {
	return State{
		Record: lineage.Record{
			Cluster: 7, Member: 1, Incarnation: 'a' - '0', Membership: p.own, HasLeader: p.has("leader"),
			HeedsOtherClusters: p.has("heeds"),
		},
		Err:    map[bool]error{true: host.ErrFailed}[p.has("failed")],
		HasLog: !p.has("empty"), IsReplacing: p.has("replacing"), WasLost: p.has("lost"), IsYoung: p.has("young"),
	}
}

func (p *pair) HasOtherKey(transport.Meeting, raft.Index) bool { return p.has("other-key") }

func (p *pair) IsRejectedBy(raft.NodeID) bool       { return p.has("rejected") }
func (p *pair) BootstrappedTwice(raft.NodeID, bool) { p.stoppedAs = ", stops as a duplicate" }
func (p *pair) Lost(raft.NodeID)                    { p.stoppedAs = ", stops as lost" }
func (p *pair) Supersede(raft.NodeID)               { p.stoppedAs = ", stops as superseded" }

func (p *pair) Describe() lineage.Description {
	r := lineage.Record{
		Cluster: 7, Member: 2, Incarnation: 'b' - '0', Membership: p.theirs, HasLeader: !p.has("peer-leaderless"),
	}
	if p.has("other-member") {
		r.Member = 3
	}
	if p.has("other-cluster") {
		r.Cluster = 8
	}
	if p.has("other-migration") {
		r.Migration.Index = 2
	}
	return r.Description()
}

func (p *pair) Replace(q peerquery.Replace) peerquery.Replacement {
	r := peerquery.Replacement{State: peerquery.Pending, Incarnation: p.Describe().FindID(q.Member).Incarnation}
	if p.has("peer-leaderless") {
		r.State = peerquery.NoLeader
	}
	if p.has("rolled-back") {
		r.Incarnation = 'a' - '0'
	}
	return r
}

func (p *pair) ask(form string) (a wire.HelloReply, _ error) {
	if p.has("silent") || p.has("hangs-up") {
		return a, io.EOF
	}
	p.onQuery()
	a, _ = peerquery.Serve(p, form)
	return a, nil
}

func (p *pair) expect(t *testing.T, want string) {
	t.Helper()
	got := "retries"
	switch err := p.guard.Vet(transport.Meeting{Peer: 2, Called: p.has("called"), Ask: p.ask}); {
	case err == nil:
		got = "connects"
	case errors.Is(err, host.ErrDuplicateBootstrap) && errors.Is(err, transport.ErrRejected):
		got = "rejects"
	}
	if got += p.stoppedAs; got != want {
		t.Errorf("%v with %+v beside %+v: it %s; want: %s", p.facts, p.own.Members, p.theirs.Members, got, want)
	}
}

// TestVet: each case has the arguments of newPair, and what member 1 does with the connection.
func TestVet(t *testing.T) {
	for _, test := range [][4]string{
		{"alone called", "a", "xb", "rejects, stops as a duplicate"},
		{"alone", "a", "xb", "rejects"},
		{"alone called", "a0", "a0", "connects"},
		{"alone called failed", "a0", "a0", "retries"},
		{"alone called silent", "a0", "a0", "retries"},
		{"alone silent", "a0", "a0", "retries"},
		{"alone called other-member", "a", "xb", "retries"},
		{"alone called other-cluster", "a", "xb", "retries"},
		{"alone other-member", "a", "xb", "connects"},

		{"", "a0c", "xby", "rejects, stops as a duplicate"},
		{"called", "a0c", "xby", "rejects, stops as a duplicate"},
		{"", "a0c", "-by", "rejects"},
		{"leader", "a0c", "-by", "rejects, stops as a duplicate"},
		{"", "a0c", "abc", "connects"},
		{"", "000", "xby", "connects"}, // the peer rejects it, which tells it that its directory is lost
		{"lost", "a0c", "xby", "connects"},
		{"replacing", "a0c", "xby", "connects"},
		{"restored", "a0c", "xby", "connects"},
		{"other-member", "a00", "xby", "connects"},
		{"silent", "a0c", "xby", "retries"},
		{"silent called", "a0c", "xby", "connects"},
		{"silent", "000", "000", "connects"},
		{"migrated", "a0c", "xby", "rejects"},
		{"migrated other-migration", "000", "000", "rejects"},
		{"migrated silent empty", "000", "000", "retries"},
		{"migrated other-migration empty", "000", "000", "rejects"},
		{"migrated silent", "000", "000", "connects"},

		{"rejected", "axy", "0bc", "rejects"},
		{"rejected hangs-up", "axy", "0bc", "connects"},
		{"rejected other-cluster", "abc", "xbc", "connects"},
		{"rejected other-member", "axy", "0bc", "connects"},
		{"rejected", "abc", "xbc", "connects, stops as superseded"},
		{"rejected", "abc", "abc", "connects"},
		{"", "abc", "xbc", "connects"},
		{"rejected called", "abc", "xbc", "connects"},
		{"rejected leader", "abc", "xbc", "connects"},
		{"rejected empty", "abc", "xbc", "connects"},
		{"rejected replacing", "abc", "xbc", "connects"},
		{"rejected peer-leaderless", "abc", "xbc", "connects"},
		{"rejected rolled-back", "abc", "xbc", "connects"},
		{"rejected peer-outdated", "abc", "xbc", "connects"},

		{"rejected other-key", "abc", "abc", "connects, stops as superseded"},
		{"rejected other-key", "abc", "0bc", "connects"},
		{"rejected other-key", "abc", "-bc", "connects"},
		{"rejected other-key peer-outdated", "abc", "abc", "connects"},
		{"rejected other-key leader", "abc", "abc", "connects"},
		{"rejected other-key replacing", "abc", "abc", "connects"},

		{"rejected restored", "000", "xbc", "connects, stops as superseded"},
		{"rejected migrated", "000", "xbc", "connects, stops as superseded"},
		{"rejected", "000", "xbc", "connects"}, // the start of the log, on a member that was added again
		{"rejected restored", "a0c", "xby", "connects"},
		{"rejected restored", "000", "0bc", "connects"},
		{"rejected restored peer-leaderless", "000", "xbc", "connects"},
		{"rejected restored peer-outdated", "000", "xbc", "connects"},
		{"rejected restored other-cluster", "000", "xbc", "connects"},
	} {
		newPair(test[0], test[1], test[2]).expect(t, test[3])
	}
}

// TestChangeDuringQuery: a member decides by its state after the query, which can take seconds.
func TestChangeDuringQuery(t *testing.T) {
	p := newPair("alone called", "0", "00")
	p.onQuery = func() { p.own = p.theirs }
	p.expect(t, "connects")

	p = newPair("alone called", "a", "xb")
	p.onQuery = p.guard.NotAlone
	p.expect(t, "rejects")

	p = newPair("", "a0c", "xby")
	p.facts = []string{"replacing"} // since the guard was created
	p.expect(t, "connects")

	p = newPair("", "000", "xby")
	p.onQuery = func() { p.own = membership(5, "abc") } // its cluster bootstraps, and records the survivor
	p.expect(t, "rejects, stops as a duplicate")
}

// TestVerifiedOnce: only a response ends the checks of an initial voter. After it, that voter cannot stop this member.
func TestVerifiedOnce(t *testing.T) {
	for first, want := range map[string]string{
		"": "connects", "replacing": "connects",
		"silent called": "rejects, stops as a duplicate", "hangs-up called": "rejects, stops as a duplicate",
	} {
		p := newPair(first, "a0c", "000")
		p.expect(t, "connects")
		p.facts, p.theirs = nil, membership(9, "xby")
		p.expect(t, want)
	}
}

// TestOnlyInitialVotersAreVerified: a learner that has never started cannot be the survivor of a quorum.
func TestOnlyInitialVotersAreVerified(t *testing.T) {
	p := newPair("", "a0c", "xby")
	p.own.Members[1].Suffrage = raft.Learner
	p.guard = NewGuard(p, lineage.Record{Membership: p.own})
	p.expect(t, "connects")
}
