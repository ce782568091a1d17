package kv

import (
	"fmt"
	"maps"
	"math/rand"
	"reflect"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// applyOne applies a command and returns its response. Then an empty batch commits it.
func applyOne(s *Store, c Command) (r Response) {
	s.mu.Lock()
	r, _ = s.applyCommand(c, meter{})
	s.mu.Unlock()
	if err := s.Apply(func(func(balsa.Entry[Command, Response]) bool) {}); err != nil {
		panic(err)
	}
	return r
}

// generator makes random commands over a few keys, so that many commands concern the same key.
type generator struct {
	*rand.Rand
	current int64 // the store's approximate revision
}

func (g *generator) key() []byte {
	keys := []string{"a", "ab", "b", "c", "ca", "d\x00", "d", "e"}
	return []byte(keys[g.Intn(len(keys))])
}

// keyRange returns a key and a range end of any kind: none, everything, a proper one, an empty range.
func (g *generator) keyRange() (key, end []byte) {
	switch g.Intn(6) {
	case 0, 1, 2:
		return g.key(), nil
	case 3:
		return g.key(), []byte{0}
	case 4:
		return []byte{0}, []byte{0}
	}
	return g.key(), g.key()
}

func (g *generator) chance(n int) bool { return g.Intn(n) == 0 }

// revision returns a revision of any kind: latest, past, compacted, future or negative.
func (g *generator) revision() int64 {
	if g.chance(2) {
		return 0
	}
	return max(-2, g.current-int64(g.Intn(30))+2)
}

func (g *generator) rangeRequest() *RangeRequest {
	r := &RangeRequest{Revision: g.revision(), KeysOnly: g.chance(5), CountOnly: g.chance(8)}
	r.Key, r.RangeEnd = g.keyRange()
	if g.chance(2) {
		r.Limit = int64(g.Intn(5)) - 1
	}
	if g.chance(2) {
		r.SortOrder, r.SortTarget = SortOrder(g.Intn(3)), SortTarget(g.Intn(5))
	}
	for _, bound := range []*int64{&r.MinModRevision, &r.MaxModRevision, &r.MinCreateRevision, &r.MaxCreateRevision} {
		if g.chance(6) {
			*bound = max(0, g.current-int64(g.Intn(20)))
		}
	}
	return r
}

func (g *generator) putRequest() *PutRequest {
	p := &PutRequest{Key: g.key(), PrevKV: g.chance(2), IgnoreValue: g.chance(8), IgnoreLease: g.chance(8)}
	if !p.IgnoreValue && !g.chance(8) {
		p.Value = fmt.Appendf(nil, "%d", g.Intn(4))
	}
	if !p.IgnoreLease && g.chance(6) {
		p.Lease = g.lease()
	}
	return p
}

// lease returns a lease ID. There are only a few IDs, so that leases are revoked while they have keys.
func (g *generator) lease() int64 { return int64(g.Intn(3)) - 3 }

func (g *generator) leaseCommand() Command {
	switch g.Intn(7) {
	case 0:
		return claimLessor(1+uint64(g.Intn(3)), 1+uint64(g.Intn(3)), uint64(g.Intn(4)))
	case 1, 2:
		return Command{LeaseRevoke: &LeaseRevokeRequest{
			ID: g.lease(), Grant: uint64(max(0, g.Intn(12)-8)), Keeper: uint64(max(0, g.Intn(8)-4)),
		}}
	}
	return grant(g.lease(), 1+int64(g.Intn(3)))
}

// alarmCommand raises or disarms one of a few alarms. It mostly disarms, because many commands are rejected while any
// is active.
func (g *generator) alarmCommand() Command {
	return Command{Alarm: &AlarmRequest{
		Alarm: Alarm{AlarmType(1 + g.Intn(2)), uint64(g.Intn(2))}, Off: !g.chance(12), Quota: g.chance(2),
	}}
}

func (g *generator) deleteRequest() *DeleteRangeRequest {
	d := &DeleteRangeRequest{PrevKV: g.chance(2)}
	d.Key, d.RangeEnd = g.keyRange()
	return d
}

func (g *generator) txnRequest(depth int) *TxnRequest {
	t := &TxnRequest{}
	for range g.Intn(3) {
		c := Compare{Result: CompareResult(g.Intn(4)), Target: CompareTarget(g.Intn(5))}
		c.Key, c.RangeEnd = g.keyRange()
		switch c.Target {
		case CompareValue:
			c.Value = fmt.Appendf(nil, "%d", g.Intn(4))
		case CompareLease:
			c.Number = int64(g.Intn(4)) - 3
		case CompareVersion:
			c.Number = int64(g.Intn(3))
		default:
			c.Number = max(0, g.current-int64(g.Intn(10)))
		}
		t.Compare = append(t.Compare, c)
	}
	for _, branch := range []*[]Op{&t.Success, &t.Failure} {
		for range g.Intn(4) {
			var o Op
			switch kind := g.Intn(9); {
			case kind < 3:
				o.Range = g.rangeRequest()
			case kind < 6:
				o.Put = g.putRequest()
			case kind < 7 || depth == 0:
				o.DeleteRange = g.deleteRequest()
			default:
				o.Txn = g.txnRequest(depth - 1)
			}
			*branch = append(*branch, o)
		}
	}
	return t
}

func (g *generator) command() Command {
	if g.chance(25) {
		return g.authCommand()
	}
	return g.withCaller(g.commandOfKeys())
}

func (g *generator) commandOfKeys() Command {
	switch n := g.Intn(28); {
	case n < 8:
		return Command{Put: g.putRequest()}
	case n < 11:
		return Command{DeleteRange: g.deleteRequest()}
	case n < 19:
		return Command{Txn: g.txnRequest(2)}
	case n < 23:
		return g.leaseCommand()
	case n < 27:
		return g.alarmCommand()
	}
	return Command{Compact: &CompactRequest{Revision: max(-1, g.current-int64(g.Intn(20))+2)}}
}

// roundTrip returns the command as other members see it: encoded and decoded.
func roundTrip(t *testing.T, c Command) Command {
	t.Helper()
	b, err := c.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	var decoded Command
	if err := decoded.UnmarshalBinary(b); err != nil {
		t.Fatal(err)
	}
	return decoded
}

// TestAgainstModel compares every response of the store, and its reads and hashes in between, with the model's.
func TestAgainstModel(t *testing.T) {
	long.Sweep(t)
	for seed := range int64(40) {
		againstModel(t, seed, 300)
		if t.Failed() {
			return
		}
	}
}

func againstModel(t *testing.T, seed int64, steps int) {
	g := &generator{Rand: rand.New(rand.NewSource(seed))}
	s, m := newStore(), newModel()
	for step := range steps {
		g.current, _ = s.Revision()
		c := g.command()
		if c.Check(Limits{}) != nil {
			continue // the model supports only valid commands
		}
		c = roundTrip(t, c)
		got, want := applyOne(s, c), m.apply(c)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("seed %d step %d: %s\n got %s\nwant %s", seed, step, show(c), show(got), show(want))
			return
		}
		compareReads(t, g, s, m)
		compareVersions(t, s, m)
		if t.Failed() {
			t.Errorf("seed %d step %d, after %s", seed, step, show(c))
			return
		}
	}
}

