package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"log/slog"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/abspath"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/vfs"
)

type Config struct {
	Dir               string
	ID                NodeID
	ClusterID         uint64
	Members           []Member
	UnsafeBootstrap   bool
	Join              uint64
	AutoReplace       bool
	UnsafeRejoin      bool
	Listen            string
	ListenAlso        []string
	Advertise         string
	Addresses         map[NodeID]string
	Seek              func(ctx context.Context) []string
	Network           transport.Network
	TLS               *TLS
	HeartbeatInterval time.Duration
	ElectionTimeout   time.Duration
	StepDownTimeout   time.Duration
	AutoTransfer      bool
	ClockDrift        float64
	CommandBytesMax   int
	PendingBytesMax   int
	SnapshotLogBytes  int64
	SnapshotEntries   uint64
	SnapshotInterval  time.Duration
	CompressSnapshots bool
	LogTailBytes      int64
	LogTailEntries    uint64
	ScrubInterval     time.Duration
	Archive           *Archive
	Tracer            trace.Tracer
	Meter             trace.Meter
	Logger            *slog.Logger
	Progress          func(host.Progress)
	MaySnapshot       func(written int64) error
	FS                vfs.FS

	// Resume has a Floor only for the action startup.Resume.
	Resume resume.Options
	// These are as in host.Config.
	DefersReplay bool
	Health       *health.Signal
	OnTransfer   func(Term)
	// PeerKeys, if not nil, gives the member a peer key.
	PeerKeys *peerkey.Settings
	// List is a server's initial cluster, which need not be that of the directory. By default it is Members.
	List *survey.List
	// HeedsOtherClusters is as datadir.Youth.HeedsOtherClusters, for a directory that this start creates.
	HeedsOtherClusters bool
	// SetsArchive prepares for Node.SetArchive.
	SetsArchive bool

	manyGroups bool   // set by OpenHost
	flushLog   func() // set by Open and OpenHost
}

// Defaults of Config, which are also etcd's.
const (
	DefaultHeartbeatInterval = 100 * time.Millisecond
	DefaultElectionTimeout   = time.Second
)

func (c Config) withDefaults() Config {
	// Clone, so that the caller's slice is not aliased.
	c.Members = slices.Clone(c.Members)
	if c.HeartbeatInterval == 0 {
		c.HeartbeatInterval = DefaultHeartbeatInterval
	}
	if c.ElectionTimeout == 0 {
		c.ElectionTimeout = max(DefaultElectionTimeout, 10*c.HeartbeatInterval)
	}
	if c.CommandBytesMax == 0 {
		c.CommandBytesMax = host.DefaultCommandBytesMax
	}
	if c.PendingBytesMax == 0 {
		c.PendingBytesMax = host.DefaultPendingBytesMax
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.FS == nil {
		c.FS = vfs.OS()
	}
	if self := slices.IndexFunc(c.Members, func(m Member) bool { return m.ID == c.ID }); self >= 0 {
		c.Listen = cmp.Or(c.Listen, c.Members[self].Address)
		if address := c.Members[self].Address; c.Advertise == "" && !transport.AnyPort(address) {
			c.Advertise = address
		}
	}
	return c
}

// withAbsoluteDir keeps a later os.Chdir from stopping the member. Another file system has no working directory.
func (c Config) withAbsoluteDir() Config {
	if c.FS == nil || c.FS == vfs.OS() {
		c.Dir = abspath.Of(c.Dir)
	}
	return c
}

func (c Config) Cluster() uint64 {
	if c.Join != 0 || len(c.Members) == 0 && c.Listen != "" {
		return c.Join
	}
	b := binary.LittleEndian.AppendUint64(nil, c.ClusterID)
	for _, id := range c.memberIDs() {
		b = binary.LittleEndian.AppendUint64(b, uint64(id))
	}
	sum := sha256.Sum256(b)
	return binary.LittleEndian.Uint64(sum[:])
}
