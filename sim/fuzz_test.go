package sim

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/whole"
	"github.com/balsa-raft/balsa/raft"
)

// FuzzSchedule searches for schedules that reach code which random seeds do not. The input determines the seed, the
// number of members, the omitted decisions, and the added faults with their times and members.
//
//	go test ./sim -run '^$' -fuzz FuzzSchedule -fuzztime 10m
func FuzzSchedule(f *testing.F) {
	f.Add([]byte{1, 0, 3})
	f.Add([]byte{7, 0, 5, 0, 20, 1, 0, 21, 2, 3, 30, 0, 130, 4})
	f.Add([]byte{2, 1, 3, 11, 10, 0, 12, 20, 1, 5, 30, 2, 200, 3, 129, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		o := schedule(b)
		if _, err := whole.Run(o); err != nil {
			// Do not shrink here: this runs many times while the fuzzer minimizes the input.
			t.Fatalf("%v\nreplay: go test ./sim -run Seeds -seed=%d%s -v\nor:     balsa sim replay %d%s --small",
				err, o.Seed, o.Flags("-"), o.Seed, o.Flags("--"))
		}
	})
}

const (
	scheduleSpan = 15 * time.Second
	scheduleMax  = 60 // the maximum number of added faults and omitted decisions
)

// schedule turns arbitrary bytes into the options of a run.
func schedule(b []byte) Options {
	o := Options{Seed: 1, Duration: scheduleSpan}
	if len(b) >= 3 {
		o.Seed += uint64(binary.LittleEndian.Uint16(b))
		o.Members = []int{0, 1, 3, 5}[b[2]%4]
		b = b[3:]
	}
	var left []plan.Decision
	for range scheduleMax {
		switch {
		case len(b) >= 3 && b[0] < 128:
			at := (scheduleSpan * time.Duration(b[1]) / 256).Round(time.Millisecond)
			o.Add, b = append(o.Add, Added{
				Fault:  plan.FaultsOfMembers[int(b[0])%len(plan.FaultsOfMembers)],
				Member: 1 + raft.NodeID(b[2])%plan.AddedMemberMax, At: at,
			}), b[3:]
		case len(b) >= 2 && b[0] < 192:
			left = append(left, plan.Decision{Source: plan.SourceNemesis, Number: 1 + int(b[1])})
			b = b[2:]
		case len(b) >= 2 && b[0] < 224:
			left = append(left, plan.Decision{Source: plan.SourceAmbush, Number: 1 + int(b[1])})
			b = b[2:]
		case len(b) >= 2:
			left = append(left, plan.Decision{Source: int(b[0]) % 10, Number: 1 + int(b[1])})
			b = b[2:]
		}
	}
	o.Without = plan.SetOf(left...)
	return o
}

// TestSchedule: the same bytes always give the same run, and the faults that they add take effect.
func TestSchedule(t *testing.T) {
	b := []byte{9, 0, 2, 0, 50, 1, 3, 100, 0, 130, 1, 200, 2, 230, 3}
	o := schedule(b)
	want := " -members=3 -duration=15s -without=a3,f2,c0.4 -add=power.n2@2.93s,partition.n1@5.859s"
	if got := o.Flags("-"); got != want {
		t.Errorf("the schedule is %s, want %s", got, want)
	}
	first, err := whole.Run(o)
	if err != nil {
		t.Fatal(err)
	}
	again, _ := whole.Run(schedule(b))
	compareRuns(t, o, first, again)
	o.Add = nil
	if other, _ := whole.Run(o); other.Trace == first.Trace {
		t.Error("the faults that are added change nothing")
	}
}