func compareReads(t *testing.T, g *generator, s *Store, m *model) {
	t.Helper()
	if current, compacted := s.Revision(); current != m.current || compacted != m.compacted {
		t.Errorf("at revision %d, compacted at %d, want %d, %d", current, compacted, m.current, m.compacted)
	}
	r := *g.rangeRequest()
	gotErr, wantErr := error(nil), m.checkRevision(max(0, r.Revision))
	var got, want RangeResponse
	if wantErr == nil {
		want = m.rangeKeys(r)
	}
	if got, gotErr = s.Range(r); gotErr != wantErr || !reflect.DeepEqual(got, want) {
		t.Errorf("range %s\n got %s, %v\nwant %s, %v", show(r), show(got), gotErr, show(want), wantErr)
	}
	if txn := g.txnRequest(0); txn.ReadOnly() {
		got, gotErr := s.ReadTxnContext(t.Context(), *txn)
		var want TxnResponse
		wantErr := m.checkTxn(txn)
		if wantErr == nil {
			want = *m.txn(txn)
			want.Revision = m.current
		}
		if gotErr != wantErr || !reflect.DeepEqual(got, want) {
			t.Errorf("read %s\n got %s, %v\nwant %s, %v", show(txn), show(got), gotErr, show(want), wantErr)
		}
	}
	compareEvents(t, g, s, m)
	if got := s.LeasesAfter(0, 99); !slices.Equal(got, m.leases) || s.Keeper() != m.lessor {
		t.Errorf("the leases are %v, %v, want %v, %v", got, s.Keeper(), m.leases, m.lessor)
	}
	if got, want := s.Alarms(), slices.SortedFunc(maps.Keys(m.alarms), compareAlarms); !slices.Equal(got, want) {
		t.Errorf("the alarms are %v, want %v", got, want)
	}
	if want := m.auth; !reflect.DeepEqual(s.Auth().Parts(), want.Parts()) {
		t.Errorf("the users are %+v, want %+v", s.Auth().Parts(), want.Parts())
	}
	id := g.lease()
	lease, ok := s.Lease(id)
	if want := m.lease(id); ok != (want != nil) || ok && lease != *want {
		t.Errorf("lease %d is %v, %v, want %v", id, lease, ok, want)
	}
	if got, want := s.LeaseKeys(id), m.leaseKeys(id); !reflect.DeepEqual(got, want) {
		t.Errorf("lease %d has keys %q, want %q", id, got, want)
	}
	revision := max(m.compacted, m.current-int64(g.Intn(10)), 1)
	if hash, err := s.HashKV(revision); err != nil || hash.Hash != m.hashKV(revision) {
		t.Errorf("hash at %d is %v, %v, want %d", revision, hash, err, m.hashKV(revision))
	}
}

