package drill

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/shell"
)

// The procedures of the manual that make a new cluster. Hosts that are off miss them, and return with their old data.

// saved is a snapshot file.
type saved struct {
	path string
	has  contents
}

func (d *drill) saveSnapshot() {
	s, owed := saved{path: d.newPath("snapshot") + ".db"}, d.required
	if p := d.command("snapshot", "save", s.path); p.code != 0 {
		d.expectFault("snapshot save", p)
		return
	}
	s.has = d.contentsOf(s.path)
	if missing := s.has.missing(owed); len(missing) > 0 && !d.faulty {
		d.fail(nothingLost, "the snapshot lacks %s", describe(missing))
	}
	d.backups = append(d.backups, s)
}

// shutDown stops all members that the operator can reach, and returns them.
func (d *drill) shutDown() []*host {
	d.mayFork()
	d.stop(d.members...)
	d.heal()
	d.freeSpace()
	d.fixCertificates()
	reachable := filter(d.members, isOn)
	if len(reachable) == 0 {
		reachable = d.members
	}
	for _, h := range reachable {
		h.off = false
		d.mount(h)
		d.stop(h)
	}
	return reachable
}

// startNew starts the hosts that have a directory of the new cluster, and lets the other reachable ones join.
func (d *drill) startNew(initial, reachable []*host, promised []*write, by string) {
	d.joinEmpty(d.startInitial(initial, reachable, promised, by)...)
}

// startInitial is the first half of startNew. It returns the hosts that have yet to join.
func (d *drill) startInitial(initial, reachable []*host, promised []*write, by string) []*host {
	d.abandon()
	d.round = round{faulty: true, reconfigured: true, rolesUnknown: true}
	for _, h := range d.members {
		h.intact, h.outdated, h.emptied = slices.Contains(initial, h), !slices.Contains(reachable, h), false
		h.corrupted = h.corrupted && !h.intact
		h.joins, h.joinsAt = h.joins && !h.intact, nil
	}
	d.start(initial...)
	d.adopt(initial[0], promised, by)
	return filter(reachable, func(h *host) bool { return !h.intact })
}

// restore creates the directories of a new cluster. If create fails on the first host, the old cluster starts again.
func (d *drill) restore(by string, promised []*write, create func(h *host, cluster string) bool) bool {
	reachable := d.shutDown()
	initial, cluster := reachable, initialCluster(d.members...)
	if len(reachable) <= len(d.members)/2 || d.random.IntN(3) == 0 {
		initial, cluster = reachable[:1], initialCluster(reachable[0])
	}
	for i, h := range initial {
		before := h.disk
		d.logf("  move the data directory of %s aside", h)
		switch kept := d.moveAside(h); {
		case create(h, cluster):
		case i > 0:
			d.fail(adviceWorks, "%s works on %s, but not on %s", by, initial[0], h)
		default:
			d.logf("  put the data directory back")
			must(os.RemoveAll(h.data()), os.Rename(kept, h.data()))
			h.disk = before
			d.start(reachable...)
			return false
		}
	}
	d.initialCluster = initialCluster(d.members...)
	d.startNew(initial, reachable, promised, by)
	return true
}

// restoreArgs fills in a restore command.
func (d *drill) restoreArgs(command string, h *host, cluster string) []string {
	flags := withoutFlag(withoutFlag(d.serverFlags(h), "--join"), "--initial-cluster")
	return d.parse(command, values{"SERVER-FLAGS": append(flags, "--initial-cluster", cluster)})
}

// usePrintedServer makes a restore's server command the host's next start. The model needs the same --initial-cluster
// on all hosts, even if only one is restored.
func (d *drill) usePrintedServer(restore *process) {
	d.checkServerCommands(restore)
	flags := withoutFlag(d.parse(d.commandIn(restore.stdout.String(), "balsa server"), nil)[1:], "--initial-cluster")
	restore.host.printedFlags = append(flags, "--initial-cluster", initialCluster(d.members...))
}

// restoreFile starts with the command of docs/operate/restore.md.
func (d *drill) restoreFile(s saved) bool {
	return d.restoreFileBy("balsa snapshot restore "+shell.Path(s.path)+" SERVER-FLAGS", s)
}

