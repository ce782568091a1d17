package drill

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// tick is how often the drill polls its processes.
const tick = 100 * time.Millisecond

// ticks lets the watchdog outside the synctest bubble see that the clock advances.
var ticks atomic.Int64

// drill carries out one plan. One goroutine owns it.
type drill struct {
	plan
	ledger
	round

	random    *rand.Rand // the current step's
	crashIn   *atomic.Int64
	crashedAt time.Time   // when a server last crashed because of it
	preface   string      // is printed before the next line of the story
	advised   remedy.Step // what the operator is carrying out, if anything

	network   *memnet.Network
	disks     *disks
	s3        *s3
	pki       *pki
	laptop    *host   // the operator's, and the clients'
	shell     *host   // the laptop without its TLS variables, which a printed command must not need
	hosts     []*host // all others
	processes []*process
	members   []*host // production's

	sitesAreCut bool

	initialCluster          string
	recipient, identityFile string
	backups                 []saved
	copiedAt                []time.Time // of the running members' snapshots that were put back
	firstHistory            string
	history                 string // production's, when the archive was last checked

	archivedRevision int64 // a restore must start above it
	mayLowerRevision bool
	s3FixedAt        time.Time
	detectionDelay   time.Duration // how long the leader may take to detect a fault in the archive
	archiveCorrupted bool
	everCorrupted    bool

	paths, ips, names, lines int // counters
	cache                    map[string]contents
}

// start is later than the times in testdata.
var start = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func clock(t time.Time) string {
	const day = 24 * time.Hour
	if since := t.Sub(start); since > day {
		return fmt.Sprintf("%dd+%.1fs", since/day, (since % day).Seconds())
	}
	return fmt.Sprintf("%.1fs", t.Sub(start).Seconds())
}

func newDrill(p plan, disks *disks) *drill {
	time.Sleep(time.Until(start))
	d := &drill{
		plan: p, ledger: ledger{acks: make(chan *write, 64), pace: time.Second},
		random:  rand.New(rand.NewPCG(p.Seed, 1)),
		network: memnet.New(), disks: disks, s3: newS3(), cache: map[string]contents{},
	}
	l, err := d.network.Host(s3IP).Listen(context.Background(), "tcp", ":80")
	must(err)
	go http.Serve(l, d.s3)
	d.laptop = &host{name: "laptop", ip: "192.0.2.201", dir: d.newPath("laptop")}
	must(os.Mkdir(d.laptop.dir, 0o700))
	d.shell = &host{name: d.laptop.name, ip: d.laptop.ip, dir: d.laptop.dir}
	return d
}

func (d *drill) play(t *testing.T) {
	d.logf("Set up %v", d.plan)
	if d.TLS {
		d.pki = newPKI(d.newPath("pki"))
	}
	if d.Encrypt {
		d.newKey(false)
	}
	for d.names < d.Members {
		d.names++
		d.members = append(d.members, d.newHost(fmt.Sprint("n", d.names)))
	}
	d.initialCluster = initialCluster(d.members...)
	d.setUp(t)
	// Printed commands name files such as plan.json. All hosts share them, as if the operator had copied them.
	must(os.Chdir(d.laptop.dir))
	d.addStandbySite()
	switch {
	case d.SiteDelay > 0:
		d.switchUnderLoad()
	case d.Scenario != nil:
		d.playScenario(*d.Scenario)
	case d.Slow != nil && d.NoReroute:
		d.slowDownWithoutReroute(*d.Slow)
	case d.Slow != nil:
		d.slowDown(*d.Slow)
	}
	for i, s := range d.Steps {
		d.random = rand.New(rand.NewPCG(s.Seed, 2))
		d.logf("Step %d: %s", i+1, s.Action)
		if s.Crash > 0 {
			d.crashIn = new(atomic.Int64)
			d.crashIn.Store(s.Crash)
		}
		said := d.lines
		if d.do(s.Action, d.members[s.Member%len(d.members)]); d.lines == said {
			d.logf("  this does not apply now")
		}
		d.mayFork()
		d.sleep(s.Pause)
	}
}

func (d *drill) do(name string, h *host) {
	named := func(a action) bool { return a.name == name }
	if i := slices.IndexFunc(ordinary, named); i >= 0 {
		ordinary[i].do(d, h)
	} else if i := slices.IndexFunc(faults, named); i >= 0 {
		d.faulty = true
		faults[i].do(d, h)
	} else if i := slices.IndexFunc(siteActions, named); i >= 0 {
		siteActions[i].do(d, h)
	} else if i := slices.IndexFunc(reinstallActions, named); i >= 0 {
		reinstallActions[i].do(d, h)
	} else if name == checkAction {
		d.check()
	} else {
		panic("the plan has an unknown action: " + name)
	}
}

// sleep lets the clients and systemd work.
func (d *drill) sleep(t time.Duration) {
	end := time.Now().Add(t)
	d.await(t, func() bool { return !time.Now().Before(end) })
}

// await sleeps until a condition holds, and reports whether it did in time.
func (d *drill) await(limit time.Duration, holds func() bool) bool {
	for end := time.Now().Add(limit); !holds(); {
		if time.Now().After(end) {
			return false
		}
		time.Sleep(tick)
		ticks.Add(1)
		d.mayFork()
		d.recordAcks()
		for _, h := range d.hosts {
			d.supervise(h)
			d.load(h)
		}
	}
	return true
}

func pick[T any](d *drill, among []T) T { return among[int(d.random.Float64()*float64(len(among)))] }

// duration is mostly short.
func (d *drill) duration(most time.Duration) time.Duration {
	return time.Duration(d.random.Float64() * d.random.Float64() * float64(most))
}

func (d *drill) newPath(kind string) string {
	d.paths++
	return filepath.Join(d.disks.root, fmt.Sprint(kind, d.paths))
}

var processLink = regexp.MustCompile(`process\d+/`)

// logf adds a line to the story, which is the drill's event log.
func (d *drill) logf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if d.preface != "" {
		preface := d.preface
		d.preface = ""
		d.logf("  %s", preface)
	}
	text = strings.NewReplacer(d.disks.root+"/", "", "\n", "\n             ").Replace(text)
	text = processLink.ReplaceAllString(text, hostRoot+"/")
	d.lines++
	fmt.Printf("%7s  %s\n", clock(time.Now()), text)
}

// brokenPrefix starts the story's verdict.
const brokenPrefix = "BROKEN: "

// fail exits the process, because nothing else stops all of the servers' goroutines.
func (d *drill) fail(p promise, format string, args ...any) {
	d.logf("%s%s: %s", brokenPrefix, p, fmt.Sprintf(format, args...))
	os.Exit(1)
}