// compareVersions checks that the trimmed store has exactly the versions that etcd would have on disk after its
// compactions, and that Size counts exactly these.
func compareVersions(t *testing.T, s *Store, m *model) {
	t.Helper()
	trimAll(s)
	var stored []Change
	for _, v := range storedVersions(t, s) {
		stored = append(stored, Change{Key: v.key, Sub: v.sub, Now: v.toVersion()})
	}
	want, size := m.history(), int64(0)
	if !reflect.DeepEqual(stored, want) {
		t.Errorf("the disk has\n%+v, want\n%+v", stored, want)
	}
	for _, c := range want {
		size += storedBytes + int64(len(c.Key)+len(c.Now.Value))
	}
	if keys := len(m.state(m.current)); s.Size() != size || s.Counts().Keys != keys {
		t.Errorf("%d keys of %d bytes, want %d of %d", s.Counts().Keys, s.Size(), keys, size)
	}
	leasesWellFormed(t, s)
}

// show formats a value, and dereferences its pointers.
func show(v any) string {
	switch v := v.(type) {
	case Command:
		switch {
		case v.Put != nil:
			return fmt.Sprintf("put %+v", *v.Put)
		case v.DeleteRange != nil:
			return fmt.Sprintf("delete %+v", *v.DeleteRange)
		case v.Txn != nil:
			return show(v.Txn)
		case v.Compact != nil:
			return fmt.Sprintf("compact %+v", *v.Compact)
		}
		return fmt.Sprintf("grant %+v revoke %+v keep %+v alarm %+v users %+v by %+v",
			v.LeaseGrant, v.LeaseRevoke, v.KeepLeases, v.Alarm, v.Auth, v.Caller)
	case Response:
		switch {
		case v.Err != nil:
			return v.Err.Error()
		case v.Put != nil:
			return fmt.Sprintf("%+v prev %+v", *v.Put, v.Put.PrevKV)
		case v.Txn != nil:
			return show(*v.Txn)
		}
		return fmt.Sprintf("%+v %+v %+v %+v", v.DeleteRange, v.Compact, v.LeaseGrant, v.LeaseRevoke)
	case *TxnRequest:
		text := fmt.Sprintf("txn{if %+v", v.Compare)
		for name, ops := range map[string][]Op{"then": v.Success, "else": v.Failure} {
			text += " " + name
			for _, o := range ops {
				switch {
				case o.Range != nil:
					text += fmt.Sprintf(" range%+v", *o.Range)
				case o.Txn != nil:
					text += " " + show(o.Txn)
				default:
					text += " " + show(Command{Put: o.Put, DeleteRange: o.DeleteRange})
				}
			}
		}
		return text + "}"
	case TxnResponse:
		text := fmt.Sprintf("{%v %d", v.Succeeded, v.Revision)
		for _, r := range v.Responses {
			switch {
			case r.Range != nil:
				text += fmt.Sprintf(" %+v", *r.Range)
			case r.Txn != nil:
				text += " " + show(*r.Txn)
			default:
				text += " " + show(Response{Put: r.Put, DeleteRange: r.DeleteRange})
			}
		}
		return text + "}"
	}
	return fmt.Sprintf("%+v", v)
}

