package drill

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/grpclog"

	"github.com/balsa-raft/balsa/internal/base/simdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/vfs"
)

var (
	first    = flag.Uint64("seed", 1, "the first seed")
	seeds    = flag.Uint64("seeds", 6, "the number of seeds")
	duration = flag.Duration("duration", 0, "run seeds for so long, instead of -seeds")
	shrink   = flag.Duration("shrink", time.Minute, "how long to shrink each failing plan")
	replay   = flag.String("plan", "", "run this plan instead of seeds: JSON, or a name in "+plansDir)
	keep     = flag.Bool("keep", false, "add each failing plan to "+plansDir)
	showLogs = flag.Bool("logs", false, "add the servers' logs and the commands' output to the story")
	secured  = flag.String("secured", "", `give every seed passwords, and its peers "certificates" or "keys"`)
	etcdutl  = flag.String("etcdutl", "", "the path of etcdutl; without it, balsa restores in its place")
)

const (
	plansDir     = "testdata/plans"
	planVariable = "DRILL_PLAN"
	// stallTimeout only detects a hang. A whole drill takes a few seconds.
	stallTimeout = 30 * time.Second
)

// TestDrills gives each drill a process. A panic or a hang in a server then fails only that drill.
func TestDrills(t *testing.T) {
	if text := os.Getenv(planVariable); text != "" {
		playHere(t, parsePlan(t, text))
	} else if *replay != "" {
		checkPlan(t, parsePlan(t, *replay))
		return
	}
	proctest.Require(t) // here too, because only this goroutine may skip the test
	var next, done atomic.Uint64
	var workers sync.WaitGroup
	started := time.Now()
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for n := next.Add(1); *duration == 0 && n <= *seeds || time.Since(started) < *duration; n = next.Add(1) {
				checkPlan(t, newPlan(*first+n-1))
				done.Add(1)
			}
		})
	}
	workers.Wait()
	t.Logf("%d drills from seed %d in %v", done.Load(), *first, time.Since(started).Round(time.Second))
}

// TestPlans repeats the plans that have found a fault or a mutant. Unlike seeds, they outlast changes to the generator.
func TestPlans(t *testing.T) {
	long.Test(t)
	files, err := os.ReadDir(plansDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		name := strings.TrimSuffix(f.Name(), ".json")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkPlan(t, parsePlan(t, name))
		})
	}
}

func parsePlan(t *testing.T, text string) (p plan) {
	b, err := []byte(text), error(nil)
	if !strings.HasPrefix(text, "{") {
		b, err = os.ReadFile(filepath.Join(plansDir, text+".json"))
	}
	if err = cmp.Or(err, json.Unmarshal(b, &p)); err != nil {
		t.Fatal(err)
	}
	return p
}

func playHere(t *testing.T, p plan) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // or the goroutine of package signal would be in the bubble
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	cryptotest.SetGlobalRandom(t, p.Seed)
	files := &disks{FS: vfs.OS(), root: os.TempDir()}
	simdisk.Installed, endpoint.SimulatedOnly = files, true
	simdisk.TakesTime = p.Slow != nil || p.Scenario != nil
	go watchClock()
	synctest.Test(t, func(t *testing.T) {
		newDrill(p, files).play(t)
		os.Exit(0)
	})
}

// watchClock aborts a drill whose clock has stopped, which happens while a goroutine spins or waits for a mutex.
func watchClock() {
	for last := int64(-1); ticks.Load() != last; time.Sleep(stallTimeout) {
		last = ticks.Load()
	}
	debug.SetTraceback("all")
	panic("the simulated clock has stopped")
}

var verdict = regexp.MustCompile(brokenPrefix + `([^:]+):`)

// play returns the story of a drill, and the promise that it has broken, if any.
func play(p plan) (story string, broken promise) {
	dir, err := os.MkdirTemp("/dev/shm", "drill")
	if err != nil {
		dir, err = os.MkdirTemp("", "drill")
	}
	must(err)
	defer os.RemoveAll(dir)
	child := exec.Command(os.Args[0], "-test.run=^TestDrills$", fmt.Sprint("-logs=", *showLogs), "-etcdutl="+*etcdutl)
	// Without the parent's variables, no credentials or proxy of this machine apply.
	child.Env = []string{
		planVariable + "=" + p.encode(), "TMPDIR=" + dir, "GOMAXPROCS=1", "GOGC=400",
		"AWS_ACCESS_KEY_ID=drill", "AWS_SECRET_ACCESS_KEY=drill", "BALSA_MUTANT=" + os.Getenv("BALSA_MUTANT"),
	}
	out, err := child.CombinedOutput()
	if m := verdict.FindSubmatch(out); m != nil {
		return string(out), promise(m[1])
	} else if err != nil {
		return fmt.Sprintf("%s%v", out, err), noCrash
	}
	return string(out), ""
}

func (p plan) encode() string {
	b, err := json.Marshal(p)
	must(err)
	return strings.ReplaceAll(string(b), "'", `\u0027`) // for a shell
}

func checkPlan(t *testing.T, p plan) {
	if runtime.GOOS == "windows" {
		t.Log("skipped: the disks need symbolic links, and renames of open files")
		return
	}
	proctest.Require(t)
	story, broken := play(p)
	if broken == "" {
		if *showLogs || *seeds == 1 || *replay != "" {
			t.Logf("seed %d:\n%s", p.Seed, story)
		}
		return
	}
	p, shorter := shrunk(p, *shrink, func(q plan) (string, bool) {
		story, also := play(q)
		return story, also == broken
	})
	t.Errorf("seed %d breaks the promise %q:\n%s\nRepeat it, with -logs for more:\n"+
		"go test ./cmd/balsa/internal/drill -run Drills -shrink=0 -plan='%s'", p.Seed, broken, cmp.Or(shorter, story),
		p.encode())
	if *keep {
		keepPlan(t, p)
	}
}

// keepPlan stores a plan where TestPlans finds it.
func keepPlan(t *testing.T, p plan) {
	text, err := json.MarshalIndent(p, "", "  ")
	must(err)
	name := filepath.Join(plansDir, fmt.Sprintf("seed-%d.json", p.Seed))
	must(os.WriteFile(name, append(text, '\n'), 0o644))
	t.Logf("added %s: name it after the fault, and commit it with the fix", name)
}

// shrunk simplifies a plan while it still fails. The story is empty if nothing could be dropped.
func shrunk(p plan, limit time.Duration, fails func(plan) (story string, _ bool)) (_ plan, story string) {
	end := time.Now().Add(limit)
	for i := 0; i < len(p.simpler()) && time.Now().Before(end); {
		q := p.simpler()[i]
		if text, failed := fails(q); failed {
			p, story = q, text
		} else {
			i++
		}
	}
	return p, story
}

func TestShrunk(t *testing.T) {
	p := plan{Members: 3, Backup: true, Encrypt: true, AutoReplace: true, Origin: "etcd"}
	for _, action := range []string{"compact", "wipe disks", "add a member", "recover", "compact", checkAction} {
		p.Steps = append(p.Steps, step{Action: action, Crash: 1})
	}
	got, story := shrunk(p, time.Hour, func(q plan) (string, bool) {
		text := q.encode()
		return text, q.AutoReplace && strings.Contains(text, "wipe disks") && strings.Contains(text, "recover")
	})
	want := plan{Members: 3, AutoReplace: true}
	want.Steps = []step{{Action: "wipe disks"}, {Action: "recover"}, {Action: checkAction}}
	if got.encode() != want.encode() || story != want.encode() {
		t.Errorf("shrunk to %s, with the story of %s", got.encode(), story)
	}
}
