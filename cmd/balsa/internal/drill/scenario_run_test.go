package drill

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// scenarioRun is one of the two runs of a scenario. It records the failures that a fault may cause, and fails only on
// an inconsistent response.
type scenarioRun struct {
	*workload
	callers      []*caller
	started, end time.Time // of the calls

	reportMu sync.Mutex
	report   report
}

const (
	// settleTime lets the last calls finish. All faults ended an aftermath earlier.
	settleTime = 3 * time.Second
	// distanceTime lets the members measure a link that has changed.
	distanceTime = 5 * time.Second
)

func (d *drill) playScenario(s scenario) {
	d.prepareSlowdowns()
	d.moveLeader(d.members[0])
	if s.ThinLink != nil {
		d.limitBandwidth(*s.ThinLink)
		d.sleep(distanceTime)
	}
	r := d.newRun(s)
	_, firstTerm := d.loggedLeader()
	d.logf("Start the scenario")
	for _, e := range s.Events {
		d.runUntil(r, r.started.Add(e.At))
		d.inject(r, e)
	}
	d.runUntil(r, r.end.Add(settleTime))
	last := r.callers[0]
	must(last.call(last.put([]byte(idleKey)), requestTimeout).err)
	d.sleep(time.Second)
	for _, c := range r.callers {
		c.checkWatchers()
	}
	forwarders := filter(d.members, hasForwarded)
	if d.NoReroute && len(forwarders) > 0 {
		d.fail(staysLocal, "%s has forwarded requests", names(forwarders))
	}
	_, lastTerm := d.loggedLeader()
	r.report.HasRerouted = len(forwarders) > 0 || lastTerm != firstTerm
	r.printReport()
}

// newRun starts the clients. A member that restarts has none, since they would fail at other times in each run.
func (d *drill) newRun(s scenario) *scenarioRun {
	r := &scenarioRun{workload: &workload{fail: d.fail}, report: report{Results: map[string]result{}}}
	if s.Passwords {
		d.enablePasswords()
	}
	for i := range d.members {
		if !s.restarts(i) {
			c := d.newCaller(r, i, s.Passwords)
			c.holdLocks()
			r.callers, r.clients = append(r.callers, c), append(r.clients, c.pinnedClient)
		}
	}
	must(r.callers[0].call(r.callers[0].put([]byte(idleKey)), requestTimeout).err)
	d.sleep(tick) // or a watch could start before that put
	r.started, r.end = time.Now(), time.Now().Add(s.length())
	for _, c := range r.callers {
		random := rand.New(rand.NewPCG(d.Seed, uint64(c.member)))
		c.openStreams()
		c.scheduleCalls(random)
		c.scheduleWaiters(random)
		c.scheduleCompactions()
		if s.ThinLink != nil && s.ThinLink.Member == c.member {
			c.scheduleLargeReads(random)
		}
	}
	return r
}

func (d *drill) runUntil(r *scenarioRun, t time.Time) {
	for time.Now().Before(t) {
		d.delayLinks()
		d.sleep(tick)
		r.checkLeases()
	}
}

func (d *drill) inject(r *scenarioRun, e event) {
	d.logf("  %v", e)
	h := d.members[e.Member]
	leader, _ := d.loggedLeader()
	r.report.Leaders = append(r.report.Leaders, leader)
	switch {
	case e.Restart:
		h.timing.Store(nil) // a starting store holds a mutex during I/O, which would stop the clock
		d.restart(h)
	case e.BulkDelete:
		c := r.callers[e.Member]
		c.schedule(e.At, c.delete(coldKey(coldKeys/2), coldKey(coldKeys-1)), longDeadline)
	default:
		h.timing.Store(&timing{slowdown: e.Slow, since: time.Now()})
	}
	if e.Slow.Component == storeWrites {
		go flushStores(pb.NewKVClient(r.callers[0].conn)) // another fault may fail it
	}
}

var electionWon = regexp.MustCompile(`"leader of term (\d+)`)

// loggedLeader returns the winner and the term of the latest election. A call might wait for a disk.
func (d *drill) loggedLeader() (member, latest int) {
	for i, h := range d.members {
		for _, m := range electionWon.FindAllStringSubmatch(h.server.stderr.String(), -1) {
			if term, _ := strconv.Atoi(m[1]); term > latest {
				member, latest = i, term
			}
		}
	}
	if latest == 0 {
		d.fail(noCrash, "no log matches %q", electionWon)
	}
	return member, latest
}

// at calls f at a time of the scenario.
func (r *scenarioRun) at(t time.Duration, f func()) { time.AfterFunc(time.Until(r.started.Add(t)), f) }

func (r *scenarioRun) printReport() {
	r.reportMu.Lock()
	defer r.reportMu.Unlock()
	b, err := json.Marshal(r.report)
	must(err)
	fmt.Printf("%s%s\n", reportPrefix, b)
}
