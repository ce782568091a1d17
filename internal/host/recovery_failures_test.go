package host

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// recoveryCase is a first failure of the victim.
type recoveryCase struct {
	name     string
	machines machineKind
	fail     func(*recoveryRun)
	start    func(*recoveryRun) // starts the recovery; nil: the victim is down, and its start does
}

var recoveryCases = []recoveryCase{
	{name: "hole in the WAL", fail: whileDown(func(r *recoveryRun) { r.corruptEntry("penultimate") })},
	{name: "hole before the snapshot", fail: afterSnapshot(func(r *recoveryRun) { r.corruptEntry("third") })},
	{name: "hole after the snapshot", machines: durableMachines,
		fail: afterSnapshot(func(r *recoveryRun) { r.corruptEntry("latest") })},
	{name: "lost tail", fail: whileDown((*recoveryRun).truncateWAL)},
	{name: "deleted WAL", fail: whileDown((*recoveryRun).deleteWAL)},
	{name: "corrupt snapshot", fail: afterSnapshot((*recoveryRun).corruptSnapshots)},
	{name: "lost snapshot", machines: durableMachines, fail: afterSnapshot((*recoveryRun).deleteSnapshots)},
	{name: "lost metadata-only snapshot", machines: soleMachines, fail: afterSnapshot((*recoveryRun).deleteSnapshots)},
	{name: "corrupt metadata", fail: whileDown(func(r *recoveryRun) { r.corruptFiles("data", datadir.IdentityName) })},
	{name: "lost state machine", machines: soleMachines,
		fail: afterSnapshot(func(r *recoveryRun) { r.deleteFiles(machineDir, "") })},
	{name: "online repair of the WAL", start: (*recoveryRun).scrub, fail: func(r *recoveryRun) {
		r.writeOnBareQuorum()
		r.corruptEntry("penultimate")
	}},
	{name: "online repair of a snapshot", start: (*recoveryRun).scrub, fail: func(r *recoveryRun) {
		r.compactLog(r.victim)
		r.writeOnBareQuorum()
		r.corruptSnapshots()
	}},
	{name: "removal and rejoin", start: (*recoveryRun).removeAndRejoin, fail: func(r *recoveryRun) {
		r.compactLog(r.victim)
		r.writeOnBareQuorum()
	}},
	{name: "snapshot install", machines: durableMachines, fail: (*recoveryRun).missCompaction},
	{name: "checkpoint install", machines: checkpointMachines, fail: (*recoveryRun).missCompaction},
	{name: "deleted WAL and snapshot install", fail: func(r *recoveryRun) {
		r.writeOnBareQuorum()
		r.compactLog(r.leader)
		r.victim.cutPower()
		r.deleteWAL()
	}},
	{name: "lost snapshot and snapshot install", fail: afterSnapshot(func(r *recoveryRun) {
		r.compactLog(r.leader)
		r.deleteSnapshots()
	})},
	{name: "replaced directory", fail: whileDown(func(r *recoveryRun) {
		id := Identity{ClusterID: r.victim.cluster, Member: r.victim.id, Incarnation: 33}
		r.must(Discard(r.victim.fs, "data", id, func() error { return nil }))
		r.sent[2] = sentState{}
		r.partitioned = nil // a replacement needs a quorum of the others
	})},
}

// whileDown returns a failure that strikes after a write on a bare quorum and a clean stop.
func whileDown(fail func(*recoveryRun)) func(*recoveryRun) {
	return func(r *recoveryRun) {
		r.writeOnBareQuorum()
		r.victim.close()
		fail(r)
	}
}

// afterSnapshot is whileDown for a victim that has compacted its log.
func afterSnapshot(fail func(*recoveryRun)) func(*recoveryRun) {
	return func(r *recoveryRun) {
		r.compactLog(r.victim)
		whileDown(fail)(r)
	}
}

func (r *recoveryRun) deleteWAL()        { r.deleteFiles(testWALDir, "wal-") }
func (r *recoveryRun) deleteSnapshots()  { r.deleteFiles(testSnapshotsDir, "snap-") }
func (r *recoveryRun) corruptSnapshots() { r.corruptFiles(testSnapshotsDir, "snap-") }

func (r *recoveryRun) truncateWAL() {
	name := r.victimFiles(testWALDir, "wal-")[0]
	at := bytes.Index(contents(r.t, r.victim.fs, name), []byte("penultimate"))
	file, err := r.victim.fs.Open(name)
	r.must(err)
	r.must(errors.Join(file.Truncate(int64(at)), file.Sync(), file.Close()))
}

