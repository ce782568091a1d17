package fair

import (
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// fill takes units of one byte until the pool refuses, and returns their number.
func fill(p *Pool, r Request) (taken int64) {
	for r.Bytes = 1; p.Take(r); taken++ {
	}
	return taken
}

func TestSoleClientGetsTheCapacity(t *testing.T) {
	if got := fill(new(Pool), Request{Holding: new(Holding), Capacity: 1000}); got != 1000 {
		t.Errorf("got %d", got)
	}
}

// TestLargestHolderIsRefusedFirst: each further client still gets a part of the margin, and can take it although the
// larger holders keep trying.
func TestLargestHolderIsRefusedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const capacity = 100_000
		var p Pool
		var earlier []*Holding
		for range 4 {
			newcomer := new(Holding)
			got := fill(&p, Request{Holding: newcomer, Capacity: capacity})
			if got < 50 {
				t.Errorf("client %d got %d", len(earlier), got)
			}
			time.Sleep(2 * demandLasts)
			for i, h := range earlier {
				if more := fill(&p, Request{Holding: h, Capacity: capacity}); more > 0 {
					t.Errorf("client %d got %d more after a smaller one was refused", i, more)
				}
			}
			earlier = append(earlier, newcomer)
		}
		if p.Held() > capacity+capacity/marginShare {
			t.Errorf("%d are held", p.Held())
		}
	})
}

func TestSmallCallsPassTheirClientsLargeOnes(t *testing.T) {
	p, r := new(Pool), Request{Holding: new(Holding), Capacity: 16_000}
	fill(p, r)
	r.IsSmall = true
	if got := fill(p, r); got != 1000 {
		t.Errorf("small calls got %d", got)
	}
	if got := fill(p, Request{Holding: new(Holding), Capacity: r.Capacity}); got < 2000 {
		t.Errorf("another client got %d", got)
	}
}

// TestMarginOutlastsASmallerCapacity: the capacity falls when the heap grows, which the largest holder causes.
func TestMarginOutlastsASmallerCapacity(t *testing.T) {
	for held, want := range map[int64]bool{1500: true, 2000: false} {
		var p Pool
		p.Force(new(Holding), held)
		if got := p.Take(Request{Holding: new(Holding), Bytes: 100, Capacity: 1000}); got != want {
			t.Errorf("with %d held: %t", held, got)
		}
	}
}

// TestLargeRequestOfASmallerHolder: it exceeds the margin, while a larger holder takes again whatever it has released.
func TestLargeRequestOfASmallerHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pool
		greedy := Request{Holding: new(Holding), Capacity: 1000}
		other := Request{Holding: new(Holding), Bytes: 400, Capacity: 1000}
		fill(&p, greedy)
		for attempts := 0; !p.Take(other); attempts++ {
			if attempts == 10 {
				t.Fatalf("it starves, and the other client holds %d", greedy.Holding.Load())
			}
			p.Give(greedy.Holding, 100)
			fill(&p, greedy)
			time.Sleep(demandLasts / 2)
		}
		p.Give(other.Holding, other.Bytes)
		time.Sleep(2 * demandLasts)
		if fill(&p, greedy); p.Held() != 1000 {
			t.Errorf("afterwards the pool fills to %d", p.Held())
		}
	})
}

// TestPoolIsBounded: whatever clients do, the pool has the sum of their holdings, and stays within its margin.
func TestPoolIsBounded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const capacity = 1000
		var p Pool
		var clients [4]Holding
		for range 100 {
			h := &clients[rapid.IntRange(0, 3).Draw(t, "client")]
			if rapid.IntRange(0, 2).Draw(t, "op") == 0 {
				p.Give(h, rapid.Int64Range(0, h.Load()).Draw(t, "released"))
			} else {
				p.Take(Request{h, rapid.Int64Range(0, 1200).Draw(t, "bytes"), capacity, rapid.Bool().Draw(t, "small")})
			}
			if p.Held() > capacity+capacity/marginShare {
				t.Fatalf("%d are held", p.Held())
			}
		}
		for i := range clients {
			p.Give(&clients[i], clients[i].Load())
		}
		if p.Held() != 0 || p.margin.Load() != 0 {
			t.Fatalf("%d are held at the end, and %d of the margin", p.Held(), p.margin.Load())
		}
	})
}

// TestMarginIsNotRenewed: releasing forced bytes frees the client's part of the margin, which it takes again.
func TestMarginIsNotRenewed(t *testing.T) {
	p, r := new(Pool), Request{Holding: new(Holding), Capacity: 16_000, IsSmall: true}
	for range 100 {
		fill(p, r)
		p.Force(r.Holding, 500)
		p.Give(r.Holding, 500)
	}
	if p.Held() > 17_000 {
		t.Errorf("the client holds %d", p.Held())
	}
}
