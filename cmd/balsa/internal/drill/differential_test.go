package drill

import (
	"encoding/json"
	"flag"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

var (
	scenarios = flag.Uint64("scenarios", 4, "how many seeds the differential test plays, from -seed")
	control   = flag.Bool("control", false, "turn --auto-reroute off in both runs, to find false alarms")
)

const mbit4 = 500_000 // bytes per second

var shortPause = slowdown{Component: wholeDisk, Factor: infinite, Length: 2500 * time.Millisecond}

func TestDifferential(t *testing.T) {
	long.Test(t)
	pause := slowAt(firstEvent, 1, wholeDisk, infinite, 3*time.Second)
	for name, s := range map[string]scenario{
		"thin-link": behindThinLink(thinLink{Member: 2, BytesPerSecond: mbit4}, shortPause),
		"slow-wal":  {Events: []event{slowAt(firstEvent, 1, walDisk, 240, 5*time.Second)}, Passwords: true},
		"wandering": {Events: wandering(pause, 5*tick, 3)},
	} {
		t.Run(name, func(t *testing.T) { checkScenario(t, *first, s, "'Differential$/"+name+"'") })
	}
}

func TestDifferentialLongPause(t *testing.T) {
	long.Test(t)
	pause := slowAt(firstEvent, 1, wholeDisk, infinite, time.Minute)
	checkScenario(t, *first, scenario{Events: []event{pause}}, t.Name())
}

func TestDifferentialThinLink(t *testing.T) {
	long.Test(t)
	near := thinLink{Member: 2, BytesPerSecond: mbit4}
	far := thinLink{Member: 2, BytesPerSecond: mbit4, Delay: 40 * time.Millisecond}
	replica := thinLink{Member: 3, BytesPerSecond: mbit4, Delay: 40 * time.Millisecond}
	for name, s := range map[string]scenario{
		"replica":    behindThinLink(replica, shortPause),
		"long-pause": behindThinLink(near, slowdown{Component: walDisk, Factor: infinite, Length: faultLength}),
		"slow-wal":   behindThinLink(far, slowdown{Component: walDisk, Factor: 100, Length: faultLength}),
		"slow-reads": behindThinLink(near, slowdown{Component: storeReads, Factor: 200, Length: faultLength}),
	} {
		t.Run(name, func(t *testing.T) { checkScenario(t, *first, s, "DifferentialThinLink/"+name) })
	}
}

func TestDifferentialSeeds(t *testing.T) {
	long.Test(t)
	for seed := *first; seed < *first+*scenarios; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			checkScenario(t, seed, newScenario(seed), "DifferentialSeeds -scenarios=1")
		})
	}
}

// checkScenario fails if anything works with --auto-reroute=false, but not with the default.
func checkScenario(t *testing.T, seed uint64, s scenario, selection string) {
	if runtime.GOOS == "windows" {
		t.Skip("the disks need symbolic links, and renames of open files")
	}
	proctest.Require(t)
	t.Parallel()
	defer func() {
		if t.Failed() {
			t.Logf("Repeat it, with -logs for more:\nLONG_TESTS=1 go test ./cmd/balsa/internal/drill -run %s -seed=%d",
				selection, seed)
		}
	}()
	t.Logf("passwords: %v; n1 leads at first; events: %q", s.Passwords, s.Events)
	off := plan{Seed: seed, Members: 3, Replicas: s.Replicas, Scenario: &s, NoReroute: true}
	on := off
	on.NoReroute = *control
	c := comparison{scenario: s, off: playForReport(t, off), on: playForReport(t, on)}
	worse, allowed := c.regressions()
	t.Logf("off: %v; on: %v; %d failures are allowed", c.off, c.on, allowed)
	if len(worse) > 0 {
		t.Errorf("%d failures occur only with --auto-reroute:%s", len(worse), c.describe(worse))
	}
}

func playForReport(t *testing.T, p plan) (r report) {
	out, broken := play(p)
	story, encoded, _ := strings.Cut(out, reportPrefix)
	if broken != "" {
		t.Fatalf("--auto-reroute=%v breaks the promise %q:\n%s", !p.NoReroute, broken, story)
	}
	if *showLogs {
		t.Logf("--auto-reroute=%v:\n%s", !p.NoReroute, story)
	}
	must(json.NewDecoder(strings.NewReader(encoded)).Decode(&r))
	return r
}
