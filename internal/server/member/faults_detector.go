package member

import (
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// faultsNode is what the package needs of the Raft node.
type faultsNode interface {
	CheckCaughtUp() error
	Status() node.Status
	Err() error
}

// faultsConfig has the settings and the dependencies. member.Config and member.Member document them.
type faultsConfig struct {
	*settings.Settings

	Node   faultsNode
	Health *health.Signal
}

// FaultDetector derives the faults from the node's status and the health signal. It is safe for concurrent use.
type FaultDetector struct{ faultsConfig }

// newFaultDetector returns a Detector.
func newFaultDetector(c faultsConfig) *FaultDetector { return &FaultDetector{faultsConfig: c} }
