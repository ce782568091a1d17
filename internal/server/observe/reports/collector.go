package reports

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/api/clientlimit"
	"github.com/balsa-raft/balsa/internal/server/api/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/member/membudget"
	"github.com/balsa-raft/balsa/internal/server/member/resources"
	"github.com/balsa-raft/balsa/internal/server/observe/metrics"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// gaugeSpec is a metric whose value is read at scrape time.
type gaugeSpec struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(*state, sink)
}

// sink receives one metric value, with its label values.
type sink func(v float64, labels ...string)

// state is the input of all metrics. It is fetched once per scrape, without waiting for a disk or a leader.
type state struct {
	*Reporter
	node                node.Status
	health              *health.View
	connections         []node.Connection
	counts              kv.Counts
	watches             watch.Stats
	size                float64
	revision, compacted int64
	self                string
}

func (s *Reporter) state() *state {
	st := &state{
		Reporter: s, node: s.Node.Status(), connections: s.Node.Connections(), counts: s.Store.Counts(),
		watches: s.Watches.Stats(), size: float64(s.Store.Size()), self: etcdapi.HexID(s.ID),
		health: s.Health.View(),
	}
	st.revision, st.compacted = s.Store.Revision()
	return st
}

// omitRemoved drops the removed members that the node keeps for some seconds, to notify them. Alerts would count them
// as down.
func (s *state) omitRemoved() {
	s.connections = slices.DeleteFunc(s.connections, func(c node.Connection) bool { return s.isRemoved(c.ID) })
	peers := slices.Clone(s.node.Peers)
	s.node.Peers = slices.DeleteFunc(peers, func(p node.PeerStatus) bool { return s.isRemoved(p.ID) })
}

// isRemoved is false while this member knows no members, as before its first snapshot.
func (s *state) isRemoved(id balsa.NodeID) bool {
	isListed := slices.ContainsFunc(s.node.Members, func(m node.Member) bool { return m.ID == id })
	return !isListed && len(s.node.Members) > 0
}

func (s *state) isLeader() bool { return s.node.Leader == s.node.ID }

func (s *state) scrubbed() (bytes, seconds float64) {
	if s.StoreDisk == nil {
		return 0, 0
	}
	n, at := s.StoreDisk.ScrubStatus()
	return float64(n), float64(at.UnixMilli()) / 1000
}

// evidenceTime returns when a repair last saved a corrupt file. Unlike a counter, this survives the restart that a
// repair involves.
func (s *state) evidenceTime() float64 {
	if !s.hasRealDir() {
		return 0
	}
	return s.sampler.evidence.Get(func() float64 {
		info, err := os.Stat(filepath.Join(s.MemberDir, datadir.EvidenceDir))
		if err != nil {
			return 0
		}
		return float64(info.ModTime().Unix())
	})
}

// read returns a metric with one value.
func read(kind prometheus.ValueType, name, help string, value func(*state) float64) gaugeSpec {
	return readEach(kind, name, help, func(s *state, emit sink) { emit(value(s)) })
}

func gauge(name, help string, value func(*state) float64) gaugeSpec {
	return read(prometheus.GaugeValue, name, help, value)
}

func counter(name, help string, value func(*state) float64) gaugeSpec {
	return read(prometheus.CounterValue, name, help, value)
}

// readEach returns a metric with one value for each combination of its labels.
func readEach(kind prometheus.ValueType, name, help string, each func(*state, sink), labels ...string) gaugeSpec {
	return gaugeSpec{prometheus.NewDesc(name, help, labels, nil), kind, each}
}

// readConnections returns a metric with one value for each peer connection.
func readConnections(
	kind prometheus.ValueType, name, help, label string, value func(node.Connection) float64,
) gaugeSpec {
	return readEach(kind, name, help, func(s *state, emit sink) {
		for _, c := range s.connections {
			emit(value(c), etcdapi.HexID(uint64(c.ID)))
		}
	}, label)
}

