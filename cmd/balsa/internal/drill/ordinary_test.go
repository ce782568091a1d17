package drill

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
)

// Routine operations. On a healthy cluster each must succeed, and raise no alarm.

// expectFault fails if a command has failed without a fault that explains it.
func (d *drill) expectFault(what string, p *process) {
	if !d.faulty && !d.hasCorrupted() && !d.hasCrashed() && !(d.archiveCorrupted && strings.Contains(what, "verify")) {
		d.fail(quiet, "%s fails: %s", what, p.failure())
	}
}

func (d *drill) hasCrashed() bool {
	return d.crashIn != nil && d.crashIn.Load() <= 0 || d.isRecoveringFromCrash()
}

// isRecoveringFromCrash reports whether an injected crash, which may be an earlier step's, has just hit a server.
func (d *drill) isRecoveringFromCrash() bool {
	return time.Since(d.crashedAt) < restartDelay+reactionTime
}

// succeeds runs a command against production.
func (d *drill) succeeds(args ...string) bool {
	p := d.command(args...)
	if p.code != 0 {
		d.expectFault(strings.Join(args, " "), p)
	}
	return p.code == 0
}

func (d *drill) rollingRestart() {
	for _, h := range filter(d.members, isRunning) {
		d.restart(h)
		d.awaitReady(h)
	}
}

func (d *drill) killAndRestart(h *host) {
	d.kill(h)
	d.sleep(restartDelay)
	d.start(h)
	d.awaitReady(h)
}

func (d *drill) powerFailure() {
	d.powerOff(d.members...)
	d.startInAnyOrder()
}

func (d *drill) startInAnyOrder() {
	for _, i := range d.random.Perm(len(d.members)) {
		d.sleep(d.duration(4 * time.Second))
		d.start(d.members[i])
	}
	for _, h := range d.members {
		d.awaitReady(h)
	}
}

// stopAll stops production cleanly, after which the archive must have all writes.
func (d *drill) stopAll() {
	isHealthy := !d.faulty && !d.hasCorrupted() && !d.hasCrashed()
	d.pace = 2 * tick
	d.sleep(time.Second + d.duration(2*time.Second))
	d.stop(d.members...)
	d.pace = time.Second
	d.sleep(tick)
	if d.Backup && isHealthy && !d.hasCrashed() {
		has, failure := d.restoreTest()
		if missing := has.missing(d.required); len(missing) > 0 {
			d.fail(nothingLost, "after a clean stop, the archive lacks %s. %s", describe(missing), failure)
		}
		d.claim(d.required)
	}
}

func (d *drill) restartAll() {
	d.stopAll()
	d.startInAnyOrder()
}

// waitAWeek lets the archive's retention pass. Stopped servers cost nothing to simulate.
func (d *drill) waitAWeek() {
	if !d.Backup {
		return
	}
	d.backUpNow()
	d.stopTests()
	d.stopAll()
	d.logf("  eight days pass")
	for range 8 * 24 {
		time.Sleep(time.Hour)
		ticks.Add(1)
	}
	d.startInAnyOrder()
}

// listMembers updates --initial-cluster, and reports whether it was outdated.
func (d *drill) listMembers() bool {
	before := d.initialCluster
	if d.initialCluster = initialCluster(d.members...); before != d.initialCluster && d.AutoRestore {
		d.rollingRestart()
	}
	return before != d.initialCluster
}

func (d *drill) addMember() {
	if len(d.members) >= 5 || d.faulty && !d.doctor().Healthy && d.random.IntN(2) == 0 {
		return
	}
	d.names++
	h := d.newHost(fmt.Sprint("n", d.names))
	h.joins, d.members, d.reconfigured = true, append(d.members, h), true
	if d.AutoRestore {
		d.initialCluster = initialCluster(d.members...)
	}
	d.start(h)
	d.awaitReady(h)
	d.sleep(2 * time.Second)
	if h.intact = !d.faulty; d.AutoRestore {
		d.rollingRestart()
	}
}

