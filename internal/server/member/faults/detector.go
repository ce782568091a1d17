// Package faults says why a quorum cannot rely on this member, for all health checks.
package faults

import (
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
)

// Node is what the package needs of the Raft node.
type Node interface {
	CheckCaughtUp() error
	Status() node.Status
	Err() error
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings

	Node   Node
	Health *health.Signal
}

// Detector derives the faults from the node's status and the health signal. It is safe for concurrent use.
type Detector struct{ Config }

// New returns a Detector.
func New(c Config) *Detector { return &Detector{Config: c} }
