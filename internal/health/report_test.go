package health

import (
	"encoding/binary"
	"testing"
	"time"
)

// report050 is the report of release 0.5.0, which decodes it with binary.Decode, and rejects components above 6.
type report050 struct {
	Format                       uint8
	IsResponse                   bool
	SentAt                       time.Duration
	IsAlert, IsStarting, IsUnfit bool
	Degraded, Stalled            Component
	Delays, Recent               [7]time.Duration
	Score                        uint16
	Term, Leader, PinnedTerm     uint64
	Reach                        uint16
	Distance                     time.Duration
}

func decode050(t *testing.T, b []byte) (r report050) {
	t.Helper()
	if _, err := binary.Decode(b, binary.LittleEndian, &r); err != nil || max(r.Degraded, r.Stalled) > 6 {
		t.Fatalf("0.5.0 rejects %+v: %v", r, err)
	}
	return r
}

func TestReportsOfRelease050(t *testing.T) {
	old := report050{
		0x81, true, 9, false, true, false, Apply, WAL, [7]time.Duration{1: 10, 6: 11}, [7]time.Duration{1: 12, 6: 13},
		14, 15, 16, 17, 18, 19,
	}
	want := report{
		Format: reportFormat, IsResponse: true, SentAt: 9, IsStarting: true, Degraded: Apply, Stalled: WAL,
		Delays: Delays{WAL: 10, Replication: 11}, Recent: Delays{WAL: 12, Replication: 13},
		Score: 14, Term: 15, Leader: 16, PinnedTerm: 17, Reach: 18, Distance: 19,
	}
	b, _ := binary.Append(nil, binary.LittleEndian, old)
	if got, ok := decodeReport(b); !ok || got != want {
		t.Errorf("decoded %+v, %v", got, ok)
	}
	if _, ok := decodeReport(b[:len(b)-1]); ok {
		t.Error("accepted a truncated report")
	}

	want.HasRecovered, want.MeasuresCPU, want.LacksCPU, want.Delays[CPU], want.Recent[CPU] = true, true, true, 20, 21
	if got := decode050(t, want.encode()); got != old {
		t.Errorf("0.5.0 decodes %+v", got)
	}
	if got, ok := decodeReport(append(want.encode(), 0xff)); !ok || got != want {
		t.Errorf("with a later field, decoded %+v, %v", got, ok)
	}
}
