package keyring

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// secrets has the key of each member, by its ID. The last one is no member's.
var secrets = func() (all [7]*peerkey.Secret) {
	for i := range all {
		all[i] = peerkey.NewSecret(peerkey.Seed{byte(i)})
	}
	return all
}()

const stranger = 6

func keyOf(id raft.NodeID) peerkey.Key { return secrets[id].Key }

func addressOf(id raft.NodeID) string { return fmt.Sprint("n", int(id), ":2380") }

// configuration pins all members but those with a negative ID.
func configuration(index raft.Index, ids ...int) raft.ConfigurationAt {
	c := raft.ConfigurationAt{Index: index}
	for _, signed := range ids {
		id := raft.NodeID(max(signed, -signed))
		m := raft.Member{ID: id, Address: addressOf(id), Incarnation: uint64(id)}
		if signed > 0 {
			m.Name = string(keyOf(id))
		}
		c.Members = append(c.Members, m)
	}
	return c
}

// world is member 1, and the servers that it can reach.
type world struct {
	*Keyring
	own        raft.ConfigurationAt
	leader     raft.NodeID
	isAuthOn   bool
	isCaughtUp bool
	servers    map[string]server
	authorized []string
}

// server responds under its key, with what its configuration says.
type server struct {
	secret *peerkey.Secret
	knows  raft.ConfigurationAt
}

func newWorld(own raft.ConfigurationAt) *world {
	w := &world{own: own, isAuthOn: true, isCaughtUp: true, servers: map[string]server{}}
	w.Keyring = New(Config{Member: w, Dialer: w, Settings: peerkey.Settings{
		Secret: secrets[1], IsAuthOn: func() bool { return w.isAuthOn }, MayAuthBeOn: func() bool { return false },
		Authorize: func(_ context.Context, _ raft.NodeID, _ *peerkey.Secret, peers map[string]peerkey.Key) error {
			w.authorized = slices.Sorted(maps.Keys(peers))
			return nil
		},
	}})
	return w
}

// run starts a server with one member's key, at the address of another or the same.
func (w *world) run(at, key raft.NodeID, knows raft.ConfigurationAt) {
	w.servers[addressOf(at)] = server{secrets[key], knows}
}

func (w *world) Self() (uint64, raft.NodeID, uint64) { return 9, 1, 1 }
func (w *world) Configuration() raft.ConfigurationAt { return w.own }
func (w *world) Leader() raft.NodeID                 { return w.leader }
func (w *world) IsCaughtUp() bool                    { return w.isCaughtUp }

func (w *world) Addresses(context.Context) []string {
	return []string{addressOf(2), addressOf(3), addressOf(4)}
}

func (w *world) Ask(context.Context, string, string) (wire.HelloReply, error) {
	return wire.HelloReply{}, errors.ErrUnsupported
}

func (w *world) Connect(_ context.Context, address string) (net.Conn, error) {
	s, runs := w.servers[address]
	if !runs {
		return nil, errors.New("connection refused")
	}
	dialed, accepted := net.Pipe()
	go func() {
		defer accepted.Close()
		if h, _ := wire.ReadHello(accepted); !h.WantsKeys {
			return
		}
		conn, h, _ := s.secret.Challenge(accepted)
		a, _ := peerquery.Serve(responder{server: s}, h.Address)
		conn.Write(wire.AppendHelloReply(nil, a))
	}()
	return dialed, nil
}

type responder struct {
	peerquery.Responder
	server
}

func (r responder) Describe() lineage.Description { return lineage.Description{Cluster: 9} }

func (r responder) FindKey(key peerkey.Key) peerquery.Pin {
	return peerquery.Pin{Member: holderOf(r.knows, key).ID, Version: r.knows.Index, IsRequired: true, IsPinned: true}
}