func (d *drill) restoreFileBy(command string, s saved) bool {
	token := filepath.Base(d.newPath("token"))
	var bump []string
	return d.restore("snapshot restore", s.has.among(d.writes), func(h *host, cluster string) bool {
		args := append(d.restoreArgs(command, h, cluster), "--initial-cluster-token", token)
		p := d.run(h, append(args, bump...)...)
		if p.code != 0 {
			d.fail(adviceWorks, "the snapshot cannot be restored: %s", p.failure())
		}
		d.usePrintedServer(p)
		if strings.Contains(p.stderr.String(), "cannot read the archive") {
			d.mayLowerRevision = true
		}
		if same := stepOf(p.advice(), remedy.RestoreOthers); same.Command != "" {
			bump = d.flagsIn(same)
		}
		return true
	})
}

func (d *drill) restoreSnapshot() {
	if len(d.backups) == 0 {
		d.saveSnapshot()
		d.sleep(3 * time.Second)
	}
	if len(d.backups) > 0 {
		d.fixS3()
		d.restoreFile(pick(d, d.backups))
	}
}

// restoreOneMember restores a snapshot with a member's usual flags, while the others keep the quorum.
func (d *drill) restoreOneMember(h *host) {
	if len(d.members) < 3 || !d.isSound() {
		return
	}
	d.saveSnapshot()
	d.sleep(3 * time.Second)
	if len(d.backups) == 0 {
		return
	}
	d.stop(h)
	d.moveAside(h)
	args := []string{"snapshot", "restore", pick(d, d.backups).path, "--initial-cluster", initialCluster(d.members...)}
	d.run(h, append(args, d.memberFlags(h)...)...)
	d.start(h)
}

// restoreByEtcdutl is etcd's runbook. It runs a real process, because etcdutl is not a dependency of this module.
func (d *drill) restoreByEtcdutl() {
	if *etcdutl == "" || len(d.backups) == 0 {
		d.restoreSnapshot()
		return
	}
	s, bump := pick(d, d.backups), d.random.IntN(2) == 0
	d.restore("etcdutl", s.has.among(d.writes), func(h *host, cluster string) bool {
		args := []string{"snapshot", "restore", s.path, "--name", h.name, "--data-dir", h.data(),
			"--initial-cluster", cluster, "--initial-advertise-peer-urls", h.peerURL()}
		if bump {
			args = append(args, "--bump-revision", "1000000000", "--mark-compacted")
		}
		d.logf("  %s$ etcdutl %s", h, strings.Join(args, " "))
		if out, err := exec.Command(*etcdutl, args...).CombinedOutput(); err != nil {
			d.fail(adviceWorks, "etcdutl fails: %v\n%s", err, out)
		}
		d.mayLowerRevision = true
		return true
	})
}

// target is the point that a restore of the archive asks for.
type target int

const (
	newest target = iota
	byRevision
	byTime
	firstHistory // as after a first restore to the wrong point
	targets
)

func (d *drill) restoreArchive() { d.restoreArchiveTo(target(d.random.IntN(int(targets)))) }

