package check

import (
	"encoding/binary"
	"encoding/json"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/raft"
)

// entryLine is the trace line of kind "entry": see docs/internals/formats.md.
type entryLine struct {
	At    time.Duration `json:"t"`
	Kind  string        `json:"kind"`
	Index raft.Index    `json:"index"`
	Term  raft.Term     `json:"term"`
	What  string        `json:"what"`
	Value uint64        `json:"value,omitempty"`
}

// traceEntry writes what a new entry contains to the trace. Without it, a reader cannot tell which write an uncommitted
// entry belongs to. The line bypasses the recorder, so that failure reports do not include it.
func (c *Checker) traceEntry(e *raft.Entry) {
	if c.W.Options.Trace == nil {
		return
	}
	l := entryLine{At: c.W.Now, Kind: "entry", Index: e.Index, Term: e.Term}
	l.What, l.Value = contentOf(e)
	json.NewEncoder(c.W.Options.Trace).Encode(l) // the run continues if its trace cannot be written
}

// contentOf returns an entry's type and, for a client's command, the value that it writes.
func contentOf(e *raft.Entry) (what string, value uint64) {
	switch e.Type {
	case raft.EntryNoop:
		return "noop", 0
	case raft.EntryConfiguration:
		return "configuration", 0
	}
	header := host.HeaderBytes
	if len(e.Data) > sessionKindOffset && binary.LittleEndian.Uint64(e.Data) == 0 {
		if e.Data[sessionKindOffset] != entryCommand {
			return "session", 0
		}
		header = host.SessionHeaderBytes
	}
	if len(e.Data) < header+cluster.CommandBytes {
		return "command", 0
	}
	return "command", binary.LittleEndian.Uint64(e.Data[header:])
}
