package node

import (
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/trace"
)

func (n *Node[C, R]) Metrics(to trace.Sink) {
	s := sample{n.Status(), n.Connections(), n.Err()}
	for _, m := range metrics {
		m.read(&s, func(label string, value float64) { to.Value(m.Metric, label, value) })
	}
}

func Metrics() []trace.Metric {
	all := make([]trace.Metric, len(metrics))
	for i := range metrics {
		all[i] = metrics[i].Metric
	}
	return all
}

// sample is the state from which all metrics of one scrape are read.
type sample struct {
	Status
	connections []Connection
	err         error // of Node.Err
}

// metric is a Metric and the function that reads its values.
type metric struct {
	trace.Metric
	read func(s *sample, emit func(label string, value float64))
}

// gauge returns a metric with a single value.
func gauge(name, help string, value func(*sample) float64) metric {
	return metric{trace.Metric{Name: name, Help: help}, func(s *sample, emit func(string, float64)) {
		emit("", value(s))
	}}
}

// connection returns a metric with one value per peer connection.
func connection(name, help string, value func(*Connection) float64) metric {
	m := trace.Metric{Name: name, Help: help, Label: "peer", Shared: true}
	return metric{m, func(s *sample, emit func(string, float64)) {
		for i := range s.connections {
			emit(s.connections[i].ID.Hex(), value(&s.connections[i]))
		}
	}}
}

// peer returns a metric with one value per follower, which only a leader reports.
func peer(name, help string, value func(*sample, *PeerStatus) float64) metric {
	m := trace.Metric{Name: name, Help: help, Label: "peer"}
	return metric{m, func(s *sample, emit func(string, float64)) {
		for i := range s.Peers {
			emit(s.Peers[i].ID.Hex(), value(s, &s.Peers[i]))
		}
	}}
}

func (m metric) counter() metric { m.Counter = true; return m }

func (m metric) shared() metric { m.Shared = true; return m }

// metrics are ordered by their importance to an operator. Each counts problems or amounts, so that its sum over many
// groups is meaningful. A metric that the server also exports (internal/server/metrics) has the same name.
var metrics = []metric{
	gauge("balsa_groups", "Raft groups on this member: 1 for each node.",
		func(*sample) float64 { return 1 }),
	gauge("balsa_groups_leaderless", "Groups for which this member knows no leader.",
		func(s *sample) float64 { return boolValue(s.Leader == 0) }),
	gauge("balsa_groups_leading", "Groups that this member leads.",
		func(s *sample) float64 { return boolValue(s.Leader == s.ID) }),
	gauge("balsa_groups_lagging", "Groups whose commands this member applies more than an election timeout late.",
		func(s *sample) float64 { return boolValue(s.Lag != nil) }),
	gauge("balsa_groups_stopped", "Groups that have stopped on this member, after a failure or its removal.",
		func(s *sample) float64 { return boolValue(s.err != nil && s.err != host.ErrClosed) }),
	gauge("balsa_groups_repairing", "Groups whose corrupt data this member is repairing.",
		func(s *sample) float64 { return boolValue(s.Repair != nil) }),
	gauge("balsa_groups_backup_overdue",
		"Groups with an archive whose newest restorable moment is more than 5 minutes old, or unknown.",
		func(s *sample) float64 {
			return boolValue(s.Archive.Enabled && time.Since(s.Archive.Newest) > 5*time.Minute)
		}),
	gauge("balsa_corruptions_total", "Corrupt files that this member has found.",
		func(s *sample) float64 { return float64(s.Corruptions) }).shared().counter(),
	gauge("balsa_disk_trouble", "1 if this member's disk is full or stalled, 0 otherwise.",
		func(s *sample) float64 { return boolValue(s.Disk != nil) }).shared(),
	gauge("balsa_leader_changes_total", "Leader changes that this member has seen.",
		func(s *sample) float64 { return float64(s.LeaderChanges) }).counter(),

	gauge("balsa_commit_index", "The last log index that this member knows to be committed.",
		func(s *sample) float64 { return float64(s.CommitIndex) }),
	gauge("balsa_applied_index", "The last log index that this member has applied.",
		func(s *sample) float64 { return float64(s.AppliedIndex) }),
	{trace.Metric{Name: "balsa_proposals_total", Counter: true, Label: "outcome",
		Help: "Proposals on this member by outcome: applied, refused (no effect) or unknown."},
		func(s *sample, emit func(string, float64)) {
			emit("applied", float64(s.Proposals.Applied))
			emit("refused", float64(s.Proposals.Refused))
			emit("unknown", float64(s.Proposals.Unknown))
		}},
	gauge("balsa_proposals_pending", "Proposals that wait on this member for their outcome.",
		func(s *sample) float64 { return float64(s.Pending) }),
	gauge("balsa_sessions", "Sessions in the replicated state.",
		func(s *sample) float64 { return float64(s.Sessions) }),

	gauge("balsa_log_bytes", "Size of the WAL on disk.",
		func(s *sample) float64 { return float64(s.LogBytes) }).shared(),
	gauge("balsa_log_written_bytes_total", "Bytes written to the WAL.",
		func(s *sample) float64 { return float64(s.LogWritten) }).shared().counter(),
	gauge("balsa_snapshot_bytes", "Size of the last snapshot since the start.",
		func(s *sample) float64 { return float64(s.SnapshotBytes) }),

	peer("balsa_peer_entries_behind",
		"Entries in this leader's log that are not yet durable on the peer.",
		func(s *sample, p *PeerStatus) float64 {
			return float64(max(s.LastIndex, p.MatchIndex) - p.MatchIndex)
		}),
	peer("balsa_peer_snapshots_sending", "Snapshots that this leader is sending to the peer.",
		func(_ *sample, p *PeerStatus) float64 { return boolValue(p.Snapshot) }),
	connection("balsa_peer_connected", "1 if this member is connected to the peer, 0 otherwise.",
		func(c *Connection) float64 { return boolValue(c.Connected) }),
	connection("balsa_peer_disconnects_total", "Established connections to the peer that were lost.",
		func(c *Connection) float64 { return float64(c.Lost) }).counter(),
	connection("balsa_peer_waiting_bytes", "Bytes in the send queue for the peer.",
		func(c *Connection) float64 { return float64(c.Waiting) }),
	connection("balsa_peer_sent_bytes_total", "Bytes sent to the peer.",
		func(c *Connection) float64 { return float64(c.SentBytes) }).counter(),
	connection("balsa_peer_received_bytes_total", "Bytes received from the peer.",
		func(c *Connection) float64 { return float64(c.ReceivedBytes) }).counter(),
	connection("balsa_peer_send_failures_total",
		"Failed dials, broken connections and dropped messages to the peer.",
		func(c *Connection) float64 { return float64(c.SendFailures) }).counter(),
	connection("balsa_peer_receive_failures_total",
		"Connections closed because the peer sent corrupt or malformed data.",
		func(c *Connection) float64 { return float64(c.ReceiveFailures) }).counter(),
	gauge("balsa_peer_refused_total",
		"Incoming peer connections that were rejected, for example for lack of a valid certificate.",
		func(s *sample) float64 { return float64(s.Refused) }).shared().counter(),
	gauge("balsa_peer_unsafe", "1 if peer traffic may be insecure although this member has TLS, 0 otherwise.",
		func(s *sample) float64 { return boolValue(s.Unsafe != "") }).shared(),
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
