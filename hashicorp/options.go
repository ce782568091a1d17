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

// commandBytesMax is the most that Balsa allows, because hashicorp/raft has no limit.
const commandBytesMax = 48 << 20

// config translates everything but the listener.
func (o Options) config(conf *raft.Config) (balsa.Config, error) {
	if err := raft.ValidateConfig(conf); err != nil {
		return balsa.Config{}, err
	}
	if conf.NoSnapshotRestoreOnStart {
		return balsa.Config{}, errors.New("balsa: NoSnapshotRestoreOnStart is not supported: unset it, or " +
			"implement balsa.Durable on the native API")
	}
	c := balsa.Config{
		ID: ID(conf.LocalID), Logger: slog.New(newLogHandler(conf)), CommandBytesMax: commandBytesMax,
		ElectionTimeout: conf.HeartbeatTimeout, HeartbeatInterval: max(conf.HeartbeatTimeout/10, time.Millisecond),
		AutoReplace: true, // applications restart servers without their data, and expect them to catch up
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
	return c, nil
}