// TestDeterminism applies one log to several members. They get it in different batches, and their readers hold
// back what a compaction may free. The members must not differ in anything but Size.
func TestDeterminism(t *testing.T) {
	for seed := range int64(20) {
		g := &generator{Rand: rand.New(rand.NewSource(seed))}
		var log []balsa.Entry[Command, Response]
		reference := newStore()
		for len(log) < 400 {
			g.current, _ = reference.Revision()
			c := g.command()
			if g.chance(10) {
				c = g.invalidCommand()
				before := reference.Hash()
				r := applyOne(reference, c)
				if r.Err == nil || r != (Response{Err: r.Err}) || reference.Hash() != before {
					t.Fatalf("seed %d: %+v is not rejected: %+v", seed, c, r)
				}
			}
			applyOne(reference, c)
			log = append(log, balsa.Entry[Command, Response]{Command: c})
		}
		for _, size := range []int{1, 7, len(log)} {
			s := newStore()
			var slow []view
			for batch := range slices.Chunk(log, size) {
				if size > 1 && g.chance(5) {
					v := s.begin()
					v.pause()
					s.mu.RUnlock()
					slow = append(slow, v)
				}
				if err := s.Apply(slices.Values(batch)); err != nil {
					t.Fatal(err)
				}
			}
			if got, want := s.Hash(), reference.Hash(); got != want {
				t.Fatalf("seed %d: in batches of %d the hash is %d, want %d", seed, size, got, want)
			}
			for _, v := range slow {
				s.mu.RLock()
				v.end()
			}
		}
	}
}

// invalidCommand returns a command that Check rejects. A member of another version might propose such a command.
func (g *generator) invalidCommand() Command {
	txn := g.txnRequest(1)
	bad := []Op{
		{},
		{Range: &RangeRequest{}},
		{Range: &RangeRequest{Key: []byte("a"), SortOrder: 3}},
		{Put: &PutRequest{Key: []byte("a"), Value: []byte("v"), IgnoreValue: true}},
		{Put: &PutRequest{}, Txn: &TxnRequest{}},
	}
	txn.Success = append(txn.Success, bad[g.Intn(len(bad))])
	whole := putOp("a", "1").Put
	return []Command{
		{}, {Put: &PutRequest{}}, {DeleteRange: &DeleteRangeRequest{}}, {Txn: txn},
		{Put: whole, DeleteRange: &DeleteRangeRequest{Key: []byte("a")}}, {Compact: &CompactRequest{Revision: 1 << 40}},
		{Txn: &TxnRequest{Compare: []Compare{{Key: []byte("a"), Result: 9}}}},
		grant(0, 1), grant(9, 0), grant(9, leaseTTLMax+1), revoke(9), claimLessor(1, 0, 9), claimLessor(0, 9, 9),
		raise(0, 1),
		raise(3, 1),
	}[g.Intn(15)]
}
