package capability

import "github.com/balsa-raft/balsa/internal/host"

// LogObserved is a state machine that wants to see commands before they are applied.
type LogObserved interface {
	// ObserveLog is that of host.Features.
	ObserveLog(readIndex host.Level) host.LogObserver
}
