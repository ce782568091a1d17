package keyring

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/raft"
)

// TestLeaderPinsTheListedDirectory: a process has connected as member 3, from that member's address or from n4.
func TestLeaderPinsTheListedDirectory(t *testing.T) {
	added, pinned := configuration(5, 1, 2, -3), configuration(5, 1, 2, 3)
	as := func(key, id raft.NodeID, incarnation uint64) fakePeer {
		return fakePeer{key: key, self: peerquery.Lookup{Member: id, Incarnation: incarnation}}
	}
	for name, test := range map[string]struct {
		own            raft.ConfigurationAt
		at             raft.NodeID
		peer           fakePeer
		isOpen         bool
		want           raft.NodeID // whose key member 3 then has
		mustBeRepeated bool
	}{
		"the member":            {own: added, at: 3, peer: as(3, 3, 3), want: 3},
		"another member":        {own: added, at: 3, peer: as(4, 4, 3), mustBeRepeated: true},
		"another cluster":       {own: added, at: 3, peer: fakePeer{key: 3, isForeign: true}, mustBeRepeated: true},
		"a silent server":       {own: added, at: 3, peer: fakePeer{key: 3, isSilent: true}, mustBeRepeated: true},
		"another directory":     {own: added, at: 3, peer: as(3, 3, 7)},
		"no recorded directory": {own: withIncarnation(added, 3, 0), at: 3, peer: as(3, 3, 0)},
		"another member's key":  {own: added, at: 3, peer: as(2, 3, 3), isOpen: true},
		"elsewhere":             {own: added, at: 4, peer: as(3, 3, 3)},
		"elsewhere, while open": {own: added, at: 4, peer: as(3, 3, 3), isOpen: true, want: 3},
		"a new key":             {own: pinned, at: 3, peer: as(4, 3, 3), want: 3},
		"a new key, while open": {own: pinned, at: 3, peer: as(4, 3, 3), isOpen: true, want: 4},
		"a new directory's key": {own: pinned, at: 3, peer: as(4, 3, 7), isOpen: true, want: 3},
	} {
		onMesh(t, name, test.own, peers{test.at: test.peer}, func(t *testing.T, m *mesh) {
			m.leader, m.isAuthOn = 1, !test.isOpen
			m.Meet(3, addressOf(test.at))
			changes := 0
			actions := Actions{SetNames: func(base raft.Index, named []raft.Member) error {
				for _, member := range named {
					pin := peerkey.PinOf(member.Name)
					if base != 5 || pin.Key != "" && (pin.Base != 5 || !pin.IsSignedBy(keyOf(1), 9, member.ID)) {
						t.Errorf("after configuration %d, member %d gets %+v", base, member.ID, pin)
					}
				}
				changes++
				m.own.Index, m.own.Members = 6, named
				return nil
			}}
			for range 2 {
				if m.pinAll(t.Context(), actions) == test.mustBeRepeated {
					t.Errorf("it is done: %t", test.mustBeRepeated)
				}
			}
			want := keyOf(test.want)
			if test.want == 0 {
				want = ""
			}
			if got := pinOf(m.own.Members[2]); got != want || pinOf(m.own.Members[1]) != keyOf(2) || changes != 1 {
				t.Errorf("after %d changes, member 3 has %q, want %q", changes, got, want)
			}
		})
	}
}

// TestOnePeerDelaysNoOther: nor does a flood of connections make the leader forget a member.
func TestOnePeerDelaysNoOther(t *testing.T) {
	running := peers{3: {key: 3}, 4: {key: 4}}
	onMesh(t, "2 is down", configuration(5, 1, -2, -3, -4), running, func(t *testing.T, m *mesh) {
		m.leader = 1
		for id := range raft.NodeID(4 * raft.MembersMax) {
			m.Meet(id+2, addressOf(id+2))
		}
		m.pinAll(t.Context(), Actions{SetNames: func(_ raft.Index, named []raft.Member) error {
			m.own.Members = named
			return nil
		}})
		if holderOf(m.own, keyOf(3)).ID != 3 || holderOf(m.own, keyOf(4)).ID != 4 || len(m.met) > 2*raft.MembersMax {
			t.Errorf("the members are %+v, and it remembers %d peers", m.own.Members, len(m.met))
		}
	})
}

func TestOnlyTheLeaderPinsAndRetries(t *testing.T) {
	onMesh(t, "failing", configuration(5, -1), nil, func(t *testing.T, m *mesh) {
		var attempts atomic.Int64
		m.leader = 2
		go m.Pin(t.Context(), Actions{SetNames: func(raft.Index, []raft.Member) error {
			if attempts.Add(1) < 3 {
				return errors.New("the leader has committed no entry yet")
			}
			return nil
		}})
		expect := func(want int64) {
			t.Helper()
			if time.Sleep(time.Minute); attempts.Load() != want {
				t.Errorf("%d attempts, want %d", attempts.Load(), want)
			}
			synctest.Wait()
		}
		expect(0)
		m.leader = 1
		m.Changed()
		expect(3)
		m.Meet(2, addressOf(2))
		expect(4)
	})
}

