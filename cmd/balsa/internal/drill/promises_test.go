package drill

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// promise is one of those in docs/guarantees.md.
type promise string

const (
	nothingLost promise = "no silent loss"
	noExchange  promise = "diverged clusters stay apart"
	greenIsTrue promise = "green is true"
	adviceWorks promise = "advice works"
	quiet       promise = "ordinary operations are quiet"
	noCrash     promise = "no panic or hang" // of Balsa or of the drill

	masked        promise = "one slow member does not slow the cluster"
	leasesSurvive promise = "a renewed lease survives"
	leaderStays   promise = "no needless election"
	staysLocal    promise = "--auto-reroute=false is obeyed"
	consistent    promise = "reads and watches are consistent"
)

// round is what has happened since production was last healthy.
type round struct {
	faulty       bool // an action was not an ordinary one
	reverted     bool // a member has had an old copy of a directory, or another member's
	reconfigured bool // the membership has changed
	forkable     bool // mayFork has been true
	rolesUnknown bool // any member may have become a voter or a replica
}

func count(hosts []*host, is func(*host) bool) int { return len(filter(hosts, is)) }

// mayFork reports whether the faults are among those that Balsa cannot detect at once: see "What cannot be detected" in
// docs/operate/reverted-disk.md, and docs/operate/duplicate-bootstrap.md. Production may then
// acknowledge writes although it lacks earlier ones.
func (d *drill) mayFork() bool {
	disturbed := count(d.members, func(h *host) bool { return h.disturbed })
	emptied := count(d.members, func(h *host) bool { return h.emptied && (!d.hasJoinFlag(h) || d.AutoRestore) })
	needed := len(strings.Split(d.initialCluster, ","))
	if !d.AutoRestore {
		needed = needed/2 + 1
	}
	// An empty member asks only those in its --initial-cluster.
	witnesses := count(d.members, func(h *host) bool {
		return !h.disturbed && strings.Contains(d.initialCluster, h.peerURL())
	})
	// An empty member cannot tell an old majority that was not fenced from its own cluster.
	hasOldMajority := count(d.members, func(h *host) bool { return h.outdated && isRunning(h) }) > len(d.members)/2
	joinsOldMajority := hasOldMajority && slices.ContainsFunc(d.members, func(h *host) bool { return h.emptied })
	d.forkable = d.forkable || emptied >= needed && witnesses == 0 || joinsOldMajority ||
		d.reverted && disturbed >= min(2, len(d.members))
	return d.forkable
}

// mayLoseQuorum reports whether the faults can call for disaster recovery.
func (d *drill) mayLoseQuorum() bool {
	voters := d.voters()
	harmed := count(voters, func(h *host) bool { return !h.intact || h.corrupted })
	return d.mayFork() || len(voters)-harmed <= len(voters)/2 || harmed > 0 && d.reconfigured
}

// checkExit is called when a server has exited by itself.
func (d *drill) checkExit(h *host) {
	switch {
	case !slices.Contains(d.members, h):
	case !d.faulty:
		d.fail(quiet, "%s has exited: %s", h, h.exit)
	case h.intact && !h.corrupted && !d.mayFork():
		d.fail(noExchange, "%s has exited, although it has production's current data: %s", h, h.exit)
	}
}

var errorLine = regexp.MustCompile(`(?m)^.*"level":"error".*$`)

func (d *drill) checkLog(p *process) {
	line := errorLine.FindString(p.stderr.String()[p.logChecked:])
	if line != "" && !d.faulty && !p.host.corrupted && slices.Contains(d.members, p.host) {
		d.fail(quiet, "%s has logged an error: %s", p.host, line)
	}
	p.logChecked = len(p.stderr.String())
}

func (d *drill) checkFile(h *host) {
	if h.hasFile && !exists(filepath.Join(h.data(), operatorFile)) {
		d.fail(nothingLost, "the operator's file %s is no longer in the data directory of %s", operatorFile, h)
	}
}

func (d *drill) doctor() (found diagnosis.Diagnosis) {
	p := d.runSilently(d.laptop, "doctor", "-w", "json", "--ignore", "insecure,frequent-elections",
		"--endpoints", endpoints(d.members))
	if err := json.Unmarshal([]byte(p.stdout.String()), &found); err != nil {
		d.fail(adviceWorks, "the doctor fails: %s", p)
	}
	return found
}

