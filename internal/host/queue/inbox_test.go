package queue

import (
	"fmt"
	"testing"
)

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// TestInbox: the consumer is woken once for everything that arrives while it is busy.
func TestInbox(t *testing.T) {
	q := NewInbox[int]()
	size := func(n *int) int { return *n }
	wakes := func() int {
		n := len(q.wake)
		for range n {
			<-q.wake
		}
		return n
	}
	expect(t, "empty", q.Empty(), true)
	for n := 1; n <= 4; n++ {
		expect(t, "taken in", q.Put(n, n, 0), true)
	}
	expect(t, "wakes", wakes(), 1)
	expect(t, "over the limit", q.Put(5, 5, 10), false)
	expect(t, "below the limit", q.Put(5, 5, 11), true)
	expect(t, "wakes", wakes(), 0)
	expect(t, "up to 6 bytes", fmt.Sprint(q.TakeUpTo(6, size, nil)), "[1 2 3]")
	expect(t, "bytes", q.bytes, 9)
	expect(t, "at least one", fmt.Sprint(q.TakeUpTo(1, size, make([]int, 1, 9))), "[4]")
	expect(t, "the rest", fmt.Sprint(q.TakeUpTo(5, size, nil)), "[5]")
	expect(t, "empty", q.Empty(), true)
	expect(t, "bytes", q.bytes, 0)
	q.Put(6, 0, 1)
	expect(t, "wakes", wakes(), 1)
	expect(t, "all", fmt.Sprint(q.Take(nil)), "[6]")
	for range SpareMax + 1 {
		q.Put(7, 0, 0)
	}
	burst := q.Take(nil)
	q.Take(burst)
	expect(t, "capacity kept after a burst", cap(q.items), 0)
	q.Take(make([]int, 3, SpareMax))
	expect(t, "capacity kept", cap(q.items), SpareMax)
	q.Close()
	expect(t, "closed", q.Put(7, 0, 0), false)
}
