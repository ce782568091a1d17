package balsa

import (
	"time"

	"github.com/balsa-raft/balsa/host"
)

// Level says how fresh a read must be. The zero Level is Linearizable. Levels can be compared.
type Level = host.Level

var (
	// Linearizable: the read sees every command that was applied on any member before the read began. It costs a
	// round trip between the leader and a majority, which all waiting reads share, and no disk write (thesis
	// §6.4). It does not depend on clocks.
	Linearizable = host.Linearizable
	// Lease: the same as Linearizable, but cheaper. A leader that is certain that no other leader can have been
	// elected answers at once, and another member needs only the leader's answer (thesis §6.4.1). The certainty is
	// as good as Config.ClockDrift. Without ClockDrift, Lease is Linearizable.
	Lease = host.Lease
	// Local: the read sees what this member has applied. It costs nothing and never waits, and the state may be
	// old without bound. After a start it may even be older than what this member has shown before: the member
	// applies its log anew, and learns only from a leader how much of it is committed.
	Local = host.Local
	// Monotonic: as Local, but never older than anything that this member has shown or answered before, in this
	// process or an earlier one. After a start the read waits until the member has caught up with the cluster
	// once. That takes one Linearizable read, which all waiting reads share. From then on a Monotonic read costs
	// nothing and needs no leader. Node.Behind says what it waits for.
	Monotonic = host.Monotonic
)

// AtLeast is the level of a read that sees command i, a Result.Index, and all commands before it. So clients read
// their own writes, whichever member they proposed them on. The read needs no leader. It waits until this member
// has applied command i, or until ctx ends.
func AtLeast(i Index) Level { return host.AtLeast(i) }

// AtMostOld is the level of a read that sees every command that was applied on any member until age before the
// read began, by this member's clock. It costs nothing if this member has answered a Linearizable or AtMostOld
// read that began no longer ago than age. Otherwise it is a Linearizable read itself, and waits while there is no
// leader that a majority hears. A leader that was deposed without knowing it cannot confirm the read.
func AtMostOld(age time.Duration) Level { return host.AtMostOld(age) }

// Behind returns nil if Monotonic reads need not wait at this member. Otherwise the error says what they wait for: a
// leader (ErrNoLeader), its answer, or entries that are still to be applied, and how many. Behind never waits, and
// begins nothing: only a read makes a member ask how far the cluster is.
func (n *Node[C, R]) Behind() error { return n.group.Behind() }