// isGreen reports whether the doctor sees nothing to do or to wait for.
func isGreen(found diagnosis.Diagnosis) bool {
	return !slices.ContainsFunc(found.Findings, func(f diagnosis.Finding) bool {
		lastsADay := f.Check == "corruption" || f.Check == "reverted-disk"
		return !lastsADay || f.Severity != diagnosis.Notice
	})
}

func summarize(found diagnosis.Diagnosis) (text string) {
	for _, f := range found.Findings {
		text += fmt.Sprintf("\n%s [%s] %s (%s) %s", f.Severity, f.Check, f.Problem, strings.Join(f.Evidence, "; "),
			f.Advice)
	}
	return text
}

const (
	// reactionTime is how long the operator waits before each check.
	reactionTime = 10 * time.Second
	// repairTime is how long the operator lets members repair each other: twice the longest backoff of a rebuild.
	repairTime = time.Minute
	// auditTime is how long a leader may take to notice corruption in the archive.
	auditTime = 2*time.Minute + reactionTime
	// adviceTimeout is how long a condition may last when no advice applies to it.
	adviceTimeout = time.Minute + auditTime
	remediesMax   = 20
)

// check ends a round. The operator follows Balsa's advice until the doctor is green, which must then be true.
func (d *drill) check() {
	d.pace = 4 * time.Second
	d.followAdvice()
	for d.mount(d.members...) { // at the next boot
		d.followAdvice()
	}
	d.crashIn = nil
	for _, h := range d.hosts { // a crash that is still due would look like a broken promise
		if h.server != nil && h.server.crashIn != nil {
			h.server.crashIn.Store(-1)
		}
	}
	if d.mayFork() {
		d.mayLowerRevision = d.mayLowerRevision || !d.AutoRestore
		d.adopt(d.members[0], d.promisedByAutoRestore(), "the faults")
	}
	d.checkMembers()
	d.checkArchive()
	d.checkCopies()
	if d.random.IntN(2) == 0 {
		d.checkFaultTolerance()
	}
	d.logf("  all promises hold")
	d.endRound()
}

func (d *drill) followAdvice() {
	since := time.Now()
	for remedies := 0; ; {
		d.sleep(reactionTime)
		for _, h := range d.members {
			d.read(h, true) // this finds corruption
		}
		found := d.checkedDiagnosis()
		for _, h := range d.members {
			d.collectExit(h) // it may have crashed while the doctor ran
		}
		switch {
		case isGreen(found) && d.detectionDelay > 0:
			d.sleep(d.detectionDelay - reactionTime)
			d.detectionDelay, since = 0, time.Now()
		case isGreen(found):
			d.logf("  the doctor is green")
			d.checkRoles(found)
			if voters := filter(found.Members, isVoter); len(voters) != len(d.voters()) {
				d.fail(greenIsTrue, "%d hosts should vote, but these are the voters: %+v", len(d.voters()), voters)
			}
			return
		case d.isRecoveringFromCrash(): // the member may have returned since the doctor ran
		case !d.faulty && !found.Healthy && !d.hasCorrupted() && !d.hasOutdatedFlags(found):
			d.fail(quiet, "the doctor reports:%s", summarize(found))
		case remedies == remediesMax:
			d.fail(adviceWorks, "after %d remedies, the doctor reports:%s", remedies, summarize(found))
		case d.follow(found, time.Since(since)):
			remedies, since = remedies+1, time.Now()
		case time.Since(since) > adviceTimeout:
			d.fail(adviceWorks, "no advice applies, and the doctor reports:%s", summarize(found))
		}
	}
}

// hasOutdatedFlags reports whether all that the doctor finds is that a server's flags name no current member.
func (d *drill) hasOutdatedFlags(found diagnosis.Diagnosis) bool {
	return d.reconfigured && !slices.ContainsFunc(found.Findings, func(f diagnosis.Finding) bool {
		return f.Severity != diagnosis.Notice && (f.Check != "auto-replace" || !advises(f.Remedy, remedy.UseJoin))
	})
}

func isVoter(m diagnosis.MemberState) bool { return m.State == "leader" || m.State == "follower" }

func (d *drill) hasCorrupted() bool {
	return slices.ContainsFunc(d.members, func(h *host) bool { return h.corrupted })
}

// promisedByAutoRestore returns what production must have after a fork.
func (d *drill) promisedByAutoRestore() []*write {
	if d.AutoRestore && !d.reverted {
		return d.claimed
	}
	return nil
}