// TestRemovalNeedsProof: a member that believes this stops permanently.
func TestRemovalNeedsProof(t *testing.T) {
	own, without := configuration(5, 1, 2, 3), configuration(8, 2, 3)
	replaced := withKey(configuration(8, 1, 2, 3), 1, 5)
	then := func(next fakePeer) peers { return peers{2: {key: 2, knows: without, next: &next}} }
	proof := peers{2: {key: 2, knows: without}}
	for name, test := range map[string]struct {
		own          raft.ConfigurationAt
		leader       raft.NodeID
		peers        peers
		isOpen, want bool
	}{
		"a member with a newer configuration": {own: own, peers: proof, want: true},
		"this member has a leader":            {own: own, leader: 2, peers: proof},
		"keys are not required":               {own: own, peers: proof, isOpen: true},
		"this directory has no pin":           {own: configuration(5, -1, 2, 3), peers: proof},
		"nobody responds":                     {own: own},
		"a stranger":                          {own: own, peers: peers{2: {key: stranger, knows: without}}},
		"another cluster":                     {own: own, peers: peers{2: {key: 2, knows: without, isForeign: true}}},
		"it has no leader": {
			own: own, peers: peers{2: {key: 2, knows: without, isLeaderless: true}},
		},
		"it is no newer":           {own: own, peers: peers{2: {key: 2, knows: configuration(5, 2, 3)}}},
		"it is older":              {own: own, peers: peers{2: {key: 2, knows: configuration(4, 2, 3)}}},
		"this member was replaced": {own: own, peers: peers{2: {key: 2, knows: replaced}}},
		"a newer one has it again": {
			own: own, peers: peers{2: proof[2], 3: {key: 3, knows: configuration(9, 1, 2, 3)}},
		},
		"its key is still pinned":       {own: own, peers: peers{2: {key: 2, knows: withKey(without, 3, 1)}}},
		"a stranger takes the address":  {own: own, peers: then(fakePeer{key: stranger, knows: without})},
		"it loses its log meanwhile":    {own: own, peers: then(fakePeer{key: 2})},
		"it stops responding meanwhile": {own: own, peers: then(fakePeer{isSilent: true})},
	} {
		onMesh(t, name, test.own, test.peers, func(t *testing.T, m *mesh) {
			var isRemoved atomic.Bool
			m.leader, m.isAuthOn = test.leader, !test.isOpen
			go m.Pin(t.Context(), Actions{Removed: func() { isRemoved.Store(true) }})
			if time.Sleep(pollInterval * 3 / 2); isRemoved.Load() {
				t.Error("it has not waited for an election")
			}
			if time.Sleep(4 * pollInterval); isRemoved.Load() != test.want {
				t.Errorf("it has stopped: %t", !test.want)
			}
		})
	}
}

// TestEnforceClosesConnections: each event that ends a right leads to a check at which that right has ended.
func TestEnforceClosesConnections(t *testing.T) {
	onMesh(t, "events", configuration(5, 1, 2, 3, 4), nil, func(t *testing.T, m *mesh) {
		var checks, valid atomic.Int64 // valid is the number of keys that the last check has accepted
		authChanged := make(chan struct{})
		m.isAuthOn, m.isCaughtUp, m.config.AuthChanged = false, false, authChanged
		go m.Enforce(t.Context(), func() {
			checks.Add(1)
			valid.Store(0)
			for id := raft.NodeID(2); id <= 4; id++ {
				if m.Check(id, keyOf(id)) == nil {
					valid.Add(1)
				}
			}
		})
		expect := func(after time.Duration, isChecked bool, want int64) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if n := checks.Swap(0); n > 0 != isChecked || valid.Load() != want {
				t.Errorf("%d checks have left %d keys, want %d", n, valid.Load(), want)
			}
		}
		expect(time.Minute, false, 0)
		m.ObserveDemand(2, keyOf(2))
		expect(enableDelay/2, false, 0) // the response to "auth enable" is in flight
		expect(enableDelay, true, 3)
		m.own = withKey(configuration(6, 1, 2, 3, 4), 4, stranger)
		m.Changed()
		expect(0, true, 2)
		m.own = configuration(7, 1, 2)
		m.Changed()
		expect(0, true, 2)
		expect(time.Minute, true, 1)
		expect(time.Minute, false, 1)
		m.isCaughtUp = true
		authChanged <- struct{}{}
		expect(time.Minute, false, 1)
		m.isAuthOn = true
		authChanged <- struct{}{}
		expect(time.Second, true, 1)
	})
}
