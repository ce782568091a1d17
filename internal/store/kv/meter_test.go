package kv

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// accountOf returns an account with the given limit, and a context that has it. Small accounts may exceed their limit,
// so this one starts with a charge that is not small.
func accountOf(t *testing.T, capacity int64) (context.Context, func() (charged int64)) {
	const first = 1 << 20
	reference, account := &budget.Budget{}, &budget.Account{}
	reference.SetCapacity(first + capacity)
	account.Open(reference, nil)
	if err := account.Take(first); err != nil {
		t.Fatal(err)
	}
	return budget.With(t.Context(), account), func() int64 { return account.Used() - first }
}

func applyMetered(s *Store, c Command, m meter) (r Response, dropped error) {
	s.mu.Lock()
	r, dropped = s.applyCommand(c, m)
	s.mu.Unlock()
	if err := s.Apply(slices.Values([]logEntry{})); err != nil { // commits
		panic(err)
	}
	return r, dropped
}

// TestUnawaitedCommandsReadNothing: followers and replays run no ranges and read no previous values.
func TestUnawaitedCommandsReadNothing(t *testing.T) {
	s, disk := watchedStore(t, 4)
	defer s.Close()
	c := txn(TxnRequest{Success: []Op{
		getOp("0000", 0),
		{Put: &PutRequest{Key: b("0001"), PrevKV: true}},
		txnOp(TxnRequest{Success: []Op{{DeleteRange: &DeleteRangeRequest{Key: b("0002"), PrevKV: true}}}}),
	}})
	if err := s.Apply(slices.Values([]logEntry{balsa.NewEntry[Command, Response](0, 0, c, nil)})); err != nil {
		t.Fatal(err)
	}
	if counts := s.Counts(); disk.valuesFound != 0 || counts.Ranges != 0 || counts.Keys != 3 {
		t.Errorf("%d values were read, %+v", disk.valuesFound, counts)
	}
}

// TestResponsesDoNotChangeTheState: a command has the same effect and the same error whether its response is built,
// skipped, or dropped at any point. Measure never predicts less than is charged.
func TestResponsesDoNotChangeTheState(t *testing.T) {
	drops := 0
	for seed := range int64(6) {
		g := &generator{Rand: rand.New(rand.NewSource(seed))}
		want, unread, short := newStore(), openEmpty(t, simpleDisk, 0), openEmpty(t, simpleDisk, 20_000)
		for step := range 150 {
			g.current, _ = want.Revision()
			c := g.command()
			if c.Put != nil && !c.Put.IgnoreValue {
				c.Put.Value = make([]byte, g.Intn(2*chargeStep))
			}
			built, _ := short.Measure(t.Context(), Op{Put: c.Put, DeleteRange: c.DeleteRange, Txn: c.Txn}, 1<<40)
			capacity := g.Int63n(4 * chargeStep)
			ctx, _ := accountOf(t, capacity)
			wanted := applyOne(want, c)
			skipped, _ := applyMetered(unread, c, meter{unawaited: true})
			got, dropped := applyMetered(short, c, meter{ctx: ctx})
			if skipped.Err != wanted.Err || got.Err != wanted.Err || dropped == nil && !reflect.DeepEqual(got, wanted) {
				t.Fatalf("seed %d, step %d: %.500s: %.500s and %.500s, want %.500s",
					seed, step, show(c), show(skipped), show(got), show(wanted))
			}
			if dropped != nil {
				drops++
			}
			if dropped != nil && built <= capacity && !deletes(c.Txn) { // a delete moves other keys within a limit
				t.Fatalf("seed %d, step %d: %s: %d bytes were measured: %v", seed, step, show(c), built, dropped)
			}
		}
		if unread.Hash() != want.Hash() || short.Hash() != want.Hash() {
			t.Errorf("seed %d: the hashes are %d and %d, want %d", seed, unread.Hash(), short.Hash(), want.Hash())
		}
	}
	if drops < 10 {
		t.Errorf("only %d responses were dropped", drops)
	}
}

func deletes(t *TxnRequest) bool {
	return t != nil && slices.ContainsFunc(slices.Concat(t.Success, t.Failure),
		func(o Op) bool { return o.DeleteRange != nil || deletes(o.Txn) })
}