// readPeers returns a metric that the leader has for each follower.
func readPeers(name, help string, value func(*state, node.PeerStatus) float64) gaugeSpec {
	return readEach(prometheus.GaugeValue, name, help, func(s *state, emit sink) {
		for _, p := range s.node.Peers {
			emit(value(s, p), etcdapi.HexID(uint64(p.ID)))
		}
	}, "To")
}

// readDisk returns a disk metric. It has no value if the system does not report disk space.
func readDisk(g resources.DiskGauge) gaugeSpec {
	return readEach(prometheus.GaugeValue, g.Name, g.Help, func(s *state, emit sink) {
		if value, known := g.Value(s.Disk.Status()); known {
			emit(float64(value))
		}
	})
}

// readBackup returns a metric that has a value only if there is an archive.
func readBackup(kind prometheus.ValueType, name, help string, value func(*state) float64) gaugeSpec {
	return readEach(kind, name, help, func(s *state, emit sink) {
		if s.node.Archive.Enabled {
			emit(value(s))
		}
	})
}

// infoMetric returns an info metric: its value is 1, and the information is in the label.
func infoMetric(name, help, label string, value func(*state) string) gaugeSpec {
	return readEach(prometheus.GaugeValue, name, help, func(s *state, emit sink) { emit(1, value(s)) }, label)
}

