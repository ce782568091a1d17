package host

import (
	"time"

	"github.com/balsa-raft/balsa/host/internal/receiver"
	"github.com/balsa-raft/balsa/host/internal/sender"
	"github.com/balsa-raft/balsa/host/internal/walwriter"
)

// Writer is the part that writes the WAL.
//
// Deprecated: no function returns one. Use Host.Step with PartWriter.
type Writer struct{ part *walwriter.Writer[*Group] }

// Step steps the part.
func (w *Writer) Step() (more bool) { return w.part.Step() }

// Sender is the part that catches up lagging members.
//
// Deprecated: no function returns one. Use Host.Step with PartSender, and Host.Sending.
type Sender struct{ part *sender.Sender }

// Step steps the part.
func (s *Sender) Step(now time.Duration) (more bool) { return s.part.Step(now) }

// Busy reports whether there is something to send.
func (s *Sender) Busy() bool { return s.part.Busy() }

// Receiver is the part that writes incoming snapshots.
//
// Deprecated: no function returns one. Use Host.Step with PartReceiver.
type Receiver struct{ part *receiver.Receiver }

// Step steps the part.
func (r *Receiver) Step() (more bool) { return r.part.Step(0) }
