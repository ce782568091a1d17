package process

import (
	"bytes"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

// TestStartLog: a slow recovery logs its progress every few seconds, and finally the duration of each phase. A short
// one logs only the durations.
func TestStartLog(t *testing.T) {
	type step struct {
		seconds int
		p       host.Progress
	}
	at := func(seconds int, phase host.Phase, done, total int64) step {
		return step{seconds, host.Progress{Phase: phase, Done: done, Total: total}}
	}
	const mib = 1 << 20
	for _, test := range []struct {
		name  string
		steps []step
		want  []string
	}{
		{"new", []step{at(0, host.ExecutingLog, 0, 0)}, nil},
		{"short", []step{at(1, host.ReadingLog, 32*mib, 32*mib), at(2, host.ExecutingLog, 0, 0)}, []string{
			`recovered state from the data directory log-mib=32 reading-took=1s snapshot-mib=0 ` +
				`restoring-took=0s entries=0 executing-took=0s`,
		}},
		{"long", []step{
			at(2, host.ReadingLog, 16*mib, 64*mib), at(4, host.ReadingLog, 32*mib, 64*mib),
			at(5, host.ReadingLog, 48*mib, 64*mib), at(8, host.ReadingLog, 64*mib, 64*mib),
			at(8, host.RestoringSnapshot, 0, 100*mib), at(9, host.RestoringSnapshot, 50*mib, 100*mib),
			at(15, host.RestoringSnapshot, 100*mib, 100*mib),
			at(100, host.ExecutingLog, 0, 200), at(101, host.ExecutingLog, 100, 200),
			at(102, host.ExecutingLog, 200, 200),
			at(200, host.RestoringSnapshot, 0, 7*mib), at(201, host.RestoringSnapshot, 7*mib, 7*mib),
			at(300, host.RestoringSnapshot, 0, 100*mib), at(304, host.RestoringSnapshot, 70*mib, 100*mib),
			at(305, host.RestoringSnapshot, 100*mib, 100*mib),
		}, []string{
			`reading the log: 50% of 64 MiB`,
			`restoring the snapshot: 0% of 100 MiB`,
			`replaying the log: 0% of 200 entries`,
			`recovered state from the data directory log-mib=64 reading-took=8s snapshot-mib=100 ` +
				`restoring-took=7s entries=200 executing-took=2s`,
			`restoring the snapshot: 70% of 100 MiB`,
			`restored snapshot from leader took=5s`,
		}},
	} {
		var log bytes.Buffer
		now := time.Unix(0, 0)
		config := Config{Config: transport.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
		report := newStartLog(config, func() time.Time { return now }).report
		for _, s := range test.steps {
			now = time.Unix(int64(s.seconds), 0)
			report(s.p)
		}
		var got []string
		for line := range strings.Lines(log.String()) {
			m := regexp.MustCompile(`msg="([^"]*)"(.*)`).FindStringSubmatch(line)
			got = append(got, m[1]+m[2])
		}
		if fmt.Sprint(got) != fmt.Sprint(test.want) {
			t.Errorf("%s: it says\n%s\nwant\n%s", test.name, strings.Join(got, "\n"), strings.Join(test.want, "\n"))
		}
	}
}
