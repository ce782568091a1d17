package budget

import (
	"errors"
	"testing"

	"pgregory.net/rapid"
)

func open(b *Budget) *Account {
	a := &Account{}
	a.Open(b, nil)
	return a
}

// TestAccounts: whatever accounts do, the budget holds the sum of what they have acquired, charges never exceed the
// capacity plus the reserve, and closing the accounts releases everything.
func TestAccounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b, forced := &Budget{}, false
		b.SetCapacity(1 << 20)
		all := []*Account{open(b), open(b), open(b)}
		for range rapid.IntRange(0, 40).Draw(t, "steps") {
			a, n := all[rapid.IntRange(0, 2).Draw(t, "account")], rapid.Int64Range(0, 1<<20).Draw(t, "bytes")
			switch used := a.Used(); rapid.IntRange(0, 6).Draw(t, "op") {
			case 0, 1:
				if err := a.Take(n); (err == nil) != (a.Used() == used+n) && n > 0 {
					t.Fatalf("Take(%d): %v, and %d became %d", n, err, used, a.Used())
				}
			case 2:
				a.Give(n)
			case 3:
				a.Keep(n)
				forced = true
			case 4:
				a.Force(n)
				forced = true
			case 5:
				a.cover(n)
			case 6:
				a.Close()
			}
			if sum := all[0].taken + all[1].taken + all[2].taken; b.Held() != sum ||
				!forced && sum > b.Capacity()+3*smallBytes {
				t.Fatalf("the accounts have %d, and the budget says %d of %d", sum, b.Held(), b.Capacity())
			}
		}
		for _, a := range all {
			a.Close()
			if err := a.Take(1); !errors.Is(err, ErrClosed) {
				t.Fatalf("a charge after Close: %v", err)
			}
		}
		if b.Held() != 0 || b.reserve.Held() != 0 {
			t.Fatalf("%d bytes are held, and %d of the reserve", b.Held(), b.reserve.Held())
		}
	})
}

// TestReserveForSmallCalls: a bounded number of small calls proceed while large ones hold more than the capacity.
func TestReserveForSmallCalls(t *testing.T) {
	b := &Budget{}
	b.SetCapacity(1 << 20)
	b.Force(nil, 1<<30)
	if err := open(b).Take(smallBytes + 1); !Temporary(err) {
		t.Errorf("a large charge: %v", err)
	}
	admitted := 0
	for ; admitted < 1000 && open(b).Take(64<<10) == nil; admitted++ {
	}
	if admitted != reserveMin/(64<<10) {
		t.Errorf("%d small calls were admitted", admitted)
	}
}

// TestReserve: what is reserved can be charged even if the budget is used up by then.
func TestReserve(t *testing.T) {
	b := &Budget{}
	b.SetCapacity(1 << 20)
	a := open(b)
	if err := a.Reserve(t.Context(), 1<<20); err != nil {
		t.Fatal(err)
	}
	b.SetCapacity(0)
	if first, second := a.Take(1<<20), a.Take(1); first != nil || second == nil || Temporary(second) {
		t.Errorf("what was reserved: %v; a byte more: %v", first, second)
	}
}

type stalled string

func (s stalled) EvictIfStalled() string { return string(s) }

// TestEvictsOnlyInShortage: a stalled client stays until another call fails to get memory that it might hold.
func TestEvictsOnlyInShortage(t *testing.T) {
	b := &Budget{}
	b.SetCapacity(100)
	b.Register(stalled("a"))
	b.Take(nil, 100, b.Capacity())
	b.Take(nil, 101, b.Capacity()) // no eviction would make this fit
	if got := b.EvictStalled(); len(got) != 0 {
		t.Errorf("evicted without a shortage: %v", got)
	}
	b.Take(nil, 1, b.Capacity())
	if first, second := b.EvictStalled(), b.EvictStalled(); len(first) != 1 || len(second) != 0 {
		t.Errorf("after a shortage: %v, and then %v", first, second)
	}
}
