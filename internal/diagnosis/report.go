package diagnosis

import (
	"slices"
	"strconv"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// ID is a member's, cluster's or data directory's ID. In JSON it is a hexadecimal string: JavaScript would round a
// number.
type ID uint64

func (id ID) String() string { return strconv.FormatUint(uint64(id), 16) }

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	*id = ID(n)
	return err
}

// Report is a member's description of itself. It has no keys, values or credentials.
type Report struct {
	ID          ID     `json:"id"`
	Cluster     ID     `json:"cluster,omitzero"`
	Name        string `json:"name,omitzero"`
	ClusterName string `json:"clusterName,omitzero"`
	Version     string `json:"version,omitzero"`
	Platform    string `json:"platform,omitzero"`
	StartedAs   Role   `json:"startedAs,omitzero"` // by its settings
	// Partial marks a report that was derived from a member's status, as that of etcd. Most of its fields are unknown.
	Partial bool `json:"partial,omitzero"`
	// Etcd marks the partial report of a member that runs etcd.
	Etcd bool `json:"etcd,omitzero"`
	// Condition is why a member that has no data waits, if that is known.
	Condition condition.Kind `json:"condition,omitzero"`
	// Waiting, LogBytes and Groups are only in an application's report: see balsa.Status. Only a Host has Groups.
	Waiting  string  `json:"waiting,omitzero"`
	LogBytes int64   `json:"logBytes,omitzero"`
	Groups   *Groups `json:"groups,omitzero"`
	// Time and Started are by the member's own clock, like all times in its report.
	Time    time.Time `json:"time,omitzero"`
	Started time.Time `json:"started,omitzero"`

	Leader  ID     `json:"leader,omitzero"`
	Term    uint64 `json:"term,omitzero"`
	First   uint64 `json:"first,omitzero"` // the first index of its log
	Durable uint64 `json:"durable,omitzero"`
	Commit  uint64 `json:"commit,omitzero"`
	Applied uint64 `json:"applied,omitzero"`
	// Settled is the commit index of at least LagMin ago. A member that has not applied it lags.
	Settled   uint64     `json:"settled,omitzero"`
	Members   []Member   `json:"members,omitzero"`
	Pending   string     `json:"pending,omitzero"` // what the membership change in progress waits for
	Peers     []Peer     `json:"peers,omitzero"`
	Elections []Election `json:"elections,omitzero"` // of the last ElectionWindow, oldest first
	Unapplied *Lag       `json:"unapplied,omitzero"` // only from a replica
	// NeverAdded are the other names in the --initial-cluster of a member that has bootstrapped alone, and stayed so.
	NeverAdded []string `json:"neverAdded,omitzero"`

	Alarms []Alarm `json:"alarms,omitzero"`
	// See balsa.Status and balsa.Node.CheckCaughtUp.
	Stopped     string `json:"stopped,omitzero"`
	Repair      string `json:"repair,omitzero"`
	Divergence  string `json:"divergence,omitzero"`
	DiskTrouble string `json:"diskTrouble,omitzero"`
	Behind      string `json:"behind,omitzero"`
	Unsafe      string `json:"unsafe,omitzero"`
	// Shutdown is set while it applies --shutdown-quorum-wait: see internal/server/rpc/surveyor/safestop.go.
	Shutdown string `json:"shutdown,omitzero"`
	// Repaired are the times of the last day at which it has completed a repair, oldest first.
	Repaired []time.Time `json:"repaired,omitzero"`
	// Resumed is when it resumed with a reverted data directory, if within the last day. It is Resuming until it has
	// the newest log.
	Resumed  time.Time `json:"resumed,omitzero"`
	Resuming bool      `json:"resuming,omitzero"`
	// BackupRevert is when it found log entries in the backup archive that the cluster lacks, if within the last day.
	BackupRevert time.Time `json:"backupRevert,omitzero"`
	// Errors are those of a partial report, or of an application's, that have no field.
	Errors []string `json:"errors,omitzero"`
	// LogBlocked is the age of the oldest unfinished write of a log line, in whole seconds.
	LogBlocked time.Duration `json:"logBlocked,omitzero"`

	Health *Health `json:"health,omitzero"`
	Dir    string  `json:"dir,omitzero"` // the data directory

	Volatile Volatile `json:"volatile,omitzero"`

	Fsync     Latency       `json:"fsync,omitzero"`
	Apply     Latency       `json:"apply,omitzero"`
	Heartbeat time.Duration `json:"heartbeat,omitzero"`
	Pauses    []Pause       `json:"pauses,omitzero"`    // of the last ElectionWindow, oldest first
	Load      Load          `json:"load,omitzero"`      // of all clients
	Clients   []Client      `json:"clients,omitzero"`   // the busiest
	Shortages []Shortage    `json:"shortages,omitzero"` // of the last ShortageWindow
	Shares    []Share       `json:"shares,omitzero"`
	OwnWork   OwnWork       `json:"ownWork,omitzero"`

	Store  Store   `json:"store,omitzero"`
	Disk   Disk    `json:"disk,omitzero"`
	Memory Memory  `json:"memory,omitzero"`
	Backup *Backup `json:"backup,omitzero"`

	Auth         bool          `json:"auth,omitzero"`
	PeerKeys     PeerKeys      `json:"peerKeys,omitzero"`
	Listeners    []Listener    `json:"listeners,omitzero"`
	Certificates []Certificate `json:"certificates,omitzero"`
	Restart      *Restart      `json:"restart,omitzero"`
	// AutoReplace is nil without --auto-replace, and for a sole member.
	AutoReplace *AutoReplace `json:"autoReplace,omitzero"`
	// Settings are those that should be equal on all members, by flag name.
	Settings map[string]string `json:"settings,omitzero"`
	// TokenKeys must stay out of the JSON, which reaches clients and bundles.
	TokenKeys KeyDigests `json:"-"`
}

