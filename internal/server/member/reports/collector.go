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
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/platform"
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
func readDisk(g platform.DiskGauge) gaugeSpec {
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
	gauge("etcd_server_has_leader", "1 if the member knows a leader.",
		func(s *state) float64 { return metrics.BoolValue(s.node.Leader != 0) }),
	gauge("etcd_server_is_leader", "1 if the member is the leader.",
		func(s *state) float64 { return metrics.BoolValue(s.isLeader()) }),
	gauge("etcd_server_is_learner", "1 if the member is a learner.",
		func(s *state) float64 { return metrics.BoolValue(s.View.Learner()) }),
	counter("etcd_server_leader_changes_seen_total", "Leader changes seen since the start.",
		func(s *state) float64 { return float64(s.node.LeaderChanges) }),
	gauge("etcd_server_proposals_committed_total", "The commit index.",
		func(s *state) float64 { return float64(s.node.CommitIndex) }),
	gauge("etcd_server_proposals_applied_total", "The applied index.",
		func(s *state) float64 { return float64(s.node.AppliedIndex) }),
	gauge("etcd_server_proposals_pending", "Writes in flight.",
		func(s *state) float64 { return float64(s.Metrics.Pending.Load()) }),
	counter("etcd_server_proposals_failed_total", "Writes that failed or have an unknown outcome.",
		func(s *state) float64 { return float64(s.Metrics.Failed.Load()) }),
	gauge("etcd_server_quota_backend_bytes",
		"The size at which writes stop: the quota, or less if the disk fills first.",
		func(s *state) float64 { return float64(s.Quota.Effective(int64(s.size))) }),
	readDisk(platform.DiskFreeGauge),
	readDisk(platform.DiskNeededGauge),
	readDisk(platform.FreeInodesGauge),
	readDisk(platform.InodesGauge),
	readEach(prometheus.GaugeValue, "etcd_debugging_server_alarms", "1 for each active alarm.",
		func(s *state, emit sink) {
			for _, a := range s.Store.Alarms() {
				emit(1, etcdapi.HexID(a.Member), pb.AlarmType(a.Type).String())
			}
		}, "server_id", "alarm_type"),
	infoMetric("etcd_server_version", "The version of the etcd API that is served.",
		"server_version", func(*state) string { return etcdapi.EtcdVersion }),
	infoMetric("etcd_cluster_version", "The version of the etcd API that is served, without the patch version.",
		"cluster_version",
		func(*state) string { return strings.TrimSuffix(etcdapi.ClusterVersion, ".0") }),
	infoMetric("etcd_server_go_version", "The Go version of the binary.",
		"server_go_version", func(*state) string { return runtime.Version() }),
	infoMetric("etcd_server_id", "The member's ID.",
		"server_id", func(s *state) string { return s.self }),

	gauge("etcd_disk_wal_write_bytes_total", "Bytes written to the WAL since the start.",
		func(s *state) float64 { return float64(s.node.LogWritten) }),
	gauge("etcd_disk_defrag_inflight", "Always 0.",
		func(*state) float64 { return 0 }),
	gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the keys and their history.",
		func(s *state) float64 { return s.size }),
	gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Size of the keys and their history.",
		func(s *state) float64 { return s.size }),
	counter("etcd_mvcc_range_total", "Ranges, including those in transactions.",
		func(s *state) float64 { return float64(int64(s.counts.Ranges) + s.Metrics.PagedRanges.Load()) }),
	counter("etcd_mvcc_put_total", "Puts applied.",
		func(s *state) float64 { return float64(s.counts.Puts) }),
	counter("etcd_mvcc_delete_total", "Deletes, including keys deleted with their lease.",
		func(s *state) float64 { return float64(s.counts.Deletes) }),
	counter("etcd_mvcc_txn_total", "Transactions with more than one operation.",
		func(s *state) float64 { return float64(s.counts.Txns) }),
	gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Total size of the keys and values put.",
		func(s *state) float64 { return float64(s.counts.PutBytes) }),
	gauge("etcd_debugging_mvcc_keys_total", "Current number of keys.",
		func(s *state) float64 { return float64(s.counts.Keys) }),
	gauge("etcd_debugging_mvcc_current_revision", "The current revision.",
		func(s *state) float64 { return float64(s.revision) }),
	gauge("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction, or -1.",
		func(s *state) float64 { return float64(s.compacted) }),
	gauge("etcd_debugging_mvcc_watch_stream_total", "Open watch streams.",
		func(s *state) float64 { return float64(s.watches.Streams) }),
	gauge("etcd_debugging_mvcc_watcher_total", "Watchers on all streams.",
		func(s *state) float64 { return float64(s.watches.Watchers) }),
	gauge("etcd_debugging_mvcc_slow_watcher_total", "Watchers that are still catching up on history.",
		func(s *state) float64 { return float64(s.watches.Slow) }),
	gauge("etcd_debugging_mvcc_pending_events_total", "Watch events that wait for clients to read them.",
		func(s *state) float64 { return float64(s.watches.Pending) }),
	counter("etcd_debugging_mvcc_events_total", "Watch events sent.",
		func(s *state) float64 { return float64(s.watches.Events) }),

	readEach(prometheus.GaugeValue, "etcd_network_known_peers", "1 for each member, including this one.",
		func(s *state, emit sink) {
			for _, m := range s.node.Members {
				emit(1, s.self, etcdapi.HexID(uint64(m.ID)))
			}
		}, "Local", "Remote"),
	readEach(prometheus.GaugeValue, "etcd_network_active_peers", "1 if the peer is connected.",
		func(s *state, emit sink) {
			for _, c := range s.connections {
				emit(metrics.BoolValue(c.Connected), s.self, etcdapi.HexID(uint64(c.ID)))
			}
		}, "Local", "Remote"),
	readEach(prometheus.CounterValue, "etcd_network_disconnected_peers_total", "Lost connections to the peer.",
		func(s *state, emit sink) {
			for _, c := range s.connections {
				emit(float64(c.Lost), s.self, etcdapi.HexID(uint64(c.ID)))
			}
		}, "Local", "Remote"),
	readConnections(prometheus.CounterValue, "etcd_network_peer_sent_bytes_total", "Bytes sent to a peer.", "To",
		func(c node.Connection) float64 { return float64(c.SentBytes) }),
	readConnections(prometheus.CounterValue, "etcd_network_peer_received_bytes_total", "Bytes received from a peer.",
		"From",
		func(c node.Connection) float64 { return float64(c.ReceivedBytes) }),
	readConnections(prometheus.CounterValue, "etcd_network_peer_sent_failures_total",
		"Failed dials, broken connections and dropped messages.", "To",
		func(c node.Connection) float64 { return float64(c.SendFailures) }),
	readConnections(prometheus.CounterValue, "etcd_network_peer_received_failures_total",
		"Connections closed because of corrupt data.", "From",
		func(c node.Connection) float64 { return float64(c.ReceiveFailures) }),
	readPeers("etcd_network_snapshot_send_inflights_total", "On the leader: 1 while a snapshot is being sent.",
		func(_ *state, p node.PeerStatus) float64 { return metrics.BoolValue(p.Snapshot) }),

	readEach(prometheus.GaugeValue, "os_fd_used", "Open file descriptors.",
		func(_ *state, emit sink) {
			if used, ok := platform.OpenFiles(); ok {
				emit(float64(used))
			}
		}),
	readEach(prometheus.GaugeValue, "os_fd_limit", "The limit on open file descriptors.",
		func(_ *state, emit sink) {
			if limit, ok := platform.OpenFilesMax(); ok {
				emit(float64(limit))
			}
		}),

	infoMetric("balsa_version", "Balsa's version, in the label.", "version", func(s *state) string {
		return s.Version
	}),
	gauge("balsa_level", "The cluster's feature level, which a member must support to read the store.",
		func(s *state) float64 { return float64(s.Store.Level()) }),
	gauge("balsa_catching_up", "1 from a start until the member has caught up; it serves no reads meanwhile.",
		func(s *state) float64 { return metrics.BoolValue(s.Node.CheckCaughtUp() != nil) }),
	gauge("balsa_disk_trouble", "1 while the disk of the WAL or the store is stalled or full.",
		func(s *state) float64 { return metrics.BoolValue(s.hasDiskTrouble()) }),
	gauge("balsa_writes_stalled", "1 while stalled WALs leave no quorum that can commit a write.",
		func(s *state) float64 { return metrics.BoolValue(s.health.WritesStalled) }),
	readComponents("balsa_degraded",
		"1 for what makes the member degraded: wal, store-write, store-read, apply, link, replication or cpu.",
		func(m *health.Member, c health.Component) float64 { return metrics.BoolValue(m.Degraded == c) }),
	readComponents("balsa_delay_seconds",
		"The component's current delay, including the age of unfinished work; 0 without work.",
		func(m *health.Member, c health.Component) float64 { return m.Delays[c].Seconds() }),
	gauge("balsa_corrupt", "1 while the member has corruption that is not repaired.",
		func(s *state) float64 {
			return metrics.BoolValue(s.node.IsCorrupt())
		}),
	counter("balsa_corruptions_total", "Times that corruption was found; a restart for a repair resets it.",
		func(s *state) float64 { return float64(s.node.Corruptions) }),
	gauge("balsa_corruption_evidence_timestamp_seconds",
		"When the directory corrupt in the data directory last changed, or 0.", (*state).evidenceTime),
	counter("balsa_store_scrub_bytes_total", "Bytes of the store that the scrubber has read.",
		func(s *state) float64 { bytes, _ := s.scrubbed(); return bytes }),
	gauge("balsa_store_scrub_timestamp_seconds", "When the latest complete scrub of the store started, or 0.",
		func(s *state) float64 { _, at := s.scrubbed(); return at }),
	gauge("balsa_memory_limit_bytes", "The memory limit of the Go runtime, which is a part of --memory, or GOMEMLIMIT.",
		func(s *state) float64 { return float64(s.Budget.Limit()) }),
	gauge("balsa_memory_held_bytes", "Memory held by requests, responses and watch events in flight.",
		func(s *state) float64 { return float64(s.Budget.Held()) }),
	gauge("balsa_memory_room_bytes",
		"The budget for balsa_memory_held_bytes: half of what the rest of the process leaves free.",
		func(s *state) float64 { return float64(s.Budget.Capacity()) }),
	readEach(prometheus.CounterValue, "balsa_memory_refused_total",
		"Requests rejected for lack of memory: a large request or answer (response), any read or write near the "+
			"limit, or a write that did not get its turn.",
		func(s *state, emit sink) {
			for i, what := range admit.RejectionNames {
				emit(float64(s.Budget.Rejected[i].Load()), what)
			}
		}, "what"),
	gauge("balsa_client_connections", "Open connections on the client and metrics listeners.",
		func(s *state) float64 { open, _ := s.Conns.Stats(); return float64(open) }),
	counter("balsa_client_connections_evicted_total", "Connections closed at the connection limit.",
		func(s *state) float64 { _, evictions := s.Conns.Stats(); return float64(evictions) }),
	readEach(prometheus.CounterValue, "balsa_client_refused_total",
		"Rejections by per-client limit: connection, stream, watch, request (rate) or answer (unread responses).",
		func(s *state, emit sink) {
			for i := range s.Clients.Rejected {
				emit(float64(s.Clients.Rejected[i].Load()), admit.ResourceInfo[i].Label)
			}
		}, "what"),
	readEach(prometheus.GaugeValue, "balsa_certificate_end_timestamp_seconds",
		"Expiry of this member's client or peer certificate, as a Unix time.",
		func(s *state, emit sink) {
			earliestExpiries(&s.Deps, func(side string, c *x509.Certificate) { emit(float64(c.NotAfter.Unix()), side) })
		}, "side"),
	readEach(prometheus.GaugeValue, "balsa_certificate_ends_soon",
		"1 if less than a fifth of the certificate's lifetime and less than 30 days remain.",
		func(s *state, emit sink) {
			now := time.Now()
			earliestExpiries(&s.Deps, func(side string,
				c *x509.Certificate) {
				emit(metrics.BoolValue(expiresSoon(c, now)), side)
			})
		}, "side"),
	counter("balsa_log_lines_dropped_total", "Lines lost to a blocked or failing log output.",
		func(s *state) float64 { return float64(asynclog.Dropped(s.Logger)) }),
	counter("balsa_audit_missing_total", "Entries dropped from the audit log.",
		func(s *state) float64 { return float64(s.Audit.Missing()) }),
	readBackup(prometheus.GaugeValue, "balsa_backup_age_seconds",
		"Age of the newest restorable moment, or of the process if none is known.",
		func(s *state) float64 { return backups.Age(s.node.Archive).Seconds() }),
	readBackup(prometheus.GaugeValue, "balsa_backup_overdue", "1 if this member leads, and its backup is overdue.",
		func(s *state) float64 { return metrics.BoolValue(s.Backups.Report(s.node.Archive).Overdue) }),
	readBackup(prometheus.GaugeValue, "balsa_backup_failing",
		"1 if uploads, a follower's trial writes or pruning fail, a restore would fail, or another cluster uses "+
			"the archive.",
		func(s *state) float64 {
			b := s.Backups.Report(s.node.Archive)
			return float64(min(len(b.Error)+len(b.Unlisted), 1))
		}),
	readBackup(prometheus.GaugeValue, "balsa_backup_last_full_timestamp_seconds",
		"Time of the newest full backup, or 0.",
		func(s *state) float64 { return float64(max(s.node.Archive.LastFull.Unix(), 0)) }),
	readBackup(prometheus.GaugeValue, "balsa_backup_interval_seconds", "The interval between full backups.",
		func(s *state) float64 { return s.Backups.Interval().Seconds() }),
	readBackup(prometheus.CounterValue, "balsa_backup_gaps_total",
		"Times that log entries were discarded before they were archived.",
		func(s *state) float64 { return float64(s.node.Archive.Gaps) }),
	readBackup(prometheus.CounterValue, "balsa_backup_failures_total", "Failed archive operations.",
		func(s *state) float64 { return float64(s.node.Archive.Failures) }),
	readBackup(prometheus.CounterValue, "balsa_backup_uploaded_bytes_total", "Bytes that this member has uploaded.",
		func(s *state) float64 { return float64(s.node.Archive.UploadedBytes) }),
	gauge("balsa_leases", "Current number of leases.", func(s *state) float64 { return float64(s.counts.Leases) }),
	gauge("balsa_log_bytes", "Size of the WAL on disk.",
		func(s *state) float64 { return float64(s.node.LogBytes) }),
	gauge("balsa_snapshot_bytes", "Size of the last snapshot written or restored since the start.",
		func(s *state) float64 { return float64(s.node.SnapshotBytes) }),
	counter("balsa_peer_refused_total",
		"Rejected peer connections: from another cluster, or without a valid certificate.",
		func(s *state) float64 { return float64(s.node.Refused) }),
	gauge("balsa_peer_unsafe", "1 if this member has peer TLS, but also accepts plaintext or unverified certificates.",
		func(s *state) float64 { return metrics.BoolValue(s.Unsafe(s.node) != "") }),
	readPeers("balsa_peer_entries_behind", "On the leader: log entries that a follower does not have on disk.",
		func(s *state, p node.PeerStatus) float64 {
			return float64(max(s.node.LastIndex, p.MatchIndex) - p.MatchIndex)
		}),
	gauge("balsa_is_replica", "1 if this member is a replica.",
		func(s *state) float64 { return metrics.BoolValue(s.listsReplica(s.node.ID)) }),
	gauge("balsa_apply_lag_seconds",
		"Age of the oldest entry that this member knows to be committed, and has not applied.",
		func(s *state) float64 { return s.sampler.commits.unapplied(s.node).Seconds }),
	readEach(prometheus.GaugeValue, "balsa_replica_lag_seconds",
		"On the leader: age of the oldest committed entry that a replica does not have on disk.",
		emitReplicaLags, "To"),
	readTakeoverLoss("balsa_takeover_loss_entries",
		"On the leader: committed entries that the most advanced replica lacks, among those that it reaches; "+
			"absent if it reaches none.",
		func(l diagnosis.Lag) float64 { return float64(l.Entries) }),
	readTakeoverLoss("balsa_takeover_loss_seconds",
		"On the leader: age of the oldest committed entry that the most advanced replica lacks.",
		func(l diagnosis.Lag) float64 { return l.Seconds }),
	readConnections(prometheus.GaugeValue, "balsa_peer_waiting_bytes", "Bytes queued for a peer.", "To",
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