// scrub has the running victim find its corruption.
func (r *recoveryRun) scrub() {
	r.victim.now += 24 * time.Hour
	for range 3 {
		r.stepPart(r.victim, PartRest)
	}
	if r.victim.group.Status().Corruptions == 0 {
		r.t.Fatal("the scrubber has found no corruption")
	}
}

func (r *recoveryRun) removeAndRejoin() {
	m := r.victim
	m.group.Leave()
	m.work()
	r.must(m.host.Remove(testGroup))
	m.group, m.machine = nil, &recorder{}
	g, err := m.host.Join(testGroup, r.raft, m.machine)
	r.must(err)
	m.group = g
}

// missCompaction keeps the victim down until it needs a snapshot.
func (r *recoveryRun) missCompaction() {
	r.victim.kill()
	r.write("missed 1", "missed 2", "missed 3")
	r.compactLog(r.leader)
	r.partitioned = r.lagging
}

// prepare returns a cluster in which the first failure has happened.
func (c recoveryCase) prepare(t *testing.T) *recoveryRun {
	r := newRecoveryRun(t, c.machines).bootstrap()
	c.fail(r)
	return r
}

func (c recoveryCase) startRecovery(r *recoveryRun) {
	if c.start != nil {
		c.start(r)
	} else {
		r.victim.start()
	}
}

// finishRecovery waits for the victim, and commits another write on a bare quorum.
func (r *recoveryRun) finishRecovery() {
	r.await("the recovery", func() bool {
		r.replaceVictim()
		return r.hasRecovered(r.victim)
	})
	r.partitioned = r.lagging
	r.write("recovered")
}

// crashKind is how the victim's process ends.
type crashKind string

const (
	crashKill    crashKind = "kill"
	crashPower   crashKind = "power cut"
	crashPartial crashKind = "power cut that keeps some unsynced writes"
)

// crashPoint is the state of a cluster after a crash of the victim.
type crashPoint struct {
	name         string
	kind         crashKind
	disks        [3]*memfs.FS
	sent         [3]sentState
	acknowledged []string
}

// crashPoints runs the recovery once for each of the parts, which is stalled at first. It returns the distinct results
// of a crash after each step, and before each file operation.
func (c recoveryCase) crashPoints(t *testing.T, stalls []Part) (points []crashPoint) {
	type key struct {
		disk uint32
		sent sentState
		kill bool
	}
	seen, random := map[key]bool{}, rand.New(rand.NewPCG(1, 2))
	for _, stalled := range stalls {
		r := c.prepare(t)
		disk := r.victim.fs
		add := func(kind crashKind, when string, crashed *memfs.FS) (isNew bool) {
			k := key{diskChecksum(t, crashed), r.sent[2], kind == crashKill}
			if seen[k] {
				return false
			}
			seen[k] = true
			points = append(points, crashPoint{
				name: fmt.Sprintf("%v stalled, %s %s", stalled, kind, when), kind: kind, sent: r.sent,
				disks:        [3]*memfs.FS{r.leader.fs.KillClone(), r.lagging.fs.KillClone(), crashed},
				acknowledged: slices.Clip(r.acknowledged),
			})
			return true
		}
		written, sent := true, r.sent[2]
		crash := func(when string) {
			r.observe()
			if (written || sent != r.sent[2]) && add(crashKill, when, disk.KillClone()) {
				add(crashPower, when, disk.CrashClone(memfs.CrashConfig{}))
				add(crashPartial, when, disk.CrashClone(memfs.CrashConfig{Probability: 0.5, Rand: random}))
			}
			written, sent = false, r.sent[2]
		}
		disk.SetHook(func(op memfs.Op, name string) error {
			if op != memfs.OpOpen && op != memfs.OpList && op != memfs.OpReadAt {
				crash(fmt.Sprintf("before %v %s", op, path.Base(name)))
				written = true
			}
			return nil
		})
		r.afterStep = func() { crash("after a step") }
		c.startRecovery(r)
		r.victim.stalled[stalled] = true
		r.advance(r.raft.ElectionTicks - 1)
		r.victim.stalled[stalled] = false
		r.finishRecovery()
		disk.SetHook(nil)
	}
	return points
}