var collected = []gaugeSpec{
	gauge("etcd_server_has_leader", "Whether or not a leader exists. 1 is existence, 0 is not.",
		func(s *state) float64 { return metrics.BoolValue(s.node.Leader != 0) }),
	gauge("etcd_server_is_leader", "Whether or not this member is a leader. 1 if is, 0 otherwise.",
		func(s *state) float64 { return metrics.BoolValue(s.isLeader()) }),
	gauge("etcd_server_is_learner", "Whether or not this member is a learner. 1 if is, 0 otherwise.",
		func(s *state) float64 { return metrics.BoolValue(s.View.Learner()) }),
	counter("etcd_server_leader_changes_seen_total", "The number of leader changes seen.",
		func(s *state) float64 { return float64(s.node.LeaderChanges) }),
	gauge("etcd_server_proposals_committed_total", "The total number of consensus proposals committed.",
		func(s *state) float64 { return float64(s.node.CommitIndex) }),
	gauge("etcd_server_proposals_applied_total", "The total number of consensus proposals applied.",
		func(s *state) float64 { return float64(s.node.AppliedIndex) }),
	gauge("etcd_server_proposals_pending", "The current number of pending proposals to commit.",
		func(s *state) float64 { return float64(s.Metrics.Pending.Load()) }),
	counter("etcd_server_proposals_failed_total", "The total number of failed proposals seen.",
		func(s *state) float64 { return float64(s.Metrics.Failed.Load()) }),
	gauge("etcd_server_quota_backend_bytes", "Current backend storage quota size in bytes.",
		func(s *state) float64 { return float64(s.Quota.Effective(int64(s.size))) }),
	readDisk(resources.DiskFreeGauge),
	readDisk(resources.DiskNeededGauge),
	readDisk(resources.FreeInodesGauge),
	readDisk(resources.InodesGauge),
	readEach(prometheus.GaugeValue, "etcd_debugging_server_alarms",
		"Alarms for every member in cluster. 1 for 'server_id' label with current ID. "+
			"2 for 'alarm_type' label with type of this alarm",
		func(s *state, emit sink) {
			for _, a := range s.Store.Alarms() {
				emit(1, etcdapi.HexID(a.Member), pb.AlarmType(a.Type).String())
			}
		}, "server_id", "alarm_type"),
	infoMetric("etcd_server_version", "Which version is running. 1 for 'server_version' label with current version.",
		"server_version", func(*state) string { return etcdapi.EtcdVersion }),
	infoMetric("etcd_cluster_version",
		"Which version is running. 1 for 'cluster_version' label with current cluster version", "cluster_version",
		func(*state) string { return strings.TrimSuffix(etcdapi.ClusterVersion, ".0") }),
	infoMetric("etcd_server_go_version",
		"Which Go version server is running with. 1 for 'server_go_version' label with current version.",
		"server_go_version", func(*state) string { return runtime.Version() }),
	infoMetric("etcd_server_id", "Server or member ID in hexadecimal format. 1 for 'server_id' label with current ID.",
		"server_id", func(s *state) string { return s.self }),

	gauge("etcd_disk_wal_write_bytes_total", "Total number of bytes written in WAL.",
		func(s *state) float64 { return float64(s.node.LogWritten) }),
	gauge("etcd_disk_defrag_inflight", "Whether or not defrag is active on the member. 1 means active, 0 means not.",
		func(*state) float64 { return 0 }),
	gauge("etcd_mvcc_db_total_size_in_bytes", "Total size of the underlying database physically allocated in bytes.",
		func(s *state) float64 { return s.size }),
	gauge("etcd_mvcc_db_total_size_in_use_in_bytes",
		"Total size of the underlying database logically in use in bytes.", func(s *state) float64 { return s.size }),
	counter("etcd_mvcc_range_total", "Total number of ranges seen by this member.",
		func(s *state) float64 { return float64(int64(s.counts.Ranges) + s.Metrics.PagedRanges.Load()) }),
	counter("etcd_mvcc_put_total", "Total number of puts seen by this member.",
		func(s *state) float64 { return float64(s.counts.Puts) }),
	counter("etcd_mvcc_delete_total", "Total number of deletes seen by this member.",
		func(s *state) float64 { return float64(s.counts.Deletes) }),
	counter("etcd_mvcc_txn_total", "Total number of txns seen by this member.",
		func(s *state) float64 { return float64(s.counts.Txns) }),
	gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "The total size of put kv pairs seen by this member.",
		func(s *state) float64 { return float64(s.counts.PutBytes) }),
	gauge("etcd_debugging_mvcc_keys_total", "Total number of keys.",
		func(s *state) float64 { return float64(s.counts.Keys) }),
	gauge("etcd_debugging_mvcc_current_revision", "The current revision of store.",
		func(s *state) float64 { return float64(s.revision) }),
	gauge("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction in store.",
		func(s *state) float64 { return float64(s.compacted) }),
	gauge("etcd_debugging_mvcc_watch_stream_total", "Total number of watch streams.",
		func(s *state) float64 { return float64(s.watches.Streams) }),
	gauge("etcd_debugging_mvcc_watcher_total", "Total number of watchers.",
		func(s *state) float64 { return float64(s.watches.Watchers) }),
	gauge("etcd_debugging_mvcc_slow_watcher_total", "Total number of unsynced slow watchers.",
		func(s *state) float64 { return float64(s.watches.Slow) }),
	gauge("etcd_debugging_mvcc_pending_events_total", "Total number of pending events to be sent.",
		func(s *state) float64 { return float64(s.watches.Pending) }),
	counter("etcd_debugging_mvcc_events_total", "Total number of events sent by this member.",
		func(s *state) float64 { return float64(s.watches.Events) }),

	readEach(prometheus.GaugeValue, "etcd_network_known_peers", "The current number of known peers.",
		func(s *state, emit sink) {
			for _, m := range s.node.Members {
				emit(1, s.self, etcdapi.HexID(uint64(m.ID)))
			}
		}, "Local", "Remote"),
	readEach(prometheus.GaugeValue, "etcd_network_active_peers", "The current number of active peer connections.",
		func(s *state, emit sink) {
			for _, c := range s.connections {
				emit(metrics.BoolValue(c.Connected), s.self, etcdapi.HexID(uint64(c.ID)))
			}
		}, "Local", "Remote"),
	readEach(prometheus.CounterValue, "etcd_network_disconnected_peers_total",
		"The total number of disconnected peers.",
		func(s *state, emit sink) {
			for _, c := range s.connections {
				emit(float64(c.Lost), s.self, etcdapi.HexID(uint64(c.ID)))
			}
		}, "Local", "Remote"),
	readConnections(prometheus.CounterValue, "etcd_network_peer_sent_bytes_total",
		"The total number of bytes sent to peers.", "To",
		func(c node.Connection) float64 { return float64(c.SentBytes) }),
	readConnections(prometheus.CounterValue, "etcd_network_peer_received_bytes_total",
		"The total number of bytes received from peers.", "From",
		func(c node.Connection) float64 { return float64(c.ReceivedBytes) }),
	readConnections(prometheus.CounterValue, "etcd_network_peer_sent_failures_total",
		"The total number of send failures from peers.", "To",
		func(c node.Connection) float64 { return float64(c.SendFailures) }),
	readConnections(prometheus.CounterValue, "etcd_network_peer_received_failures_total",
		"The total number of receive failures from peers.", "From",
		func(c node.Connection) float64 { return float64(c.ReceiveFailures) }),
	readPeers("etcd_network_snapshot_send_inflights_total", "Total number of inflight snapshot sends",
		func(_ *state, p node.PeerStatus) float64 { return metrics.BoolValue(p.Snapshot) }),

	readEach(prometheus.GaugeValue, "os_fd_used", "The number of used file descriptors.",
		func(_ *state, emit sink) {
			if used, ok := resources.OpenFiles(); ok {
				emit(float64(used))
			}
		}),
	readEach(prometheus.GaugeValue, "os_fd_limit", "The file descriptor limit.",
		func(_ *state, emit sink) {
			if limit, ok := resources.OpenFilesMax(); ok {
				emit(float64(limit))
			}
		}),

	infoMetric("balsa_version", "The Balsa version that is running, in the label.", "version", func(s *state) string {
		return s.Version
	}),
	gauge("balsa_level", "The feature level that a member must support to read the store.",
		func(s *state) float64 { return float64(s.Store.Level()) }),
	gauge("balsa_catching_up", "1 if this member has not yet caught up since it started, 0 otherwise.",
		func(s *state) float64 { return metrics.BoolValue(s.Node.CheckCaughtUp() != nil) }),
	gauge("balsa_disk_trouble", "1 if this member's disk is full or stalled, 0 otherwise.",
		func(s *state) float64 { return metrics.BoolValue(s.hasDiskTrouble()) }),
	gauge("balsa_writes_stalled", "1 if stalled WALs leave no quorum that can commit a write, 0 otherwise.",
		func(s *state) float64 { return metrics.BoolValue(s.health.WritesStalled) }),
	readComponents("balsa_degraded", "1 for the component that makes this member much slower than the others.",
		func(m *health.Member, c health.Component) float64 { return metrics.BoolValue(m.Degraded == c) }),
	readComponents("balsa_delay_seconds", "The current delay of a component, including the age of unfinished work.",
		func(m *health.Member, c health.Component) float64 { return m.Delays[c].Seconds() }),
	gauge("balsa_corrupt", "1 while this member has corruption that is not repaired, 0 otherwise.",
		func(s *state) float64 {
			return metrics.BoolValue(s.node.Repair != "" && !s.node.IsCatchingUp)
		}),
	counter("balsa_corruptions_total", "The number of times that this member has found corruption since it started.",
		func(s *state) float64 { return float64(s.node.Corruptions) }),
	gauge("balsa_corruption_evidence_timestamp_seconds",
		"When a repair last saved a corrupt file in the data directory, or 0.", (*state).evidenceTime),
	counter("balsa_store_scrub_bytes_total", "Bytes of the store that the scrubber has read.",
		func(s *state) float64 { bytes, _ := s.scrubbed(); return bytes }),
	gauge("balsa_store_scrub_timestamp_seconds", "When the latest complete scrub of the store started, or 0.",
		func(s *state) float64 { _, at := s.scrubbed(); return at }),
	gauge("balsa_memory_limit_bytes", "The memory limit of the Go runtime in this process, in bytes.",
		func(s *state) float64 { return float64(s.Budget.Limit()) }),
	gauge("balsa_memory_held_bytes", "Bytes of memory held by in-flight requests and responses.",
		func(s *state) float64 { return float64(s.Budget.Held()) }),
	gauge("balsa_memory_room_bytes", "Bytes of memory that in-flight requests and responses may hold.",
		func(s *state) float64 { return float64(s.Budget.Capacity()) }),
	readEach(prometheus.CounterValue, "balsa_memory_refused_total",
		"Total number of calls rejected at the memory limit, by what the memory was needed for.",
		func(s *state, emit sink) {
			for i, what := range membudget.RejectionNames {
				emit(float64(s.Budget.Rejected[i].Load()), what)
			}
		}, "what"),
	gauge("balsa_client_connections", "The open connections on all client and metrics listeners.",
		func(s *state) float64 { open, _ := s.Conns.Stats(); return float64(open) }),
	counter("balsa_client_connections_evicted_total", "The client connections closed at the connection limit.",
		func(s *state) float64 { _, evictions := s.Conns.Stats(); return float64(evictions) }),
	readEach(prometheus.CounterValue, "balsa_client_refused_total",
		"Total number of rejections at a per-client limit, by resource.",
		func(s *state, emit sink) {
			for i := range s.Clients.Rejected {
				emit(float64(s.Clients.Rejected[i].Load()), clientlimit.ResourceInfo[i].Label)
			}
		}, "what"),
	readEach(prometheus.GaugeValue, "balsa_certificate_end_timestamp_seconds",
		"Expiry time of this member's client or peer certificate in Unix seconds; the earliest if there are several.",
		func(s *state, emit sink) {
			s.earliestExpiries(func(side string, c *x509.Certificate) { emit(float64(c.NotAfter.Unix()), side) })
		}, "side"),
	readEach(prometheus.GaugeValue, "balsa_certificate_ends_soon",
		"1 if the certificate is overdue for renewal, 0 otherwise.",
		func(s *state, emit sink) {
			now := time.Now()
			s.earliestExpiries(func(side string,
				c *x509.Certificate) {
				emit(metrics.BoolValue(expiresSoon(c, now)), side)
			})
		}, "side"),
	counter("balsa_log_lines_dropped_total", "Total number of log lines that were dropped, or could not be written.",
		func(s *state) float64 { return float64(asynclog.Dropped(s.Logger)) }),
	counter("balsa_audit_missing_total", "Total number of entries dropped from the audit log.",
		func(s *state) float64 { return float64(s.Audit.Missing()) }),
	readBackup(prometheus.GaugeValue, "balsa_backup_age_seconds",
		"Age of the newest restorable moment in the archive, or of this process if none is known.",
		func(s *state) float64 { return backups.Age(s.node.Archive).Seconds() }),
	readBackup(prometheus.GaugeValue, "balsa_backup_overdue",
		"1 if this member leads, and has not archived the writes in time.",
		func(s *state) float64 { return metrics.BoolValue(s.Backups.Report(s.node.Archive).Overdue) }),
	readBackup(prometheus.GaugeValue, "balsa_backup_failing",
		"1 if uploads, trial writes or pruning fail, a restore would fail, or another cluster uses the archive.",
		func(s *state) float64 {
			b := s.Backups.Report(s.node.Archive)
			return float64(min(len(b.Error)+len(b.Unlisted), 1))
		}),
	readBackup(prometheus.GaugeValue, "balsa_backup_last_full_timestamp_seconds",
		"When the newest full backup was taken, or 0.",
		func(s *state) float64 { return float64(max(s.node.Archive.LastFull.Unix(), 0)) }),
	readBackup(prometheus.GaugeValue, "balsa_backup_interval_seconds", "The configured interval between full backups.",
		func(s *state) float64 { return s.Backups.Interval().Seconds() }),
	readBackup(prometheus.CounterValue, "balsa_backup_gaps_total",
		"Total number of times that log entries were discarded before they were archived.",
		func(s *state) float64 { return float64(s.node.Archive.Gaps) }),
	readBackup(prometheus.CounterValue, "balsa_backup_failures_total", "Total number of failed archive operations.",
		func(s *state) float64 { return float64(s.node.Archive.Failures) }),
	readBackup(prometheus.CounterValue, "balsa_backup_uploaded_bytes_total", "Total bytes uploaded to the archive.",
		func(s *state) float64 { return float64(s.node.Archive.UploadedBytes) }),
	gauge("balsa_leases", "The number of leases.", func(s *state) float64 { return float64(s.counts.Leases) }),
	gauge("balsa_log_bytes", "Size of the WAL on disk in bytes.",
		func(s *state) float64 { return float64(s.node.LogBytes) }),
	gauge("balsa_snapshot_bytes", "Size of the last snapshot since this member started, in bytes.",
		func(s *state) float64 { return float64(s.node.SnapshotBytes) }),
	counter("balsa_peer_refused_total",
		"Total number of rejected connections on the peer port, for example without a certificate.",
		func(s *state) float64 { return float64(s.node.Refused) }),
	gauge("balsa_peer_unsafe",
		"1 if peer TLS is configured but peers can connect without TLS or with any certificate, 0 otherwise.",
		func(s *state) float64 { return metrics.BoolValue(s.Unsafe(s.node) != "") }),
	readPeers("balsa_peer_entries_behind",
		"Number of entries in this leader's log that a follower has not yet persisted.",
		func(s *state, p node.PeerStatus) float64 {
			return float64(max(s.node.LastIndex, p.MatchIndex) - p.MatchIndex)
		}),
	gauge("balsa_is_replica", "1 if this member is a replica, 0 otherwise.",
		func(s *state) float64 { return metrics.BoolValue(s.listsReplica(s.node.ID)) }),
	gauge("balsa_apply_lag_seconds", "Age of the oldest entry that this member saw commit, and has not applied.",
		func(s *state) float64 { return s.sampler.commits.unapplied(s.node).Seconds }),
	readEach(prometheus.GaugeValue, "balsa_replica_lag_seconds",
		"Age of the oldest committed entry that a replica has not acknowledged to this leader.", emitReplicaLags, "To"),
	readTakeoverLoss("balsa_takeover_loss_entries", "Committed entries that the most advanced running replica lacks.",
		func(l diagnosis.Lag) float64 { return float64(l.Entries) }),
	readTakeoverLoss("balsa_takeover_loss_seconds", "Replication lag of the most advanced running replica.",
		func(l diagnosis.Lag) float64 { return l.Seconds }),
	readConnections(prometheus.GaugeValue, "balsa_peer_waiting_bytes",
		"Bytes queued for sending to a peer.", "To",
		func(c node.Connection) float64 { return float64(c.Waiting) }),
}

// collector is the prometheus.Collector of these metrics.
type collector struct{ reporter *Reporter }

// Describe implements prometheus.Collector.
func (r collector) Describe(all chan<- *prometheus.Desc) {
	for i := range collected {
		all <- collected[i].desc
	}
}

// Collect implements prometheus.Collector.
func (r collector) Collect(all chan<- prometheus.Metric) {
	st := r.reporter.state()
	st.omitRemoved()
	for i := range collected {
		r := &collected[i]
		r.read(st, func(v float64, labels ...string) {
			all <- prometheus.MustNewConstMetric(r.desc, r.kind, v, labels...)
		})
	}
}
