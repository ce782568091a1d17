package drill

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// What platforms do with volumes and hosts. If nothing else is wrong, the manual promises a certain outcome.

// isSound reports whether all members serve, and no earlier fault can explain a failure.
func (d *drill) isSound() bool {
	isTroubled := func(h *host) bool {
		return !h.intact || h.corrupted || h.cut || h.untrusted || h.full.Load() || d.read(h, false) == nil ||
			h.server.crashIn != nil && h.server.crashIn.Load() > 0
	}
	hasTest := slices.ContainsFunc(d.hosts, func(h *host) bool { return h.isTest && isRunning(h) })
	return !d.mayFork() && !hasTest && !slices.ContainsFunc(d.members, isTroubled)
}

// postponeCrash exempts new processes from the step's crash, until resume is called.
func (d *drill) postponeCrash() (resume func()) {
	crashIn := d.crashIn
	d.crashIn = nil
	return func() { d.crashIn = crashIn }
}

func (d *drill) shuffled(hosts []*host) (order []*host) {
	for _, i := range d.random.Perm(len(hosts)) {
		order = append(order, hosts[i])
	}
	return order
}

// volumeSet is a snapshot of each member's volume.
type volumeSet struct {
	dirs         map[*host]string
	newest       *host
	has          []*write // what the newest has at least
	hasElections bool
	liveAt       []time.Time // when those of running members were taken
}

// snapshotVolumes copies the volumes seconds apart, while the clients write.
func (d *drill) snapshotVolumes() volumeSet {
	defer d.postponeCrash()()
	stops, elects := d.random.IntN(3) == 0, d.random.IntN(3) == 0
	gapMin, spread := time.Second, 20*time.Second
	if d.CloseSnapshots {
		gapMin, spread = 0, saveInterval
	}
	set := volumeSet{dirs: map[*host]string{}, hasElections: stops || elects}
	for _, h := range d.shuffled(d.members) {
		set.newest, set.has = h, d.read(h, true).among(d.required)
		restarts := stops && isRunning(h)
		if restarts {
			d.stop(h)
		}
		d.logf("  take a snapshot of the volume of %s", h)
		set.dirs[h] = d.copyOf(h.data())
		if restarts {
			d.start(h)
			d.awaitReady(h)
		} else {
			set.liveAt = append(set.liveAt, time.Now())
		}
		if elects {
			d.moveLeader(pick(d, d.members))
		}
		d.sleep(gapMin + d.duration(spread))
	}
	return set
}

const forkedLogs = "no member's log is known to contain all others"

// startFromVolumes follows docs/operate/reverted-disk.md, except that it may start the members in any order.
func (d *drill) startFromVolumes() {
	isSound, mayCrash := d.isSound(), d.crashIn != nil
	set := d.snapshotVolumes()
	d.copiedAt = append(d.copiedAt, set.liveAt...)
	d.stop(d.members...)
	for _, h := range d.members {
		d.logf("  put back the snapshot of %s", h)
		d.replaceDisk(h, set.dirs[h])
	}
	order, gapMax := d.shuffled(d.members), pick(d, []time.Duration{0, 3 * time.Second, 20 * time.Second})
	var newest *process
	for _, h := range order {
		d.start(h)
		if h == set.newest {
			newest = h.server
		}
		d.sleep(d.duration(gapMax))
	}
	if !isSound || gapMax > 0 && order[0] != set.newest {
		return
	}
	var has contents
	d.await(time.Minute, func() bool { has = d.read(set.newest, false); return has != nil })
	allServe := func() bool { return count(d.members, func(h *host) bool { return d.read(h, false) == nil }) == 0 }
	isForked := func(h *host) bool { return isRunning(h) && strings.Contains(h.server.String(), forkedLogs) }
	switch missing := has.missing(set.has); {
	case newest.killed.Load(): // the older copies have run alone
	case has == nil && set.hasElections && slices.ContainsFunc(d.members, isForked):
	case has == nil:
		d.fail(quiet, "the cluster does not start from its volume snapshots:%s", summarize(d.doctor()))
	case len(missing) > 0:
		d.fail(nothingLost, "the cluster lacks %s, which the newest snapshot has", describe(missing))
	case gapMax == 0 && !mayCrash && !set.hasElections && !d.await(time.Minute, allServe):
		d.fail(quiet, "not all members start from their volume snapshots:%s", summarize(d.doctor()))
	}
	if has != nil && !mayCrash {
		d.checkResumedAreReported()
	}
}

const resuming = "resuming with a reverted"

func (d *drill) hasResumed(h *host) bool {
	return slices.ContainsFunc(d.processes, func(p *process) bool {
		return p.host == h && strings.Contains(p.String(), resuming)
	})
}

func (d *drill) checkResumedAreReported() {
	for _, h := range filter(d.members, isRunning) {
		if !strings.Contains(h.server.String(), resuming) || d.read(h, false) == nil {
			continue
		}
		isReported := func(f diagnosis.Finding) bool { return f.Check == "reverted-disk" }
		if result := d.doctor(); !slices.ContainsFunc(result.Findings, isReported) {
			d.fail(greenIsTrue, "the doctor does not say that %s has resumed:%s", h, summarize(result))
		}
	}
}