// restore returns a cluster with copies of the disks, whose members have not started.
func (p crashPoint) restore(t *testing.T, machines machineKind) *recoveryRun {
	r := newRecoveryRun(t, machines)
	r.sent, r.acknowledged = p.sent, p.acknowledged
	for i, m := range r.members {
		m.fs, m.starts = p.disks[i].KillClone(), 10 // more than before the crash, for a new epoch
	}
	return r
}

// furtherFailures follow a kill. After a power cut, corruption of the last batch could pass for a torn write (ADR 24).
var furtherFailures = []struct {
	name string
	fail func(*recoveryRun)
}{
	{"start and power cut", func(r *recoveryRun) {
		r.victim.start()
		r.victim.cutPower()
	}},
	{"hole in the WAL", func(r *recoveryRun) { r.corruptEntry("second") }},
	{"corrupt snapshots", (*recoveryRun).corruptSnapshots},
	// Until the log is reset to a received snapshot, only its file records that it was acknowledged. Its entries were
	// committed without that acknowledgement.
	{"start and lost snapshots", func(r *recoveryRun) {
		r.victim.start()
		r.victim.kill()
		r.deleteSnapshots()
	}},
	{"start and corrupt tombstone", func(r *recoveryRun) {
		r.victim.start()
		r.victim.kill()
		r.corruptFiles(testRemovedDir, "")
	}},
	{"start and deleted WAL", func(r *recoveryRun) {
		r.victim.start()
		r.victim.kill()
		r.deleteWAL()
	}},
}

// sweepCrashes checks the victim's votes after every power cut. Of the slower checks it runs one in stride.
func sweepCrashes(t *testing.T, stride int, stalls ...Part) {
	defer debug.SetGCPercent(debug.SetGCPercent(500)) // the heap is small, and collections would take half of the time
	for _, c := range recoveryCases {
		t.Run(c.name, func(t *testing.T) {
			candidates := 0
			check := func(p crashPoint, name string, fail func(*recoveryRun)) {
				candidates++
				sampled := candidates%stride == 0
				if t.Failed() || !sampled && p.kind != crashPower {
					return
				}
				t.Run(name, func(t *testing.T) {
					r := p.restore(t, c.machines)
					fail(r)
					r.victim.start()
					r.expectHonorsSentState()
					if sampled {
						r = p.restore(t, c.machines)
						fail(r)
						r.startAll()
						r.expectSurvivesLossOfLeader()
					}
				})
			}
			for _, p := range c.crashPoints(t, stalls) {
				check(p, p.name, func(*recoveryRun) {})
				if p.kind == crashKill {
					for _, f := range furtherFailures {
						check(p, p.name+", then "+f.name, f.fail)
					}
				}
			}
		})
	}
}

// sweepElections partitions the leader after one in stride steps of each recovery, while the victim keeps running.
func sweepElections(t *testing.T, stride int) {
	for _, c := range recoveryCases {
		for at, reached := 1, true; reached; at += stride {
			reached = false
			t.Run(fmt.Sprintf("%s/step %d", c.name, at), func(t *testing.T) {
				r, steps := c.prepare(t), 0
				r.afterStep = func() {
					steps++
					if steps == at {
						r.partitioned, reached = r.leader, true
					}
				}
				c.startRecovery(r)
				r.await("the recovery", func() bool {
					r.replaceVictim()
					return reached || r.hasRecovered(r.victim)
				})
				r.afterStep = nil
				r.expectSurvivesLossOfLeader()
			})
		}
	}
}

// TestCrashDuringRecovery: a member crashes at any point of a recovery, and then the leader is lost. No acknowledged
// write is lost, no member votes twice or lowers its term, and all converge.
func TestCrashDuringRecovery(t *testing.T) {
	long.Sweep(t)
	sweepCrashes(t, 41, PartRest, PartWriter)
}

// TestElectionDuringRecovery is TestCrashDuringRecovery without the crash.
func TestElectionDuringRecovery(t *testing.T) {
	long.Sweep(t)
	sweepElections(t, 11)
}

// TestEveryFailureDuringRecovery runs the combinations that the two tests above only sample.
func TestEveryFailureDuringRecovery(t *testing.T) {
	long.Test(t)
	sweepCrashes(t, 1, PartRest, PartWriter, PartApplier, PartPreparer, PartSnapshotter, PartSender, PartReceiver)
	sweepElections(t, 1)
}
