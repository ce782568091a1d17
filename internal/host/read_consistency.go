package host

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Level is a read consistency level. The zero Level is Linearizable. Levels are comparable.
type Level struct {
	kind  levelKind
	index raft.Index    // for AtLeast
	age   time.Duration // for AtMostOld
}

type levelKind uint8

const (
	linearizable levelKind = iota
	lease
	local
	atLeast
	atMostOld
	monotonic
	readIndexOnly // returns the read index, which may not be applied yet: see Features.ObserveLog
)

// The levels without a parameter. Package balsa documents their guarantees.
var (
	Linearizable = Level{kind: linearizable}
	Lease        = Level{kind: lease}
	Local        = Level{kind: local}
	Monotonic    = Level{kind: monotonic}
)

// AtLeast is read-your-writes consistency: the state machine has applied entry i.
func AtLeast(i raft.Index) Level { return Level{kind: atLeast, index: i} }

// AtMostOld is bounded staleness: the state machine reflects everything committed anywhere up to age before the read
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
	case readIndexOnly:
		return "read index"
	}
	return [...]string{"linearizable", "lease", "local"}[l.kind]
}
