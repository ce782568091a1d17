package hashicorp

import (
	"errors"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Options replaces the stores and the transport of raft.NewRaft. Set Dir or InMemory, and Bind or Stream.
type Options struct {
	// Dir is the application's Raft directory, which may contain other files. Balsa uses its subdirectory "balsa", or
	// Dir itself if that is a Balsa data directory already, as after an import.
	Dir string
	// InMemory keeps the log and the snapshots in memory, like raft.InmemStore. Dir is then ignored.
	InMemory bool

	// Bind is the TCP address to listen on. Port 0 picks a free port, which Raft.LocalAddr returns.
	Bind string
	// Stream listens and dials instead of TCP, and Bind is then ignored. Raft.Shutdown closes it.
	Stream raft.StreamLayer
	// Advertise is the address at which peers reach this server. The default is Bind, or the address of Stream.
	Advertise string

	// Tune, if set, edits Balsa's configuration, for example TLS or Meter. It must leave the identity, members,
	// directory, network and addresses unchanged.
	Tune func(*balsa.Config)
}

// commandBytesMax is Balsa's maximum, because hashicorp/raft has no limit.
const commandBytesMax = 48 << 20

// never disables balsa.Config.SnapshotLogBytes, so that only SnapshotThreshold triggers snapshots. An FSM that does not
// implement them relies on that.
const never = 1 << 60

// config converts conf to a balsa.Config, except for the listener.
func (o Options) config(conf *raft.Config) (balsa.Config, error) {
	if err := raft.ValidateConfig(conf); err != nil {
		return balsa.Config{}, err
	}
	if conf.NoSnapshotRestoreOnStart {
		return balsa.Config{}, errors.New("balsa: NoSnapshotRestoreOnStart is not supported: unset it, or " +
			"implement balsa.OnDiskStateMachine on the native API")
	}
	// Followers learn of a commit within a tenth of a heartbeat interval.
	heartbeat := min(conf.HeartbeatTimeout/10, conf.LeaderLeaseTimeout/5, 10*min(conf.CommitTimeout, time.Hour))
	c := balsa.Config{
		ID: ID(conf.LocalID), Logger: slog.New(newLogHandler(conf)), CommandBytesMax: commandBytesMax,
		ElectionTimeout: conf.HeartbeatTimeout, HeartbeatInterval: max(heartbeat, time.Millisecond),
		SnapshotLogBytes: never, LogTailEntries: conf.TrailingLogs,
		// Applications restart servers without their data, and expect them to catch up.
		AutoReplace: true, UnsafeRejoin: o.InMemory,
	}
	var err error
	if o.InMemory {
		c.FS, c.Dir = memfs.New(), dataName
	} else if c.Dir, err = o.dataDir(); err != nil {
		return c, err
	}
	if o.Tune != nil {
		o.Tune(&c)
	}
	if c.StepDownTimeout == 0 {
		c.StepDownTimeout = stepDownTimeout(conf.LeaderLeaseTimeout, c)
	}
	return c, nil
}

// stepDownTimeout fits LeaderLeaseTimeout between Balsa's timeouts, which Tune may have changed. A follower's timer
// starts earlier than the leader's, so it stays a heartbeat below the election timeout. It is zero if nothing fits.
func stepDownTimeout(lease time.Duration, c balsa.Config) time.Duration {
	timeout := min(max(lease, 3*c.HeartbeatInterval), c.ElectionTimeout-c.HeartbeatInterval)
	if c.HeartbeatInterval <= 0 || timeout < 3*c.HeartbeatInterval {
		return 0
	}
	return timeout
}

// warnUnsupported logs the consequence of each non-default setting that Balsa cannot honor.
func warnUnsupported(conf *raft.Config, c balsa.Config) {
	for _, s := range []struct {
		applies              bool
		setting, consequence string
	}{
		{c.StepDownTimeout == 0 || c.StepDownTimeout > conf.LeaderLeaseTimeout, "LeaderLeaseTimeout",
			"with the heartbeat interval from Options.Tune, a partitioned leader steps down later"},
		{conf.ElectionTimeout > conf.HeartbeatTimeout, "ElectionTimeout",
			"a candidate retries after HeartbeatTimeout; raise that if elections do not finish"},
		{conf.MaxAppendEntries < raft.DefaultConfig().MaxAppendEntries, "MaxAppendEntries",
			"it limits the batches of a BatchingFSM, but a message has up to 1 MiB of entries"},
		{conf.PreVoteDisabled, "PreVoteDisabled", "a partitioned server does not raise its term"},
		{conf.ProtocolVersion < 3, "ProtocolVersion", "servers behave as with version 3"},
	} {
		if s.applies {
			logWithTimeout(c.Logger, slog.LevelWarn, "a raft.Config setting is not honored",
				"setting", s.setting, "consequence", s.consequence)
		}
	}
}
