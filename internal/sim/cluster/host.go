package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// This file provides the configuration, observer, transport and logger of a member's host.

const ClusterID = 0xba15a

// config returns the host configuration for this incarnation.
func (m *Member) config() host.Config {
	k := &m.W.Knobs
	promise, lease := k.Promises(m.W.Rand)
	m.Promise = promise
	scrub := time.Duration(-1)
	if k.Drawn.Has(plan.FaultRot) || len(m.W.Options.Add) > 0 {
		scrub = time.Second
	}
	c := host.Config{
		Promise: promise, Lease: lease, QuiesceAfter: k.QuiesceAfter, KeepInitialMembers: k.Groups > 0,
		AutoReplace: m.AutoReplace,
		FS:          m.Disk.FS, Dir: DataDir, ID: m.ID, ClusterID: ClusterID,
		Rand:  rand.New(rand.NewPCG(m.W.Rand.Uint64(), m.W.Rand.Uint64())),
		Epoch: m.wallClock(),
		Tick:  plan.Tick, PendingBytesMax: k.PendingBytes, Compaction: k.Compaction,
		Log:    wal.Options{SegmentBytes: k.SegmentBytes, SparesMax: k.SpareSegments},
		Logger: m.Logger(), Observer: m, ScrubInterval: scrub, AutoTransfer: k.AutoTransfer && k.QuiesceAfter == 0,
	}
	c.Resume = m.Resumption
	return c
}

// LogOptions returns the options with which a package can open the member's log.
func (m *Member) LogOptions() wal.Options {
	k := &m.W.Knobs
	return wal.Options{SegmentBytes: k.SegmentBytes, SparesMax: k.SpareSegments, ID: m.Identity.Incarnation}
}

// Event implements host.Observer.
func (m *Member) Event(id raft.GroupID, e raft.Event) {
	m.W.Mix(uint64(m.ID), uint64(e.Kind), uint64(e.Term), uint64(e.Node), uint64(e.Index))
	if isExtraGroup(id) {
		for _, f := range m.W.Hooks.GroupEvents {
			f(m, id, e)
		}
		return
	}
	m.W.LogEvent(m.ID, e)
	m.W.RecordAll(record.Happening{Event: e, TraceLine: record.TraceLine{
		Kind: record.TraceEvent, Node: m.ID, What: record.EventNames[e.Kind],
		Term: e.Term, Peer: e.Node, Index: e.Index,
	}})
	for _, f := range m.W.Hooks.Events {
		f(m, e)
	}
}

// isExtraGroup reports whether id is a group other than the first. Messages between hosts have ID zero.
func isExtraGroup(id raft.GroupID) bool { return id > Group }

// splitSaves passes the saves of additional groups to their hooks, and returns the first group's in a new slice.
func (m *Member) splitSaves(batch []wal.Save, durable bool) (first []wal.Save) {
	for i := range batch {
		if !isExtraGroup(batch[i].Group) {
			first = append(first, batch[i])
			continue
		}
		for _, f := range m.W.Hooks.GroupSaves {
			f(m, &batch[i], durable)
		}
	}
	return first
}

// Saving implements host.Observer.
func (m *Member) Saving(batch []wal.Save) {
	batch = m.splitSaves(batch, false)
	m.Disk.Saving, m.Disk.Writes = batch, 0
	for _, f := range m.W.Hooks.Saving {
		f(m, batch)
	}
}

// Saved implements host.Observer.
func (m *Member) Saved(batch []wal.Save) {
	m.W.Report.Saves++
	if batch = m.splitSaves(batch, true); len(batch) == 0 {
		return
	}
	if m.W.Story != nil {
		m.Logf("has made durable %s", record.DescribeSaves(batch))
	}
	if m.W.Lines != nil {
		line := record.TraceLine{Kind: record.TraceSaved, Node: m.ID, Text: record.DescribeSaves(batch)}
		m.W.RecordAll(record.Happening{TraceLine: line, Saves: record.SavedOf(batch)})
	}
	for _, f := range m.W.Hooks.Saved { // last, so that the story includes a batch that fails the run
		f(m, batch)
	}
}

// sender is a member's host.Transport.
type sender struct{ m *Member }

func (s sender) Queue(to raft.NodeID, p wire.Packet) { s.Send(to, p) }
func (sender) Flush(raft.NodeID, bool)               {}

func (s sender) IsBacklogged(to raft.NodeID) bool {
	return s.m.W.Network.Link(s.m.ID, to).main.Wait(s.m.W.Now) > backlogMin
}

// RoundTrip is known in every other process, so that members that pipeline their calls meet members that batch them.
func (s sender) RoundTrip(to raft.NodeID) (time.Duration, bool) {
	if to == s.m.ID || (int(s.m.ID)+s.m.Incarnation)%2 == 0 {
		return 0, false
	}
	return s.m.W.Knobs.Latency, true
}

// SetPeer does nothing, because packets are routed by member ID.
func (sender) SetPeer(raft.NodeID, string) {}

// Recheck closes the connections that the host no longer admits.
func (s sender) Recheck() { s.m.W.Network.recheck(s.m) }

// Send passes a packet to the network. A Strike may kill the process here.
func (s sender) Send(to raft.NodeID, p wire.Packet) {
	m := s.m
	if _, ok := p.Message.(raft.Digests); ok {
		m.sendDigests(to, p)
		return
	}
	if m.Strike != nil && m.Strike.Death != nil {
		m.countStrike()
	}
	m.W.Network.send(m, to, p)
}

// logger is a member's slog.Handler. It fails the run if a member ignores another's message as invalid.
type logger struct{ m *Member }

// Logger returns a logger that writes to the story.
func (m *Member) Logger() *slog.Logger { return slog.New(logger{m}) }

// Enabled implements slog.Handler.
func (l logger) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || level == slog.LevelInfo && l.m.W.Knobs.AutoTransfer
}

// Handle implements slog.Handler.
func (l logger) Handle(_ context.Context, r slog.Record) error {
	if r.Level < slog.LevelWarn {
		l.m.W.noteTransfer(r)
		return nil
	}
	var text strings.Builder
	text.WriteString(r.Message)
	r.Attrs(func(a slog.Attr) bool {
		fmt.Fprintf(&text, " %v", a)
		return true
	})
	l.m.Logf("logs: %s", &text)
	if strings.HasPrefix(r.Message, "found corruption") && !l.m.Disk.MayReport {
		l.m.W.Fail("Rot", "n%d reports corruption on an intact disk: %s", l.m.ID, &text)
	}
	l.m.checkDivergenceLog(r.Message)
	if strings.HasPrefix(r.Message, "ignored an invalid message") {
		l.m.W.Fail("Assertion", "n%d: %s", l.m.ID, &text)
	}
	return nil
}

// WithAttrs implements slog.Handler.
func (l logger) WithAttrs([]slog.Attr) slog.Handler { return l }

// WithGroup implements slog.Handler.
func (l logger) WithGroup(string) slog.Handler { return l }

// IsClosed reports whether a channel is closed, such as the Done channel of a host call.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