// startStaging starts copies of production's volumes at other addresses, and runs the commands that they print.
func (d *drill) startStaging(h *host) {
	if len(d.members) == 1 || !d.isSound() {
		return // nobody could distinguish a copy from a member that has moved
	}
	set := d.snapshotVolumes()
	var copies []*host
	var cluster []string
	for _, original := range d.some(h) {
		c := d.testHost()
		d.logf("  give %s the snapshot of %s", c, original)
		must(copyTree(set.dirs[original], c.data()))
		c.flags = []string{"--name", original.name, "--initial-cluster-token", "staging"}
		copies, cluster = append(copies, c), append(cluster, original.name+"="+c.peerURL())
	}
	for _, c := range copies {
		c.flags = append(c.flags, "--initial-cluster", strings.Join(cluster, ","))
	}
	d.start(copies...)
	d.sleep(2 * reactionTime)
	d.checkedDiagnosis()
	d.separate(copies[0])
	d.stop(copies...)
	if !d.isSound() {
		d.fail(noExchange, "the copies have disturbed production:%s", summarize(d.doctor()))
	}
}

// separate makes a cluster of its own from a copy, if the copy's error says how.
func (d *drill) separate(c *host) {
	step := stepOf(c.exitSteps, remedy.SeparateCopy)
	if step.Command == "" {
		return
	}
	defer d.postponeCrash()()
	d.stop(c)
	if p := d.runPrinted(c, step.Command); p.code != 0 {
		d.fail(adviceWorks, "the command that %s has printed fails: %s", c, p.failure())
	}
	c.flags = []string{"--data-dir", d.withRoot(step.NewDir, hostRoot)}
	d.start(c)
	if !d.await(reactionTime, func() bool { return d.write(c) != nil }) {
		d.fail(adviceWorks, "%s does not serve as a separate cluster: %s", c, c.exit)
	}
}

// replaceHost brings a host back under its name, with a new address and an empty disk.
func (d *drill) replaceHost(h *host) {
	if len(d.members) < 3 {
		return
	}
	isSound, oldURL := d.isSound(), h.peerURL()
	d.powerOff(h)
	d.wipe(h)
	d.changeAddress(h)
	h.joins = true
	d.sleep(d.duration(20 * time.Second))
	if !isSound {
		d.start(h)
		return
	}
	defer d.postponeCrash()()
	d.start(h)
	d.expectWaiting(h, 2*reactionTime)
	if p := d.run(d.laptop, d.removalIn(h)...); p.code != 0 { // the log says to add the TLS flags
		d.fail(adviceWorks, "the command that %s has logged fails: %s", h, p.failure())
	}
	d.expectServing(h)
	if slices.ContainsFunc(d.doctor().Members, func(m diagnosis.MemberState) bool {
		return slices.Contains(m.PeerURLs, oldURL)
	}) {
		d.fail(quiet, "%s has joined beside its namesake", h)
	}
}

// removalIn returns the command with which a server's log says to end its wait.
func (d *drill) removalIn(h *host) []string {
	var logged string
	for line := range strings.Lines(h.server.stderr.String()) {
		var entry struct{ Advice string }
		if json.Unmarshal([]byte(line), &entry) == nil && entry.Advice != "" {
			logged += entry.Advice + "\n"
		}
	}
	return d.parse(d.commandIn(logged, "balsa members remove"), nil)
}

// rebootBesideSuccessor starts a host's successor while that host reboots. Both must end up as members.
func (d *drill) rebootBesideSuccessor(h *host) {
	if len(d.members) < 3 || !d.isSound() {
		return
	}
	defer d.postponeCrash()()
	id, flags, successor := h.memberID(), d.serverFlags(h), d.newHost(h.name)
	d.initialCluster = initialCluster(append(d.others(h), successor)...)
	successor.joins, d.members, d.reconfigured = true, append(d.members, successor), true
	h.printedFlags = flags // it reboots with its old configuration
	d.powerOff(h)
	d.start(successor)
	d.expectWaiting(successor, reactionTime+d.duration(time.Minute))
	d.checkedDiagnosis()
	d.start(h)
	d.expectServing(h)
	// The advice so far was for a member that is down, as it also is between the host's boot and its server's start.
	successor.server.adviceChecked = len(successor.server.stderr.String())
	d.expectServing(successor)
	d.sleep(reactionTime)
	if voters := filter(d.checkedDiagnosis().Members, isVoter); len(voters) != len(d.members) || h.memberID() != id {
		d.fail(quiet, "%s and its successor are not both voters: %+v", h, voters)
	}
	d.members = d.others(h)
	if p := d.command("members", "remove", id); p.code != 0 {
		d.fail(adviceWorks, "%s cannot be removed: %s", h, p.failure())
	}
	d.sleep(3 * time.Second)
	if d.stop(h); d.AutoRestore {
		d.rollingRestart() // for the new --initial-cluster
	}
}

func (d *drill) expectWaiting(h *host, duration time.Duration) {
	if d.await(duration, func() bool { return d.read(h, false) != nil }) || !isRunning(h) {
		d.fail(quiet, "%s does not wait for its namesake: %s", h, h.exit)
	}
}

func (d *drill) expectServing(h *host) {
	if !d.await(3*reactionTime, func() bool { return d.read(h, false) != nil }) {
		d.fail(quiet, "%s does not become ready: %s", h, h.exit)
	}
}

// powerFailureInSync cuts each host's power just before an fsync completes.
func (d *drill) powerFailureInSync() {
	for _, h := range filter(d.members, isRunning) {
		h.server.diesInSync.Store(true)
	}
	d.sleep(2 * time.Second)
	d.powerFailure()
}