// restoreArchiveTo starts with the command of docs/operate/restore.md.
func (d *drill) restoreArchiveTo(choice target) bool {
	command := "balsa backup restore " + shell.Quote(archiveURL) + " SERVER-FLAGS"
	if !d.Backup {
		return false
	}
	var point []string
	var later []*write
	promised, isCertain := d.claimed, len(d.claimed) > 0 && !d.mayFork()
	if recent := filter(d.claimed, d.isOfThisCluster); choice == firstHistory && d.firstHistory != "" {
		point, promised, isCertain = []string{"--history", d.firstHistory}, nil, false
	} else if choice != newest && len(recent) > 0 && isCertain {
		last := pick(d, recent)
		promised = filter(recent, func(w *write) bool { return w.revision <= last.revision })
		later = filter(recent, func(w *write) bool { return w.revision > last.revision })
		if point, isCertain = []string{"--revision", fmt.Sprint(last.revision)}, false; choice == byTime {
			at := last.at.Add(300 * time.Millisecond) // the precision of the archive's times
			point = []string{"--time", at.UTC().Format(time.RFC3339Nano)}
			later = filter(later, func(w *write) bool { return w.sent.After(at) })
		}
	}
	if d.reverted {
		promised = nil
	}
	d.fixS3()
	return d.restore("backup restore", promised, func(h *host, cluster string) bool {
		args := d.restoreArgs(command, h, cluster)
		if d.random.IntN(4) == 0 {
			d.throttleS3(h)
		}
		p := d.run(h, append(args, point...)...)
		if advises(p.advice(), remedy.NameHistory) && d.history != "" && !slices.Contains(point, "--history") {
			p = d.run(h, slices.Concat(args, point, []string{"--history", d.history})...)
		}
		if p.code != 0 && strings.Contains(p.failure(), "--users-from point") {
			point = append(point, "--users-from", "point")
			p = d.run(h, append(args, point...)...)
		}
		if p.code != 0 && isCertain {
			d.fail(greenIsTrue, "the archive was green, but cannot be restored: %s", p.failure())
		} else if p.code != 0 {
			return false
		}
		d.usePrintedServer(p)
		if same := stepOf(p.advice(), remedy.RestoreOthers); same.Command != "" {
			point = d.flagsIn(same)
		}
		if len(later) > 0 {
			if kept := d.contentsOf(h.data()).among(later); len(kept) > 0 {
				d.fail(greenIsTrue, "a restore to an earlier point has %s", describe(kept))
			}
		}
		later = nil // the other members get the same state
		return true
	})
}

// isOfThisCluster reports whether a write has one of production's revisions.
func (d *drill) isOfThisCluster(w *write) bool {
	return isKey(w) && d.tip != nil && w.cluster == d.tip.cluster
}

// restoreAnything is the last resort.
func (d *drill) restoreAnything() bool {
	if d.restoreArchiveTo(newest) || len(d.backups) > 0 && d.restoreFile(d.backups[len(d.backups)-1]) {
		return true
	}
	d.logf("  there is no backup: start again with an empty cluster")
	d.stop(d.members...)
	for _, h := range d.members {
		h.flags = []string{"--unsafe-bootstrap"} // the archive may have objects that cannot be restored
		d.mountOver(h)
		d.moveAside(h)
	}
	d.AutoRestore, d.mayLowerRevision, d.initialCluster = false, true, initialCluster(d.members...)
	d.startNew(d.members, d.members, nil, "a new bootstrap")
	return true
}

// rollBack returns to etcd's files, and migrates them again. etcd itself cannot run on a simulated clock.
func (d *drill) rollBack() {
	on := filter(d.members, isOn)
	if *etcdutl == "" || d.mayFork() || d.reconfigured || len(on) <= len(d.members)/2 ||
		slices.ContainsFunc(on, func(h *host) bool { return !h.intact || h.corrupted || h.disturbed }) {
		return
	}
	d.pace = 0 // all members need the same data
	d.sleep(reactionTime)
	reachable := d.shutDown()
	for _, h := range reachable {
		args := append([]string{"migrate", "rollback", "--etcdutl", *etcdutl, "--"}, d.memberFlags(h)...)
		args = slices.Concat(args, d.securityFlags(h), []string{"--listen-peer-urls", h.peerURL()})
		if p := d.run(h, args...); p.code != 0 {
			d.fail(adviceWorks, "the rollback fails on %s: %s", h, p.failure())
		}
	}
	d.pace = time.Second
	d.startNew(reachable, reachable, d.required, "the rollback")
}

// forceNewCluster uses etcd's flag on one member.
func (d *drill) forceNewCluster(h *host) {
	if !h.intact || h.corrupted || h.off || d.mayFork() || strings.Contains(h.lastFlags, "--force-new-cluster") {
		return // the flag works again after one start without it
	}
	d.force(h)
}

func (d *drill) force(h *host) {
	reachable := d.shutDown()
	has, flags := d.contentsOf(h.data()), h.flags
	h.flags, d.mayLowerRevision = append(slices.Clone(flags), "--force-new-cluster"), true
	d.startNew([]*host{h}, reachable, has.among(d.required), "the forced start")
	h.flags = flags
}
