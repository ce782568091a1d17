package handshake

import (
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/internal/network/transport"
)

// meet vets the peer, whose address has a server with or without a member's key.
func (p *pair) meet(hasKey bool) error {
	isMember := func() bool { return hasKey }
	return p.guard.Vet(transport.Meeting{Peer: 2, Called: p.has("called"), Ask: p.ask, IsMember: isMember})
}

// TestOnlyAMemberStopsAMember: a server without a key gives the same responses as one that would.
func TestOnlyAMemberStopsAMember(t *testing.T) {
	for _, test := range [][3]string{
		{"alone called", "a", "xb"},
		{"", "a0c", "xby"},
		{"leader", "a0c", "-by"},
		{"rejected", "abc", "xbc"},
		{"rejected other-key", "abc", "abc"},
		{"called leader", "a-cd", "xbyz"},
		{"called empty initial", "0-00", "xbyz"},
		{"called empty initial", "0-00", "-b--x"},
	} {
		member, keyless := newPair(test[0], test[1], test[2]), newPair(test[0], test[1], test[2])
		memberErr, keylessErr := member.meet(true), keyless.meet(false)
		if member.stoppedAs == "" || keyless.stoppedAs != "" || keyless.guard.isLost.Load() {
			t.Errorf("%q: beside a member%s; beside a keyless peer%s", test, member.stoppedAs, keyless.stoppedAs)
		}
		if errors.Is(memberErr, transport.ErrRejected) && !errors.Is(keylessErr, transport.ErrRejected) {
			t.Errorf("%q: a member is rejected, and a keyless peer gets %v", test, keylessErr)
		}
	}
}

// TestKeylessPeerVerifiesNoVoter: otherwise the survivor of an earlier bootstrap would no longer stop this member.
func TestKeylessPeerVerifiesNoVoter(t *testing.T) {
	for hasKey, want := range map[bool]string{true: "connects", false: "rejects, stops as a duplicate"} {
		p := newPair("", "a0c", "000")
		if err := p.meet(hasKey); err != nil {
			t.Error(err)
		}
		p.theirs = membership(9, "xby")
		p.expect(t, want)
	}
}

// TestYoungClusterYieldsWithoutAKey: only while it has its initial members, and only as a duplicate bootstrap.
func TestYoungClusterYieldsWithoutAKey(t *testing.T) {
	for _, test := range []struct {
		facts, own, theirs string
		change             uint64
		stops              bool
	}{
		{"alone called", "a", "xb", 0, true},
		{"alone called", "a", "xb", 1, true}, // it has only added a learner
		{"", "a0c", "xby", 0, true},
		{"called leader", "a-cd", "xbyz", 0, true},

		{"alone", "a", "xb", 0, false},
		{"", "a0c", "xby", 1, false},
		{"called leader", "a-cd", "xbyz", 1, false},
		{"called leader restored", "a-cd", "xbyz", 0, false},
		{"called empty initial", "0-00", "-b--x", 0, false},
		{"rejected", "abc", "xbc", 0, false},
	} {
		p := newPair("young "+test.facts, test.own, test.theirs)
		p.own.Change = test.change
		if p.meet(false); (p.stoppedAs != "") != test.stops {
			t.Errorf("%+v: it connects or rejects%s", test, p.stoppedAs)
		}
	}
}