// NotSet is the value in Report.Settings of a setting that a member lacks.
const NotSet = "not set"

// Role is what a server's settings ask for. Its cluster may have given it another.
type Role string

// The roles, without and with --replica.
const RoleVoter, RoleReplica Role = "voter", "replica"

// Member is an entry of the membership.
type Member struct {
	ID         ID       `json:"id"`
	Name       string   `json:"name,omitzero"`
	ClientURLs []string `json:"clientURLs,omitzero"`
	PeerURLs   []string `json:"peerURLs,omitzero"`
	Learner    bool     `json:"learner,omitzero"`   // it does not vote
	Promoting  bool     `json:"promoting,omitzero"` // it will, once it has caught up
	Replica    bool     `json:"replica,omitzero"`   // it is a learner that serves all clients, and is in no quorum
	Unstarted  bool     `json:"unstarted,omitzero"` // it has never connected
	// Incarnation identifies its data directory.
	Incarnation ID `json:"incarnation,omitzero"`
}

// Peer is a member's connection to another one.
type Peer struct {
	ID          ID        `json:"id"`
	Down        bool      `json:"down,omitzero"`
	LastContact time.Time `json:"lastContact,omitzero"`
	RTT         Latency   `json:"rtt,omitzero"`
	Snapshot    bool      `json:"snapshot,omitzero"` // the leader is sending it one
	Unstored    *Lag      `json:"unstored,omitzero"` // only from the leader, about a replica
	// Condition is why there is no connection, if that is known.
	Condition condition.Kind `json:"condition,omitzero"`
	// Error is that of the last attempt to connect. Rejected means that it failed in the handshake, not in the network.
	Error    string `json:"error,omitzero"`
	Rejected bool   `json:"rejected,omitzero"`
}

// Latency summarizes the operations of the last Span. That is zero for a test of the disk.
type Latency struct {
	Span  time.Duration `json:"span"`
	Count uint64        `json:"count"`
	Mean  time.Duration `json:"mean"`
	P50   time.Duration `json:"p50"`
	P99   time.Duration `json:"p99"`
	// Unfinished is the age of a test's fsync that is overdue. The other durations are lower bounds then.
	Unfinished time.Duration `json:"unfinished,omitzero"`
}

// Election is a change of the leader.
type Election struct {
	At       time.Time `json:"at"`
	Leader   ID        `json:"leader"`
	Term     uint64    `json:"term"`
	Transfer bool      `json:"transfer,omitzero"` // the previous leader had asked for it
	// Requested means that a client of this member had asked for that leader.
	Requested bool `json:"requested,omitzero"`
}

