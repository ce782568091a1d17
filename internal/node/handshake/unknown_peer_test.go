package handshake

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
)

// In these tests the own cluster has the members 1, 3 and 4, and so does not know the peer.

func TestUnknownPeer(t *testing.T) {
	for _, test := range [][4]string{
		{"called leader", "a-cd", "xbyz", "rejects, stops as a duplicate"},
		{"called leader", "a-c0", "xbyz", "rejects, stops as a duplicate"},
		{"called leader", "a-cd", "xb", "rejects, stops as a duplicate"},
		{"called leader", "a-cd", "-b--x", "rejects, stops as a duplicate"},
		{"called leader peer-leaderless", "a-cd", "xbyz", "rejects"},
		{"called leader rolled-back", "a-cd", "xbyz", "rejects"},
		{"called", "a-cd", "xbyz", "rejects"},
		{"called leader", "a-cd", "abcd", "connects"},
		{"called leader", "a-cd", "xbcd", "connects"},
		{"called leader", "a-cd", "-b", "connects"},
		{"called leader", "x-cd", "abyz", "connects"},
		{"leader", "a-cd", "xbyz", "connects"},
		{"called leader failed", "a-cd", "xbyz", "connects"},
		{"called leader restored", "a-cd", "xbyz", "connects"},
		{"called leader migrated", "a-cd", "xbyz", "connects"},
		{"called leader other-member", "a-cd", "xbyz", "connects"},
		{"called leader other-cluster", "a-cd", "xbyz", "connects"},
		{"called leader other-cluster heeds", "a-cd", "xbyz", "rejects, stops as a duplicate"},
		{"called leader other-cluster heeds", "a-cd", "0byz", "connects"},
		{"called leader other-cluster heeds", "a-cd", "-b--x", "connects"},
		{"called leader other-cluster heeds peer-leaderless", "a-cd", "xbyz", "rejects"},
		{"called empty initial other-cluster heeds", "0-00", "xbyz", "connects"}, // no replacement would help
		{"called leader silent", "a-cd", "xbyz", "connects"},
		{"called leader hangs-up", "a-cd", "xbyz", "connects"},

		{"called empty initial peer-leaderless", "0-00", "xbyz", "connects, stops as lost"},
		{"called empty initial peer-leaderless", "0-00", "-b--x", "rejects, stops as a duplicate"},
		{"called empty initial other-member", "0-00", "xbyz", "connects"},
		{"called empty initial", "0-00", "0byz", "connects"},
		{"called empty initial", "0-00", "-byzx", "connects"},
		{"called leader initial replacing", "0-00", "xb", "connects"},
	} {
		newPair(test[0], test[1], test[2]).expect(t, test[3])
	}
}

// TestPeerWithoutALeader: it stops a cluster that has just bootstrapped, and none that has been running.
func TestPeerWithoutALeader(t *testing.T) {
	for age, want := range map[time.Duration]string{
		newDirectoryTime - time.Second: "rejects, stops as a duplicate", newDirectoryTime: "rejects",
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair("empty initial", "0-00", "xbyz")
			time.Sleep(age)
			p.facts, p.own = []string{"called", "leader", "peer-leaderless"}, membership(5, "a-cd")
			p.expect(t, want)
		})
	}
}

// TestReview: a member stops as soon as it has a leader, and also after the others have stopped before it.
func TestReview(t *testing.T) {
	p := newPair("called", "a-cd", "xbyz")
	p.expect(t, "rejects")
	p.facts = append(p.facts, "leader")
	if p.guard.Review(); p.stoppedAs == "" {
		t.Error("it serves until the next dial")
	}

	p = newPair("called", "a-cd", "xbyz") // it has never had a leader
	p.guard.Review()
	p.expect(t, "rejects")

	p = newPair("leader", "a-cd", "xbyz")
	p.guard.Review()
	p.facts = []string{"called"}
	p.expect(t, "rejects, stops as a duplicate")
}

// TestLostMemberAvoidsABootstrap: it connects only to initial members that know of its lost directory.
func TestLostMemberAvoidsABootstrap(t *testing.T) {
	p := newPair("called empty initial", "0-00", "xbyz")
	p.expect(t, "connects, stops as lost")
	p.facts = append(p.facts, "replacing")
	for theirs, wantsError := range map[string]bool{"0-00": true, "0-yz": true, "xbyz": false} {
		p.theirs = membership(9, theirs)
		if err := p.guard.Vet(transport.Meeting{Peer: 3, Ask: p.ask}); (err != nil) != wantsError {
			t.Errorf("beside %s: %v", theirs, err)
		}
	}
}

// TestWhomALostMemberAsks: a member with a log, and a peer that is unknown or silent, are left to the handshake.
func TestWhomALostMemberAsks(t *testing.T) {
	for _, test := range []struct {
		facts string
		peer  raft.NodeID
	}{{"replacing", 3}, {"empty replacing", 2}, {"empty replacing silent", 3}} {
		p := newPair("called empty initial", "0-00", "xbyz")
		p.expect(t, "connects, stops as lost")
		p.facts, p.theirs = strings.Fields(test.facts), membership(9, "0-00")
		if err := p.guard.Vet(transport.Meeting{Peer: test.peer, Ask: p.ask}); err != nil {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

// TestMisdirectedHello: the real cluster dials the address for another member, so the transport rejects its hello.
func TestMisdirectedHello(t *testing.T) {
	p := newPair("leader", "a-cd", "-b--x")
	if p.guard.VetMisdirected(transport.Meeting{Peer: 2, Called: true, Ask: p.ask}); p.stoppedAs == "" {
		t.Error("the second cluster keeps serving")
	}
}

// TestStateAfterAnUnknownPeerResponds: the member has got a log meanwhile, so it has not lost its directory.
func TestStateAfterAnUnknownPeerResponds(t *testing.T) {
	p := newPair("called empty initial", "0-00", "xbyz")
	p.onQuery = func() { p.facts, p.own = []string{"called"}, membership(5, "a-cd") }
	p.expect(t, "rejects, stops as a duplicate")
}
