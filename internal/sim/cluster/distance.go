package cluster

import (
	"log/slog"
	"time"
)

// Health reports arrive when the receiver's timer fires, as digests do. So a member can measure a much longer round
// trip than another on a network without faults, and rightly transfer leadership for that.

type distanceTransfers struct{ count int }

var distanceTransfersOf = NewNote[distanceTransfers]()

// TransfersForDistance returns how often a leader has chosen a voter whose quorum it found much nearer.
func (w *World) TransfersForDistance() int { return distanceTransfersOf.Of(w).count }

// noteTransfer counts a log record if it is of such a transfer.
func (w *World) noteTransfer(r slog.Record) {
	var own, target time.Duration
	for a := range r.Attrs {
		switch a.Key {
		case "quorumRoundTrip":
			own, _ = time.ParseDuration(a.Value.String())
		case "targetQuorumRoundTrip":
			target, _ = time.ParseDuration(a.Value.String())
		}
	}
	if target > 0 && own > 2*target {
		distanceTransfersOf.Of(w).count++
	}
}
