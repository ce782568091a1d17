package host

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/raft"
)

// healthCheck connects a group to its health.Monitor (ADR 35). A group has one only with Config.AutoTransfer.
type healthCheck struct {
	*health.Monitor
	signal         *health.Signal
	intervalTicks  uint64
	tickedAt       time.Duration // Shard.now at the last tick
	missedTicks    uint64        // while the process did not run
	saved          uint64        // raft.Save.Seq
	probes, probed uint64        // started and finished
	probeStarted   uint64        // Shard.ticks
}

// healthTimeoutMin is the shortest time in which a member is judged. A short election timeout suits a fast network, but
// the pauses of healthy disks are no shorter for it.
const healthTimeoutMin = time.Second

func newHealthCheck(g *shardGroup) *healthCheck {
	config := &g.host.config
	c := &healthCheck{signal: cmp.Or(config.Health, new(health.Signal))}
	timeout := max(time.Duration(g.raft.ElectionTicks())*config.Tick, healthTimeoutMin)
	c.intervalTicks = uint64(max(timeout/health.Intervals/config.Tick, 1))
	c.Monitor = health.NewMonitor(config.ID, timeout, c.signal, g.shared.sendReport)
	return c
}

func (g *shardGroup) receiveReport(from raft.NodeID, m raft.Digests) {
	switch {
	case session.IsMessage(m.Report):
		g.receiveLookup(from, m)
	case !health.IsReport(m.Report):
		g.receiveDigests(from, m)
	case g.health != nil && !g.reverts.IsForkedFrom(from): // a proxy with another history would serve the wrong data
		g.health.Receive(from, m.Report, g.shard.now)
	}
}

// trackHealth is called after each step of the group, once its status is published.
func (g *shardGroup) trackHealth(save *raft.Save) {
	c, s := g.health, &g.shared.status // only the shard writes status
	if c == nil {
		return
	}
	if save != nil {
		c.saved = save.Seq
	}
	c.Track(health.Progress{
		Status: s, Saved: c.saved + c.probes, Persisted: g.persisted + c.probed,
		Committed: max(g.lag.committed, s.CommitIndex), Applied: g.applied, UncommittedBytes: g.raft.Uncommitted(),
		AppendedBytes: g.host.appended.Load(),
	}, g.shard.now)
}

func (g *shardGroup) tickHealth() {
	c, s := g.health, &g.shared.status
	if c == nil {
		return
	}
	c.Late(g.shard.late)
	if !c.tick(g.shard) {
		return
	}
	view := c.EndInterval(s, g.shard.now)
	g.logHealth(&c.signal.View().Self, &view.Self)
	c.signal.Publish(view)
	if s.Role == raft.Leader {
		for _, m := range s.Configuration.Members {
			g.raft.ReportHealth(c.forPlacement(m.ID))
		}
	}
}

// forPlacement returns the health that is reported to the core. Without reach and distance, it is no reason for a
// transfer. The rest still keeps a priority from moving leadership to a member that is slow or lacks space.
func (c *healthCheck) forPlacement(id raft.NodeID) raft.Health {
	h := c.Health(id)
	if c.signal.NoReroute {
		h.Reach, h.Distance = 0, 0
	}
	return h
}

// tick reports whether an interval has ended. It also counts the ticks that a pause has swallowed, or a member that
// lacks CPU would take many times as long to notice.
func (c *healthCheck) tick(s *Shard) (endsInterval bool) {
	before := s.ticks - 1 + c.missedTicks
	if s.now > c.tickedAt { // an idle shard delivers several ticks in one step
		c.tickedAt, c.missedTicks = s.now, c.missedTicks+uint64(max(s.late/s.tick, 0))
	}
	return (s.ticks+c.missedTicks)/c.intervalTicks > before/c.intervalTicks
}

// needsProbe reports whether m is a transfer from a leader whose disk may be stalled. If the storage is shared, this
// member's may have stalled since its last save. It would then lose its leader, without being able to become one.
func (g *shardGroup) needsProbe(from raft.NodeID, m raft.Message) bool {
	_, isTransfer := m.(raft.TimeoutNow)
	return isTransfer && g.health != nil && g.health.MayBeStalled(from)
}

// startProbe delays m until the WAL has written something.
func (g *shardGroup) startProbe(from raft.NodeID, m raft.Message) {
	c, h, done := g.health, g.host, input{kind: inputProbed, group: g.shared, from: from, message: m}
	if c.probes > c.probed {
		return
	}
	c.probes, c.probeStarted = c.probes+1, g.shard.ticks
	h.writer.Probe(func() error {
		err := h.log.Probe()
		if err == nil {
			h.shard.inbox.Put(done, 0, 0)
		}
		return err
	})
}

func (g *shardGroup) finishProbe(from raft.NodeID, m raft.Message) {
	g.health.probed++
	hasTimedOut := g.shard.ticks-g.health.probeStarted >= uint64(g.raft.ElectionTicks())
	if !hasTimedOut && !g.declines(m) {
		g.shard.deliver(g, from, m)
	}
}

var degradedMessages = [health.Components]string{
	health.WAL:         "this member is degraded: the disk of its WAL is much slower than on the other members",
	health.StoreWrite:  "this member is degraded: the disk of its store writes much slower than on the other members",
	health.StoreRead:   "this member is degraded: the disk of its store reads much slower than on the other members",
	health.Apply:       "this member is degraded: it applies entries much later than the other members",
	health.Link:        "this member is degraded: its link to the leader is much slower than through another member",
	health.Replication: "this member is degraded: it receives entries much later than the other members",
	health.CPU:         "this member is degraded: its process waits much longer for a CPU than the other members",
}

// logHealth logs the changes of this member's health. Shard.observe logs the stalls of the WAL.
func (g *shardGroup) logHealth(was, is *health.Member) {
	log := func(level slog.Level, message string, c health.Component) {
		g.host.logger.Log(context.Background(), level, message,
			"component", c.String(), "delay", is.Delays[c].Round(time.Millisecond).String())
	}
	isStore := func(c health.Component) bool { return c == health.StoreWrite || c == health.StoreRead }
	if isStore(is.Stalled) && !isStore(was.Stalled) {
		log(slog.LevelWarn, "the disk of the store is stalled", is.Stalled)
	}
	switch is.Degraded {
	case was.Degraded:
	case health.None:
		log(slog.LevelInfo, "this member is no longer degraded", was.Degraded)
	case health.Apply, health.Replication: // as in any catch-up
		log(slog.LevelInfo, degradedMessages[is.Degraded], is.Degraded)
	default:
		log(slog.LevelWarn, degradedMessages[is.Degraded], is.Degraded)
	}
}

// transferAttributes returns the facts that can cause a transfer, for its log line.
func (g *shardGroup) transferAttributes(to raft.NodeID) []any {
	own, target := g.health.Health(g.host.config.ID), g.health.Health(to)
	return []any{
		"degraded", own.Degraded, "reachableVoters", own.Reach, "targetReachableVoters", target.Reach,
		"quorumRoundTrip", time.Duration(own.Distance).String(),
		"targetQuorumRoundTrip", time.Duration(target.Distance).String(),
	}
}
