package health

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"
)

// releasedReport is the layout that the latest release sends and expects.
type releasedReport struct {
	Format                         uint8
	IsResponse                     bool
	SentAt                         time.Duration
	IsAlert, IsStarting, IsUnfit   bool
	Degraded, Stalled              Component
	Delays, Recent                 [7]time.Duration
	Score                          uint16
	Term, Leader, PinnedTerm       uint64
	Reach                          uint16
	Distance                       time.Duration
	HasRecovered, Unused, LacksCPU bool
	CPUDelay, RecentCPUDelay       time.Duration
}

func TestReportLayout(t *testing.T) {
	b, _ := binary.Append(nil, binary.LittleEndian, releasedReport{
		0x81, true, 9, false, true, false, Apply, WAL, [7]time.Duration{1: 10, 6: 11}, [7]time.Duration{1: 12, 6: 13},
		14, 15, 16, 17, 18, 19, false, true, true, 20, 21,
	})
	want := report{
		Format: reportFormat, IsResponse: true, SentAt: 9, IsStarting: true, Degraded: Apply, Stalled: WAL,
		Delays: Delays{WAL: 10, Replication: 11, CPU: 20}, Recent: Delays{WAL: 12, Replication: 13, CPU: 21},
		Score: 14, Term: 15, Leader: 16, PinnedTerm: 17, Reach: 18, Distance: 19, Unused: true, LacksCPU: true,
	}
	if got := want.encode(); !bytes.Equal(got, b) {
		t.Errorf("encoded %x, want %x", got, b)
	}
	if got, ok := decodeReport(b); !ok || got != want {
		t.Errorf("decoded %+v, %v", got, ok)
	}
	if _, ok := decodeReport(b[:len(b)-1]); ok {
		t.Error("accepted a truncated report")
	}
	if got, ok := decodeReport(append(b, 0xff)); !ok || got != want {
		t.Errorf("with a later field, decoded %+v, %v", got, ok)
	}
}