func TestVerify(t *testing.T) {
	old, next := configuration(5, 1, 2, 3), configuration(8, 1, 2, 3, 5)
	forged := configuration(99, 1, 2, 3, 5)
	forged.Members[3].Name = string(keyOf(stranger))
	for _, test := range []struct {
		name        string
		own         raft.ConfigurationAt
		start       func(*world)
		member, key raft.NodeID
		dialed      string
		want        bool
	}{
		{name: "a pinned key", own: old, member: 2, key: 2, want: true},
		{name: "the key of another member", own: old, member: 2, key: 3},
		{name: "a stranger at a member's address", own: old, member: 2, key: stranger, dialed: addressOf(2)},
		{name: "a response from a stranger", own: old, key: stranger, dialed: addressOf(2)},
		{
			name: "a member that a known one confirms", own: old, member: 5, key: 5, want: true,
			start: func(w *world) { w.run(2, 2, next) },
		},
		{
			name: "a stranger that confirms itself", own: old, member: 5, key: stranger,
			start: func(w *world) { w.run(2, stranger, forged) },
		},
		{
			name: "a removed member that an outdated one confirms", own: configuration(9, 1, 2, 3), member: 5, key: 5,
			start: func(w *world) { w.run(2, 2, next) },
		},
		{
			name: "a new member at its address", own: configuration(6, 1, -5), member: 5, key: 5, dialed: addressOf(5),
			want: true,
		},
		{
			name: "a new member that dials", own: configuration(6, 1, -5), member: 5, key: 5, want: true,
			start: func(w *world) { w.run(5, 5, raft.ConfigurationAt{}) },
		},
		{
			name: "a stranger that dials as a new member", own: configuration(6, 1, -5), member: 5, key: stranger,
			start: func(w *world) { w.run(5, 5, raft.ConfigurationAt{}) },
		},
		{
			name: "a stranger at the address of a member that has been pinned since", own: configuration(6, 1, 2, -5),
			member: 5, key: stranger, dialed: addressOf(5), start: func(w *world) { w.run(2, 2, next) },
		},
		{
			name: "an empty member follows the majority", member: 5, key: 5, want: true,
			start: func(w *world) { w.run(2, 2, next); w.run(3, 3, next); w.run(4, stranger, forged) },
		},
		{
			name: "an empty member ignores the minority", member: 5, key: stranger,
			start: func(w *world) { w.run(2, 2, next); w.run(4, stranger, forged) },
		},
		{
			name: "a server at two addresses has one vote", member: 5, key: stranger,
			start: func(w *world) { w.run(2, 2, next); w.run(3, stranger, forged); w.run(4, stranger, forged) },
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(test.own)
			if test.start != nil {
				test.start(w)
			}
			claim := peerkey.Claim{
				Member: test.member, Key: keyOf(test.key), Address: test.dialed, IsDialed: test.dialed != "",
			}
			if err := w.Verify(t.Context(), claim); (err == nil) != test.want {
				t.Errorf("%s: got %v", test.name, err)
			}
		})
	}
}

// TestMajorityOf: the order of the responses does not matter.
func TestMajorityOf(t *testing.T) {
	liar := witness{pin: peerquery.Pin{Member: 5, Version: 99}}
	honest := witness{pin: peerquery.Pin{Member: 6, Version: 8}}
	if got := majorityOf([]witness{liar, honest, honest}); got != honest.pin {
		t.Errorf("the first of three witnesses has decided: %+v", got)
	}
	if got := majorityOf([]witness{liar, honest}); got != (peerquery.Pin{}) {
		t.Errorf("one of two witnesses has decided: %+v", got)
	}
}

