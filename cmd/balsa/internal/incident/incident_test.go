package incident

import (
	"bytes"
	"os"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

func TestOutages(t *testing.T) {
	var o Outages
	down := recording.Unreachable{Peer: 2}
	for _, test := range []struct {
		second  int64
		in      recording.Input
		repeats bool
	}{
		{0, down, false}, {8, down, true}, {15, recording.Tick{}, false}, {16, down, true},
		{17, recording.Receive{From: 2}, false}, {18, down, false}, {30, recording.Tick{}, false}, {31, down, false},
	} {
		if got := o.Repeats(recording.Step{Time: time.Unix(test.second, 0), Input: test.in}); got != test.repeats {
			t.Errorf("second %d: %v", test.second, got)
		}
	}
}

// TestTrace: time never goes back, and each message is sent and then arrives, or the page would show it for ever.
func TestTrace(t *testing.T) {
	proctest.RequireRepository(t)
	b, _ := os.ReadFile("../../../../internal/recording/testdata/v1.rec")
	p, err := recording.NewReplay(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	var trace Trace
	for s, err := p.Next(); err == nil; s, err = p.Next() {
		trace.Add(p, s)
	}
	var now time.Duration
	flying := map[uint64]bool{}
	h, err := record.ReadTrace(bytes.NewReader(trace.Bytes()), func(l record.TraceLine) error {
		if l.At < now {
			t.Errorf("after %v: %+v", now, l)
		}
		switch now = l.At; l.Kind {
		case record.TraceSend:
			flying[l.ID] = true
		case record.TraceArrive:
			delete(flying, l.ID)
		}
		return nil
	})
	if err != nil || len(h.Servers) != 3 || len(flying) > 0 || now == 0 {
		t.Errorf("%+v until %v, with %v in flight: %v", h, now, flying, err)
	}
}
