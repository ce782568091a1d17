package keyring

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/raft"
)

// TestWitnesses: member 5 dials with its key, which the own configuration does not have.
func TestWitnesses(t *testing.T) {
	old, added, removed := configuration(5, 1, 2, 3), configuration(8, 1, 2, 3, 5), configuration(9, 1, 2, 3)
	signed := func(cluster uint64, signer raft.NodeID, base raft.Index) raft.ConfigurationAt {
		return edited(added, 5, func(m *raft.Member) {
			m.Name = secrets[signer].Sign(cluster, 5, keyOf(5), base).String()
		})
	}
	two, three := fakePeer{key: 2, knows: added}, fakePeer{key: 3, knows: added}
	selfConfirming := peers{2: {key: stranger, knows: added}}
	for name, test := range map[string]struct {
		own    raft.ConfigurationAt
		leader raft.NodeID
		peers  peers
		want   bool
	}{
		"a member": {own: old, leader: 2, peers: peers{2: two}, want: true},
		"beside a silent one": {
			own: old, peers: peers{2: two, 3: {isSilent: true}, 5: {isSilent: true}}, want: true,
		},
		"only silent ones":            {own: old, peers: peers{2: {isSilent: true}, 5: {isSilent: true}}},
		"of another cluster":          {own: old, peers: peers{2: {key: 2, knows: added, isForeign: true}}},
		"one that replays an old log": {own: old, peers: peers{2: {key: 2, knows: added, isUnpinned: true}}},
		"one that is no newer":        {own: configuration(8, 1, 2, 3), peers: peers{2: two}},
		"the leader needs none":       {own: old, leader: 1, peers: peers{2: two}},
		"the newer one has removed":   {own: old, peers: peers{2: two, 3: {key: 3, knows: removed}}},
		"the newer one has added":     {own: old, peers: peers{2: {key: 2, knows: old}, 3: three}, want: true},
		"for another member": {
			own: old, peers: peers{2: {key: 2, knows: withKey(configuration(8, 1, 2, 3), 3, 5)}},
		},
		"at an address that only the log has": {
			own: configuration(5, 1, stranger), peers: peers{stranger: {key: stranger, knows: added}}, want: true,
		},
		"a member with a pin believes no stranger": {own: old, peers: selfConfirming},
		"a replaced directory has only the majority": {
			own: withIncarnation(old, 1, 7), peers: selfConfirming, want: true,
		},
		"an empty member does not count another cluster": {
			peers: peers{2: {key: 2, knows: removed}, 3: {key: 3, knows: added, isForeign: true},
				4: {key: 4, knows: added, isForeign: true}},
		},
		"a signature":                    {own: old, peers: peers{5: {knows: signed(9, 2, 5)}}, want: true},
		"a signature of a stranger":      {own: old, peers: peers{5: {knows: signed(9, stranger, 5)}}},
		"a signature in another cluster": {own: old, peers: peers{5: {knows: signed(8, 2, 5)}}},
		"an old signature":               {own: old, peers: peers{5: {knows: signed(9, 2, 4)}}},
		"a signature at the leader":      {own: old, leader: 1, peers: peers{5: {knows: signed(9, 2, 5)}}},
		"a signature before a removal": {
			own: old, peers: peers{2: {key: 2, knows: removed}, 5: {knows: signed(9, 2, 5)}},
		},
		"a signature beside an equal witness": {
			own: old, peers: peers{2: {key: 2, knows: old}, 5: {knows: signed(9, 2, 5)}}, want: true,
		},
	} {
		onMesh(t, name, test.own, test.peers, func(t *testing.T, m *mesh) {
			m.leader = test.leader
			err := m.Verify(t.Context(), peerkey.Claim{Member: 5, Key: keyOf(5), Address: addressOf(5)})
			if (err == nil) != test.want {
				t.Errorf("got %v", err)
			}
		})
	}
}