func TestSignatures(t *testing.T) {
	signed := func(id, signer raft.NodeID, base raft.Index) raft.Member {
		return raft.Member{ID: id, Name: secrets[signer].Sign(9, id, keyOf(id), base).String()}
	}
	ofAnother := signed(4, 2, 5)
	ofAnother.ID = 5
	for name, test := range map[string]struct {
		theirs []raft.Member
		key    raft.NodeID
		want   confirmation
	}{
		"by a known member": {[]raft.Member{signed(5, 2, 5)}, 5, confirmation{member: 5, version: 6}},
		"by one that was added": {
			[]raft.Member{signed(3, 4, 8), signed(4, 2, 5)}, 3, confirmation{member: 3, version: 9},
		},
		"by itself":               {[]raft.Member{signed(5, 5, 5)}, 5, confirmation{}},
		"by an unverified member": {[]raft.Member{signed(4, stranger, 5), signed(5, 4, 8)}, 5, confirmation{}},
		"before its removal":      {[]raft.Member{signed(5, 2, 4)}, 5, confirmation{}},
		"for another member":      {[]raft.Member{ofAnother}, 4, confirmation{}},
	} {
		theirs := raft.Configuration{Members: test.theirs}
		if got := followSignatures(9, configuration(5, 1, 2), theirs, keyOf(test.key)); got != test.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// TestKeysExpire: no confirmation outlives the configuration that decides about it.
func TestKeysExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(configuration(5, 1, 2, -3))
		expect := func(member, key raft.NodeID, want bool) {
			t.Helper()
			if err := w.Check(member, keyOf(key)); (err == nil) != want {
				t.Errorf("member %d with key %d: got %v", member, key, err)
			}
		}
		w.Verify(t.Context(), peerkey.Claim{Member: 3, Key: keyOf(stranger), Address: addressOf(3), IsDialed: true})
		expect(3, stranger, true)
		w.own = configuration(6, 1, 3)
		expect(3, stranger, false)
		expect(2, 2, true)
		time.Sleep(removalGrace)
		expect(2, 2, false)
	})
}

func TestIsRequired(t *testing.T) {
	w := newWorld(configuration(5, -1, -2))
	if w.IsRequired() {
		t.Error("keys are required without pins")
	}
	w.own, w.isAuthOn, w.isCaughtUp = configuration(6, 1, 2), false, false
	if w.ObserveDemand(2, keyOf(stranger)); w.IsRequired() {
		t.Error("a stranger has made keys required")
	}
	if w.ObserveDemand(2, keyOf(2)); !w.IsRequired() {
		t.Error("a member that is behind ignores that its peer requires keys")
	}
	if w.isCaughtUp = true; w.IsRequired() {
		t.Error("keys are required without authentication")
	}
}

func TestPinned(t *testing.T) {
	type keys = map[raft.NodeID]peerkey.Key
	all := keys{1: keyOf(1), 2: keyOf(2)}
	for _, test := range []struct {
		name       string
		own        raft.ConfigurationAt
		keys       keys
		isRequired bool
		want       []peerkey.Key
	}{
		{"all respond", configuration(0, -1, -2), all, false, []peerkey.Key{keyOf(1), keyOf(2)}},
		{"one is down", configuration(0, -1, -2), keys{1: keyOf(1)}, false, []peerkey.Key{keyOf(1), ""}},
		{"one is down later", configuration(0, 1, 2), keys{1: keyOf(1)}, true, []peerkey.Key{keyOf(1), keyOf(2)}},
		{"a new key", configuration(0, 1, 2), keys{2: keyOf(3)}, false, []peerkey.Key{keyOf(1), keyOf(3)}},
		{"a new key needs a login", configuration(0, 1, 2), keys{2: keyOf(3)}, true, []peerkey.Key{keyOf(1), keyOf(2)}},
	} {
		named := pinned(test.own, test.keys, test.isRequired)
		if got := []peerkey.Key{pinOf(named[0]), pinOf(named[1])}; !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q", test.name, got)
		}
	}
}

// TestLoginGoesToMembers: a stranger listens at the address of a member that is down.
func TestLoginGoesToMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, c := newWorld(raft.ConfigurationAt{}), configuration(5, 2, 3, 4, 5)
		forged := configuration(99, 2, 3, 4, 5, stranger)
		w.run(2, 2, c)
		w.run(3, 3, c)
		w.run(4, stranger, forged)
		err := w.Authorize(t.Context(), w.Addresses(t.Context()))
		if want := []string{addressOf(2), addressOf(3)}; err != nil || !slices.Equal(w.authorized, want) {
			t.Errorf("got %v, %v", w.authorized, err)
		}
	})
}
