package host

import "github.com/balsa-raft/balsa/internal/wakeup"

func idle(b wakeup.Backoff[int]) {
	_ = wakeup.After(1, 2)
	_ = b.Seeded(nil)
	_ = wakeup.Until(2) // want "wakeup.Until -> wall.Now -> time.Now"
	_ = b.Jitter        // want "wakeup.Jitter -> rand.Intn"
}