// TestAdmissionAtAnAddress: members 4 and 5 have no pins. The server has the stranger's key.
func TestAdmissionAtAnAddress(t *testing.T) {
	holder := fakePeer{key: stranger}
	for name, test := range map[string]struct {
		member, at, movedTo raft.NodeID
		isDialed            bool
		peers               peers
		want                raft.NodeID
	}{
		"dialed at its address":           {member: 5, at: 5, isDialed: true, want: 5},
		"dialed at another one":           {member: 5, at: 4, isDialed: true},
		"dialed at that of a pinned one":  {member: 2, at: 2, isDialed: true},
		"it only names its address":       {member: 5, at: 5},
		"it responds there":               {member: 5, at: 3, peers: peers{5: holder}, want: 5},
		"it responds at another one":      {member: 5, at: 4, peers: peers{4: holder}},
		"another key responds there":      {member: 5, at: 5, peers: peers{5: {key: 5}}},
		"a response from its address":     {at: 5, isDialed: true, want: 5},
		"a response from elsewhere":       {at: 3, isDialed: true, peers: peers{5: holder}},
		"dialed at the address it had":    {member: 5, at: 5, movedTo: 3, isDialed: true},
		"dialed at the address it is now": {member: 5, at: 3, movedTo: 3, isDialed: true, want: 5},
	} {
		onMesh(t, name, configuration(5, 1, 2, -4, -5), test.peers, func(t *testing.T, m *mesh) {
			m.leader = 1
			if test.movedTo != 0 {
				m.config.Moved = map[raft.NodeID]string{5: addressOf(test.movedTo)}
			}
			err := m.Verify(t.Context(), peerkey.Claim{
				Member: test.member, Key: keyOf(stranger), Address: addressOf(test.at), IsDialed: test.isDialed,
			})
			if (err == nil) != (test.want != 0) {
				t.Errorf("got %v", err)
			}
			for id := raft.NodeID(1); id <= 5; id++ {
				if err := m.Check(id, keyOf(stranger)); (err == nil) != (id == test.want) {
					t.Errorf("as member %d: got %v", id, err)
				}
			}
		})
	}
}

// TestCheckErrors: only ErrOtherKey stops the peer, so a key that is just unknown must not get it.
func TestCheckErrors(t *testing.T) {
	w := newWorld(configuration(5, 1, 2, -3))
	for member, isOther := range map[raft.NodeID]bool{0: false, 2: true, 3: false, 4: false} {
		err := w.Check(member, keyOf(stranger))
		if err == nil || errors.Is(err, peerkey.ErrOtherKey) != isOther ||
			(condition.Of(err) == condition.OtherDirectory) != isOther {
			t.Errorf("member %d: got %v", member, err)
		}
		claim := peerkey.Claim{Member: member, Address: addressOf(member), IsDialed: true}
		if err := w.Verify(t.Context(), claim); !errors.Is(err, peerkey.ErrNoKey) {
			t.Errorf("member %d without a key: got %v", member, err)
		}
	}
	if err := w.Check(0, keyOf(2)); err != nil {
		t.Errorf("a response of a member: %v", err)
	}
}

// TestVerifyWhileBusy: a key that could not be verified in time is not valid.
func TestVerifyWhileBusy(t *testing.T) {
	claim := peerkey.Claim{Member: 2, Key: keyOf(2), Address: addressOf(2), IsDialed: true}
	onMesh(t, "busy", configuration(5, 1, -2), nil, func(t *testing.T, m *mesh) {
		m.asking <- struct{}{}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		for _, ctx := range []context.Context{t.Context(), canceled} {
			if m.Verify(ctx, claim) == nil || m.queries > 0 {
				t.Errorf("the key is valid, or there were %d queries", m.queries)
			}
		}
		<-m.asking
		for _, key := range []raft.NodeID{stranger, 2} {
			claim.Key = keyOf(key)
			if err := m.Verify(t.Context(), claim); err != nil {
				t.Error(err)
			}
		}
		if m.Check(2, keyOf(stranger)) == nil {
			t.Error("a member has two keys")
		}
	})
}

func TestConfirmationsAreIndependent(t *testing.T) {
	w := newWorld(configuration(5, 1, -2, -3))
	w.leader = 1
	for _, id := range []raft.NodeID{2, 3} {
		w.Verify(t.Context(), peerkey.Claim{Member: id, Key: keyOf(id), Address: addressOf(id), IsDialed: true})
	}
	if err := errors.Join(w.Check(2, keyOf(2)), w.Check(3, keyOf(3))); err != nil {
		t.Error(err)
	}
}

