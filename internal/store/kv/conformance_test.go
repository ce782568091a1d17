package kv

import (
	"testing"

	"github.com/balsa-raft/balsa/balsatest"
)

// TestConformance: the store satisfies the contract of balsa.StateMachine.
func TestConformance(t *testing.T) {
	balsatest.StateMachine(t,
		newVolatile,
		randomCommand,
		balsatest.Options[Command, Response]{
			SameBytes: true,
			State:     seen,
		})
}