func (d *drill) checkMembers() {
	for _, h := range d.members {
		owed := d.required
		if h.untrusted && len(d.members) > 1 {
			d.fail(greenIsTrue, "no member would accept a new connection of %s", h)
		}
		has := d.read(h, false)
		if has == nil {
			d.fail(greenIsTrue, "%s does not serve reads", h)
		}
		if missing := has.missing(owed); len(missing) > 0 {
			d.fail(nothingLost, "%s lacks %s", h, describe(missing))
		}
		if d.write(h) == nil {
			d.fail(greenIsTrue, "%s does not accept writes", h)
		}
		d.checkLog(h.server)
		d.checkFile(h)
		hadToResume := len(d.members) == 2 && d.hasResumed(h) // the other member has no quorum to replace it
		if bytes.Equal(h.identity(), h.revertedTo) && !d.mayFork() && !hadToResume {
			d.fail(greenIsTrue, "%s serves from a reverted directory", h)
		}
		if state, _ := datadir.Inspect(vfs.OS(), h.member()); d.isFromEtcd && !h.corrupted && !state.BlocksEtcd {
			d.fail(nothingLost, "etcd would bootstrap an empty cluster in the data directory of %s", h)
		}
	}
	if d.tip.revision <= d.archivedRevision && !d.mayLowerRevision && !d.reverted {
		d.fail(nothingLost, "the revision is %d, but the archive had %d", d.tip.revision, d.archivedRevision)
	}
}

var backupAge = regexp.MustCompile(`the newest restorable moment is (\S+) old`)

// checkArchive compares a restore with the age that "balsa status" claims.
func (d *drill) checkArchive() {
	if !d.Backup {
		return
	}
	asked := time.Now()
	status := d.runSilently(d.laptop, "status", "-w", "table", "--endpoints", endpoints(d.members))
	age := backupAge.FindStringSubmatch(status.stdout.String())
	if age == nil {
		d.fail(greenIsTrue, "the status has no age of the backup:\n%s", status)
	}
	old, err := time.ParseDuration(age[1])
	must(err)
	claimed := filter(d.required, func(w *write) bool { return w.at.Before(asked.Add(-old - time.Second)) })
	has, failure := d.restoreTest()
	if has == nil {
		d.fail(greenIsTrue, "the archive cannot be restored: %s", failure)
	}
	if missing := has.missing(claimed); len(missing) > 0 {
		d.fail(greenIsTrue, "the backup is said to be %v old, but a restore lacks %s", old, describe(missing))
	}
	d.checkOneHistory("the restored archive", has, false)
	d.claim(claimed)
}

// claim records that the archive has these writes of production.
func (d *drill) claim(writes []*write) {
	d.claimed, d.archivedRevision, d.mayLowerRevision = writes, 0, false
	for _, w := range writes {
		if w.cluster == d.tip.cluster && w.revision < d.tip.revision {
			d.archivedRevision = max(d.archivedRevision, w.revision)
		}
	}
	d.s3.with(func() { d.history = d.s3.lastHistory(d.members) })
	d.firstHistory = cmp.Or(d.firstHistory, d.history)
}

func (d *drill) checkFaultTolerance() {
	if len(d.voters()) < 3 {
		return
	}
	victim := d.members[d.random.IntN(len(d.members))]
	d.logf("  check that production tolerates the loss of %s", victim)
	d.powerOff(victim)
	for _, h := range d.others(victim) {
		if !d.await(reactionTime, func() bool { return d.write(h) != nil }) {
			d.fail(greenIsTrue, "without %s, %s accepts no writes", victim, h)
		}
	}
	d.start(victim)
	d.awaitReady(victim)
}

// awaitReady fails if the member does not serve soon, unless a fault explains that.
func (d *drill) awaitReady(h *host) {
	if !d.await(3*reactionTime, func() bool { return d.read(h, false) != nil }) && !d.faulty && !h.corrupted {
		d.fail(quiet, "%s does not become ready", h)
	}
}

func (d *drill) endRound() {
	d.stopTests()
	d.fixS3()
	d.heal()
	d.fixCertificates()
	d.round, d.pace = round{}, time.Second
	for _, h := range d.members {
		h.intact, h.emptied, h.disturbed, h.outdated, h.exit = true, false, false, false, ""
		must(os.WriteFile(filepath.Join(h.data(), operatorFile), []byte("secret"), 0o600))
		h.hasFile, h.copies = true, append(h.copies, diskSnapshot{d.copyOf(h.data()), time.Now()})
		h.revertedTo = nil
	}
}