// TestResponsesAreCharged: every operation that reads values is charged, fails over the limit, and can be measured
// without reading a value.
func TestResponsesAreCharged(t *testing.T) {
	const keys = 10
	all := RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	first := all
	first.SortOrder, first.SortTarget, first.Limit = SortDescend, SortByValue, 1
	deleteAll := DeleteRangeRequest{Key: all.Key, RangeEnd: all.RangeEnd, PrevKV: true}
	fresh := putOp("new", strings.Repeat("y", largeBytes))
	for name, c := range map[string]struct {
		op     Op
		values int64 // that are held at a time
	}{
		"one key":            {getOp("0001", 0), 1},
		"a range":            {Op{Range: &all}, keys},
		"a sorted range":     {Op{Range: &first}, 6},
		"a read-only txn":    {txnOp(TxnRequest{Success: slices.Repeat([]Op{getOp("0001", 0)}, 5)}), 5},
		"a put":              {Op{Put: &PutRequest{Key: b("0001"), PrevKV: true}}, 1},
		"a delete":           {Op{DeleteRange: &deleteAll}, keys},
		"a nested txn":       {txnOp(TxnRequest{Success: []Op{txnOp(TxnRequest{Success: []Op{{Range: &all}}})}}), keys},
		"reads of a new key": {txnOp(TxnRequest{Success: []Op{fresh, getOp("new", 0), {Range: &all}}}), keys + 2},
	} {
		for _, capacity := range []int64{c.values*largeBytes - 2*chargeStep, (c.values + 1) * largeBytes} {
			t.Run(fmt.Sprint(name, " with ", capacity), func(t *testing.T) {
				s, disk := watchedStore(t, keys)
				defer s.Close()
				built, encoded := s.Measure(t.Context(), c.op, 1<<40)
				if built/largeBytes != c.values || encoded < largeBytes || encoded > built || disk.valuesFound > 0 {
					t.Errorf("measured %d and %d bytes, and read %d values", built, encoded, disk.valuesFound)
				}
				ctx, charged := accountOf(t, capacity)
				_, short := errors.AsType[*budget.Error](runOp(ctx, s, c.op))
				if short != (capacity < built) || charged() > built || !short && charged() < built-2*chargeStep {
					t.Errorf("short of memory: %v, charged %d of %d bytes", short, charged(), built)
				}
			})
		}
	}
}

// TestFewOfManyKeys: only the values that are returned are read and charged.
func TestFewOfManyKeys(t *testing.T) {
	const keys, limit = 20, 2
	r := RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, SortOrder: SortDescend, SortTarget: SortByMod, Limit: limit}
	s, disk := watchedStore(t, keys)
	defer s.Close()
	ctx, charged := accountOf(t, (limit+1)*largeBytes)
	got, err := s.RangeContext(ctx, r)
	if err != nil || len(got.KVs) != limit || len(got.KVs[limit-1].Value) != largeBytes || got.Count != keys {
		t.Fatalf("%d of %d keys, %v", len(got.KVs), got.Count, err)
	}
	if disk.valuesFound > limit || charged() < limit*largeBytes {
		t.Errorf("read %d values, and charged %d bytes", disk.valuesFound, charged())
	}
	ctx, _ = accountOf(t, limit*largeBytes-2*chargeStep)
	_, err = s.RangeContext(ctx, r)
	if _, short := errors.AsType[*budget.Error](err); !short {
		t.Errorf("with too little memory: %v", err)
	}
}

func runOp(ctx context.Context, s *Store, op Op) (err error) {
	switch {
	case op.Range != nil:
		_, err = s.RangeContext(ctx, *op.Range)
	case op.Txn != nil && op.Txn.ReadOnly():
		_, err = s.ReadTxnContext(ctx, *op.Txn)
	default:
		_, err = applyMetered(s, Command{Put: op.Put, DeleteRange: op.DeleteRange, Txn: op.Txn}, meter{ctx: ctx})
	}
	return err
}

func TestLeaseKeysAreCharged(t *testing.T) {
	const keys, bytes = 1000, 1000 * (leaseKeyBytes + 5)
	s := newStore()
	mustApply(s, Command{LeaseGrant: &LeaseGrantRequest{ID: 1, TTL: 60}})
	for i := range keys {
		mustApply(s, Command{Put: &PutRequest{Key: scanKey(i), Lease: 1}})
	}
	ctx, charged := accountOf(t, bytes)
	if found, err := s.LeaseKeysContext(ctx, 1); len(found) != keys || charged() < bytes-chargeStep {
		t.Errorf("%d keys, %v, charged %d of %d bytes", len(found), err, charged(), bytes)
	}
	ctx, _ = accountOf(t, bytes/2)
	found, err := s.LeaseKeysContext(ctx, 1)
	if _, short := errors.AsType[*budget.Error](err); !short || found != nil {
		t.Errorf("with half the memory: %d keys, %v", len(found), err)
	}
}

// TestReadSmallTxn: it stops at its size and at the end of the free scan, and then counts no operation.
func TestReadSmallTxn(t *testing.T) {
	const keys = fair.FreeKeys + 1
	s := newScanTest(t, 1, 0)
	s.fill(keys, 10)
	for _, store := range []*Store{s.store, s.reference} {
		for name, c := range map[string]struct {
			keys     int
			bytesMax int64
			want     error
		}{"small": {10, 1 << 20, nil}, "large": {100, 8 << 10, ErrNotSmall}, "long": {keys, 1 << 20, ErrNotSmall}} {
			get := Op{Range: &RangeRequest{Key: scanKey(0), RangeEnd: scanKey(c.keys)}}
			r := TxnRequest{Success: []Op{get, get}}
			ctx, charged := accountOf(t, 1<<30)
			before := store.Counts()
			got, err := store.ReadSmallTxn(ctx, r, c.bytesMax)
			if err != c.want || charged() > c.bytesMax {
				t.Errorf("%s: %v, and %d bytes are charged", name, err, charged())
			}
			if err == nil {
				before.Ranges, before.Txns = before.Ranges+2, before.Txns+1
				if _, want := store.Measure(ctx, Op{Txn: &r}, 1<<30); got.EncodedBytes() != want {
					t.Errorf("%s: %d encoded bytes, want %d", name, got.EncodedBytes(), want)
				}
			}
			if after := store.Counts(); after != before {
				t.Errorf("%s: the counts are %+v, want %+v", name, after, before)
			}
		}
	}
}
