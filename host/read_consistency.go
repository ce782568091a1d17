package host

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Level says how fresh a read must be. The zero Level is Linearizable. Levels can be compared.
type Level struct {
	kind  levelKind
	index raft.Index    // of AtLeast
	age   time.Duration // of AtMostOld
}

type levelKind uint8

const (
	linearizable levelKind = iota
	lease
	local
	atLeast
	atMostOld
	monotonic
)

// These are the levels without a number. See the root package for what they promise.
var (
	Linearizable = Level{kind: linearizable}
	Lease        = Level{kind: lease}
	Local        = Level{kind: local}
	Monotonic    = Level{kind: monotonic}
)

// AtLeast is the level of a state machine that has applied entry i.
func AtLeast(i raft.Index) Level { return Level{kind: atLeast, index: i} }

// AtMostOld is the level of a state machine that reflects everything committed anywhere up to age before the read
// started, by this member's clock.
func AtMostOld(age time.Duration) Level { return Level{kind: atMostOld, age: age} }

func (l Level) String() string {
	switch l.kind {
	case atLeast:
		return fmt.Sprintf("at least %d", l.index)
	case atMostOld:
		return fmt.Sprintf("at most %v old", l.age)
	case monotonic:
		return "monotonic"
	}
	return [...]string{"linearizable", "lease", "local"}[l.kind]
}