// TestChainOfSignaturesEnds: a forged configuration must not keep the member busy.
func TestChainOfSignaturesEnds(t *testing.T) {
	var theirs raft.Configuration
	for _, link := range [][2]raft.NodeID{{2, 2}, {3, 2}, {4, 3}} {
		pin := secrets[link[1]].Sign(9, link[0], keyOf(link[0]), 5)
		theirs.Members = append(theirs.Members, raft.Member{ID: link[0], Name: pin.String()})
	}
	for key, want := range map[raft.NodeID]confirmation{4: {member: 4, version: 6}, stranger: {}} {
		if got := followSignatures(9, configuration(5, 1, 2), theirs, keyOf(key)); got != want {
			t.Errorf("key %d: got %+v", key, got)
		}
	}
}

// TestConfirmationEnds: a witness with configuration 8 has confirmed member 5.
func TestConfirmationEnds(t *testing.T) {
	for name, test := range map[string]struct {
		then []raft.ConfigurationAt
		want bool
	}{
		"still behind":              {[]raft.ConfigurationAt{configuration(7, 1, 2)}, true},
		"caught up, without it":     {[]raft.ConfigurationAt{configuration(8, 1, 2)}, false},
		"caught up, with a new key": {[]raft.ConfigurationAt{withKey(configuration(9, 1, 2, 5), 5, 4)}, false},
		"past an earlier removal":   {[]raft.ConfigurationAt{configuration(6, 1, 2, 5), configuration(7, 1, 2)}, true},
		"past a later removal":      {[]raft.ConfigurationAt{configuration(8, 1, 2, 5), configuration(9, 1, 2)}, false},
	} {
		witness := peers{2: {key: 2, knows: configuration(8, 1, 2, 5)}}
		onMesh(t, name, configuration(5, 1, 2), witness, func(t *testing.T, m *mesh) {
			if err := m.Verify(t.Context(), peerkey.Claim{Member: 5, Key: keyOf(5)}); err != nil {
				t.Fatal(err)
			}
			for _, m.own = range test.then {
				m.Check(5, keyOf(5))
			}
			time.Sleep(time.Hour)
			if err := m.Check(5, keyOf(5)); (err == nil) != test.want {
				t.Errorf("got %v", err)
			}
		})
	}
}

// TestReplacedKeyHasNoGrace: only a removed member must still learn something.
func TestReplacedKeyHasNoGrace(t *testing.T) {
	w := newWorld(configuration(5, 1, 2))
	before := w.Check(2, keyOf(2))
	w.own = withKey(configuration(6, 1, 2), 2, 3)
	if after := w.Check(2, keyOf(2)); before != nil || after == nil {
		t.Errorf("got %v, and then %v", before, after)
	}
}

// TestMajorityHasItsLowestVersion: a liar that agrees on the member must not make a confirmation last.
func TestMajorityHasItsLowestVersion(t *testing.T) {
	at := func(member raft.NodeID, version raft.Index) witness {
		return witness{pin: peerquery.Pin{Member: member, Version: version}}
	}
	for _, all := range [][]witness{{at(5, 99), at(5, 8), at(4, 1)}, {at(4, 1), at(5, 8), at(5, 99)}} {
		if got := majorityOf(all); got != at(5, 8).pin {
			t.Errorf("%+v: got %+v", all, got)
		}
	}
}