// Pause is a period in which the process did not run.
type Pause struct {
	At   time.Time     `json:"at"`
	Took time.Duration `json:"took"`
}

// Alarm is an active alarm, such as NOSPACE.
type Alarm struct {
	Member ID     `json:"member"`
	Type   string `json:"type"`
}

// Store describes the key-value store.
type Store struct {
	Keys      int64 `json:"keys"`
	Revision  int64 `json:"revision"`
	Compacted int64 `json:"compacted,omitzero"`
	Bytes     int64 `json:"bytes"`
	Quota     int64 `json:"quota,omitzero"` // zero if only the disk limits it
	// Capacity is the size at which writes stop, for the quota or for the disk.
	Capacity int64   `json:"capacity,omitzero"`
	Growth   []Trend `json:"growth,omitzero"`
	// Compacts means that auto-compaction is on, or that a client has compacted recently.
	Compacts bool `json:"compacts,omitzero"`
	// OldBytes is what a compaction would free. It is counted only if Report.NeedsOldBytes.
	OldBytes int64 `json:"oldBytes,omitzero"`
}

// Disk describes the file system of the data directory that has the least space to spare.
type Disk struct {
	Dir     string  `json:"dir,omitzero"`
	Total   int64   `json:"total"`
	Free    int64   `json:"free"`
	Needed  int64   `json:"needed"`  // the free space below which writes stop
	Surplus int64   `json:"surplus"` // negative if they have stopped
	Growth  []Trend `json:"growth,omitzero"`
	Inodes  Inodes  `json:"inodes,omitzero"` // where they are scarcest, which may be another file system
}

// Volatile is a part of the data directory whose file system is in memory, such as tmpfs.
type Volatile struct {
	Dir        string `json:"dir"`
	FileSystem string `json:"fileSystem"`
}

// Backup is the state of continuous backup.
type Backup struct {
	URL      string        `json:"url,omitzero"`
	History  string        `json:"history,omitzero"`
	Newest   time.Time     `json:"newest,omitzero"` // the newest restorable moment
	LastFull time.Time     `json:"lastFull,omitzero"`
	Interval time.Duration `json:"interval"`
	Error    string        `json:"error,omitzero"`
	Conflict bool          `json:"conflict,omitzero"` // Error is about another cluster's history
	Checking bool          `json:"checking,omitzero"` // it has yet to confirm Newest or, as a follower, to try a write

	LogInterval time.Duration `json:"logInterval,omitzero"`
	Overdue     bool          `json:"overdue,omitzero"` // it leads, and has not archived the writes in time
	// Unlisted are the members that would make this one's automatic restore fail, because --initial-cluster lacks them.
	Unlisted []string `json:"unlisted,omitzero"`
	// Advice is that in Error.
	Advice *archive.Advice `json:"advice,omitzero"`
}

// remedy returns the steps that Error asks for.
func (b *Backup) remedy() remedy.Remedy {
	if b.Advice == nil {
		return remedy.Remedy{}
	}
	return b.Advice.Remedy()
}

// PeerKeys says how a member whose clients must authenticate treats a peer without a certificate. It is empty for any
// other member, and for one that accepts no such peer.
type PeerKeys string

// The values of PeerKeys.
const (
	PeerKeysRequired PeerKeys = "required"
	PeerKeysPending  PeerKeys = "pending" // until all members support them
)

// Listener is a TCP port that other hosts may be able to reach.
type Listener struct {
	Address    string `json:"address"`
	Peer       bool   `json:"peer,omitzero"`
	Plaintext  bool   `json:"plaintext,omitzero"`
	ClientCert bool   `json:"clientCert,omitzero"` // every connection needs one
}

// Certificate is the first to expire of those that a member presents to clients, or to peers.
type Certificate struct {
	Side     string    `json:"side"` // client or peer, followed by CA for an issuer
	Subject  string    `json:"subject"`
	NotAfter time.Time `json:"notAfter"`
	Soon     bool      `json:"soon,omitzero"`
}

func (r *Report) peer(id ID) Peer {
	if i := slices.IndexFunc(r.Peers, func(p Peer) bool { return p.ID == id }); i >= 0 {
		return r.Peers[i]
	}
	return Peer{}
}

func (r *Report) leads() bool { return r.Leader != 0 && r.Leader == r.ID }
