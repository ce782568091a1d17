package plan

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/loop"
)

// Level is the consistency level of a read: one of package host's.
type Level uint8

const (
	Linearizable Level = iota
	Lease
	AtMostOld
	AtLeast
	Local
	Monotonic
	Levels
)

func (l Level) String() string {
	return [...]string{"linearizable", "lease", "at most old", "at least", "local", "monotonic"}[l]
}

// Strict reports whether reads of this level are linearizable.
func (l Level) Strict() bool { return l <= Lease }

// Leases are a run's parameters for leases and read consistency levels.
type Leases struct {
	Promise time.Duration // how long followers promise not to vote for another; 0 disables leases
	Odd     int           // process starts with a different promise, per 1000
	Weights [Levels]int   // the relative frequency of each level

	Monotonic int // reads that use the monotonic level instead, per 1000
}

func (l Leases) String() string {
	return fmt.Sprintf("{promise:%d odd:%d weights:%v monotonic:%d}", l.Promise, l.Odd, l.Weights, l.Monotonic)
}

// Promises draws host.Config's Promise and Lease for a member that starts.
func (k *Knobs) Promises(r *rand.Rand) (promise, lease time.Duration) {
	promise = k.Leases.Promise
	if r.IntN(1000) < k.Leases.Odd {
		promise = loop.Pick(r, 0, promise/2)
	}
	// The lease ends 2 ns earlier, because clocks are rounded to nanoseconds.
	return promise, max(0, promise*time.Duration(1000-k.Drift)/time.Duration(1000+k.Drift)-2)
}

// PromiseLasts returns the minimum real duration of the longest promise, and of the shortest.
func (k *Knobs) PromiseLasts() (longest, shortest time.Duration) {
	longest = k.Leases.Promise * 1000 / time.Duration(1000+k.Drift)
	if shortest = longest; k.Leases.Odd > 0 {
		shortest /= 2
	}
	return longest, shortest
}