func TestEnforcement(t *testing.T) {
	for bits := range 1 << 7 {
		is := func(bit int) bool { return bits>>bit&1 == 1 }
		isAuthOn, isBehind, mayAuthBeOn, isDemanded, needsCert, isCertified, hasPins :=
			is(0), is(1), is(2), is(3), is(4), is(5), is(6)
		w := newWorld(configuration(5, -1, -2))
		if hasPins {
			w.own = configuration(5, -1, 2)
		}
		w.isAuthOn, w.isCaughtUp = isAuthOn, !isBehind
		c := w.config
		c.MayAuthBeOn = func() bool { return mayAuthBeOn }
		c.IsDemanded, c.NeedsClientCert, c.IsCertified = isDemanded, needsCert, isCertified
		var verifies, requires bool
		switch {
		case isCertified:
		case isBehind && isDemanded:
			verifies, requires = true, true
		case !hasPins:
		case isAuthOn, isBehind && mayAuthBeOn:
			verifies, requires = true, true
		default:
			requires = needsCert
		}
		r := New(c)
		if r.IsRequired() != requires || r.Lookup("").IsRequired != requires || r.VerifiesResponses() != verifies {
			t.Errorf("%07b: requires keys: %t, verifies responses: %t", bits, r.IsRequired(), r.VerifiesResponses())
		}
	}
}

func TestLookup(t *testing.T) {
	pinned := configuration(5, 1, 2)
	for name, test := range map[string]struct {
		own      raft.ConfigurationAt
		leader   raft.NodeID
		isPinned bool
	}{
		"pinned":                   {pinned, 2, true},
		"without a leader":         {pinned, 0, true},
		"without a pin":            {configuration(5, -1, 2), 2, false},
		"with another key":         {withKey(pinned, 1, 3), 2, false},
		"with another directory":   {withIncarnation(pinned, 1, 7), 2, false},
		"its key is another one's": {withIncarnation(withKey(configuration(5, -1, 2, 3), 3, 1), 3, 1), 2, false},
	} {
		w := newWorld(test.own)
		w.leader = test.leader
		want := peerquery.Pin{
			Member: 2, Version: 5, HasKeys: true, IsRequired: true, IsPinned: test.isPinned,
			HasLeader: test.leader != 0,
		}
		if got := w.Lookup(keyOf(2)); got != want || w.Lookup("").Member != 0 || w.Lookup(keyOf(stranger)).Member != 0 {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestAuthorize(t *testing.T) {
	lost, kept := withKey(configuration(5, 1, 2, 3, 4), 1, 5), configuration(5, 1, 2, 3, 4)
	both := func(c raft.ConfigurationAt, isOpen bool) peers {
		return peers{2: {key: 2, knows: c, isOpen: isOpen}, 3: {key: 3, knows: c, isOpen: isOpen}}
	}
	errRejected := errors.New("rejected")
	for name, test := range map[string]struct {
		peers       peers
		isCertified bool
		want        string // where the login goes; empty if none is needed
	}{
		"a new key":             {peers: both(lost, false), want: "[n2:2380 n3:2380]"},
		"the pinned key":        {peers: both(kept, false)},
		"no authentication":     {peers: both(lost, true)},
		"a certificate":         {peers: both(lost, false), isCertified: true},
		"another cluster":       {peers: peers{2: {key: 2, knows: lost, isForeign: true}}},
		"another member's key":  {peers: both(withKey(lost, 4, 1), false), want: "[n2:2380 n3:2380]"},
		"nobody confirms alone": {peers: peers{2: {key: 2, knows: lost}}, want: "[]"},
		"nor at two addresses":  {peers: peers{2: {key: 2, knows: lost}, 3: {key: 2, knows: lost}}, want: "[]"},
	} {
		onMesh(t, name, raft.ConfigurationAt{}, test.peers, func(t *testing.T, m *mesh) {
			var got string
			m.config.IsCertified = test.isCertified
			m.config.Authorize = func(
				_ context.Context, id raft.NodeID, s *peerkey.Secret, at map[string]peerkey.Key,
			) error {
				if got = fmt.Sprint(slices.Sorted(maps.Keys(at))); id != 1 || s.Key != keyOf(1) {
					t.Errorf("it asks for member %d with key %s", id, s.Key)
				}
				return errRejected
			}
			err := m.Authorize(t.Context(), m.Addresses(t.Context()))
			if got != test.want || (err != nil) != (got != "") || err != nil && !errors.Is(err, errRejected) {
				t.Errorf("the login goes to %q: %v", got, err)
			}
			m.config.Authorize = nil
			if err := m.Authorize(t.Context(), m.Addresses(t.Context())); errors.Is(err, errNoLogin) != (got != "") {
				t.Errorf("without a login: %v", err)
			}
		})
	}
}
