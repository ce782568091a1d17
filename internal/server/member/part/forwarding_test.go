package part

import (
	"testing"
	"time"
)

func TestWindowFollowsTheDistance(t *testing.T) {
	for distance, want := range map[time.Duration]int32{
		0: 64 << 10, 15 * time.Millisecond: 64 << 10, 40 * time.Millisecond: 256 << 10, time.Hour: 1 << 20,
	} {
		if got := windowBytes(windowClass(distance)); got != want {
			t.Errorf("at %v the window has %d bytes, want %d", distance, got, want)
		}
	}
}
