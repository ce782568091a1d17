package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/network/transport"
)

// validate returns an error for the first invalid field.
func (c Config) validate() error {
	switch {
	case c.Dir == "":
		return errors.New("balsa: Config.Dir is empty: set it to this member's data directory")
	case c.ID == 0:
		return errors.New("balsa: Config.ID is zero: set it to this member's ID in Config.Members")
	case c.Join != 0 && len(c.Members) > 0:
		return errors.New("balsa: Config.Members and Config.Join exclude each other: set Members to bootstrap a " +
			"cluster, or Join to join one")
	case c.Join != 0 && c.Listen == "":
		return errors.New("balsa: Config.Listen is empty: Config.Join requires a listen address")
	case len(c.Members) == 0 && c.Listen == "":
		return errors.New("balsa: Config.Members and Config.Listen are empty: set Members to bootstrap a cluster, or " +
			"Listen to be added to one")
	case !c.isInitialMember() && c.Listen == "":
		return fmt.Errorf("balsa: Config.Members does not include this member, ID %x: correct Config.ID, or set "+
			"Config.Listen for a member that is added later", c.ID)
	case c.HeartbeatInterval < time.Millisecond:
		return fmt.Errorf("balsa: Config.HeartbeatInterval %v is less than 1ms", c.HeartbeatInterval)
	case c.ElectionTimeout/3 < c.HeartbeatInterval: // the product could overflow
		return fmt.Errorf("balsa: Config.ElectionTimeout %v is less than three heartbeats of %v",
			c.ElectionTimeout, c.HeartbeatInterval)
	case c.StepDownTimeout != 0 && c.StepDownTimeout/3 < c.HeartbeatInterval,
		c.StepDownTimeout > c.ElectionTimeout-c.HeartbeatInterval:
		return fmt.Errorf("balsa: Config.StepDownTimeout %v is not within %v..%v",
			c.StepDownTimeout, 3*c.HeartbeatInterval, c.ElectionTimeout-c.HeartbeatInterval)
	case c.manyGroups && (c.UnsafeRejoin || c.StepDownTimeout != 0 || c.LogTailEntries != 0):
		return errors.New("balsa: unset Config.UnsafeRejoin, StepDownTimeout and LogTailEntries for a Host")
	case c.manyGroups && c.AutoTransfer:
		return errors.New("balsa: unset Config.AutoTransfer for a Host")
	case c.ClockDrift != 0 && !(c.ClockDrift >= clockDriftMin && c.ClockDrift <= 1):
		return fmt.Errorf("balsa: Config.ClockDrift %v is neither 0 nor within %v..1", c.ClockDrift, clockDriftMin)
	case c.CommandBytesMax < 0 || c.CommandBytesMax > commandBytesLimit:
		return fmt.Errorf("balsa: Config.CommandBytesMax %d is not within 1..%d", c.CommandBytesMax, commandBytesLimit)
	case c.ElectionTimeout > electionTimeoutLimit:
		return fmt.Errorf("balsa: Config.ElectionTimeout %v is more than %v", c.ElectionTimeout, electionTimeoutLimit)
	case c.PendingBytesMax < 0 || c.PendingBytesMax > pendingBytesLimit:
		return fmt.Errorf("balsa: Config.PendingBytesMax %d is not within 1..%d", c.PendingBytesMax, pendingBytesLimit)
	case c.SnapshotInterval < 0:
		return errors.New("balsa: Config.SnapshotInterval is negative: set it to zero to disable snapshots by time")
	case c.SnapshotLogBytes < 0 || c.LogTailBytes < 0:
		return errors.New("balsa: Config.SnapshotLogBytes and Config.LogTailBytes cannot be negative")
	}
	if err := c.TLS.Check(); err != nil {
		return errorf("balsa: Config.%w", err)
	}
	if err := validateMembers("Config.Members", c.Members, false); err != nil {
		return err
	}
	if err := transport.CheckAdvertise(c.Advertise); c.Advertise != "" && err != nil {
		return errorf("balsa: this member's address is not reachable by peers: set Config.Advertise, or its "+
			"address in Config.Members: %w", err)
	}
	if len(c.Members) > 0 && !slices.ContainsFunc(c.Members, func(m Member) bool { return !m.Learner }) {
		return errors.New("balsa: Config.Members are all learners: at least one must be a voter")
	}
	return cmp.Or(c.validateLabelBytes(), c.Archive.validate())
}

// commandBytesLimit is the largest command that fits in a transport frame.
const commandBytesLimit = 48 << 20

// pendingBytesLimit is half of the largest WAL write: a newly elected leader may receive all waiting proposals in one
// step.
const pendingBytesLimit = 512 << 20

// electionTimeoutLimit keeps the tick count from overflowing a 32-bit int.
const electionTimeoutLimit = time.Hour

// clockDriftMin is twice the maximum rate at which the operating system slews a clock.
const clockDriftMin = 0.001