func (d *drill) removeMember(h *host) {
	if len(d.members) == 1 || d.mayFork() || slices.ContainsFunc(d.members, func(h *host) bool { return h.outdated }) {
		return
	}
	d.fixS3()
	before := d.members
	d.members, d.reconfigured = d.others(h), true
	if !d.succeeds("members", "remove", h.name) {
		d.members, h.intact = before, false // the outcome may be unknown
		return
	}
	d.sleep(3 * time.Second)
	d.stop(h)
	d.listMembers()
}

// moveMember restarts a member at another address, with its disk.
func (d *drill) moveMember(h *host) {
	d.stop(h)
	d.changeAddress(h)
	d.start(h)
	d.awaitReady(h)
}

func (d *drill) changeAddress(h *host) {
	d.logf("  give %s a new address", h)
	h.ip, d.reconfigured = d.newIP(), true
	d.network.Host(h.ip)
	d.updateLinks()
	d.initialCluster = initialCluster(d.members...)
	d.renewCertificates(h)
}

func (d *drill) moveLeader(h *host) {
	if !h.isReplica {
		d.succeeds("move-leader", h.name)
	}
}

func (d *drill) compact() {
	if w := d.write(d.members[0]); w != nil {
		d.succeeds("compact", fmt.Sprint(w.revision))
	}
}

func (d *drill) backUpNow() {
	if d.Backup {
		d.succeeds("backup", "now")
	}
}

// verifyArchive is a nightly job. If that passes, the archive must have what the cluster had.
func (d *drill) verifyArchive() {
	if d.s3.hasColdObjects() {
		if p := d.command("backup", "verify", archiveURL, "--identity", d.identityFile); p.code == 0 {
			d.fail(greenIsTrue, "the verification has passed, although it cannot read all objects")
		}
		return
	}
	if owed := d.required; d.Backup && d.succeeds("backup", "verify", archiveURL, "--identity", d.identityFile) {
		has, failure := d.restoreTest()
		if missing := has.missing(owed); len(missing) > 3 && !d.mayFork() { // it may have asked a follower
			d.fail(greenIsTrue, "the verification has passed, but a restore lacks %s. %s", describe(missing), failure)
		}
	}
}

// undoMistake deletes keys one at a time, as kube-apiserver does, and runs the command that undo suggests.
func (d *drill) undoMistake() {
	if d.faulty || d.hasCorrupted() || d.crashIn != nil {
		return
	}
	prefix := fmt.Sprintf("app%d/", d.last)
	each := func(command string, args ...string) {
		for _, key := range []string{"a", "b", "c"} {
			d.succeeds(append([]string{command, prefix + key}, args...)...)
		}
	}
	each("put", "value")
	d.sleep(5 * time.Second)
	before := time.Now().Add(-2 * time.Second)
	each("del")
	d.sleep(3 * time.Second)
	if d.Backup && d.random.IntN(2) == 0 {
		d.succeeds("undo", "--prefix", prefix, "--yes", "--from", archiveURL, "--identity", d.identityFile,
			"--time", before.Format(time.RFC3339Nano))
	} else if printed := commandsIn(d.command("undo", "--prefix", prefix).String(), "balsa undo"); printed != nil {
		d.runPrinted(d.shell, printed[0]+" --yes")
	}
	if got := d.command("get", "--prefix", prefix).stdout.String(); strings.Count(got, "value") != 3 {
		d.fail(adviceWorks, "undo has not restored all three keys:\n%s", got)
	}
}

// newKey changes the archive's recipient.
func (d *drill) newKey(keepsOld bool) {
	key, err := age.GenerateX25519Identity()
	must(err)
	old, _ := os.ReadFile(d.identityFile) // there may be none
	if !keepsOld {
		old = nil
	}
	d.recipient, d.identityFile = key.Recipient().String(), d.newPath("key")
	must(os.WriteFile(d.identityFile, fmt.Appendln(old, key), 0o600))
}

func (d *drill) rotateKey() {
	if d.recipient != "" {
		d.newKey(true)
		d.rollingRestart()
	}
}
