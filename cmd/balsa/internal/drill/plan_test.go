package drill

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// plan is what a seed determines. The schedule of the goroutines is not part of it.
type plan struct {
	Seed    uint64
	Members int
	Origin  string `json:",omitzero"` // a file in testdata with the first data directories; "" for a new cluster

	Replicas int `json:",omitzero"` // in a standby site, in addition to Members

	AutoReplace, Backup, AutoRestore, Encrypt bool `json:",omitzero"`

	TLS, Auth     bool  `json:",omitzero"` // Auth needs TLS, and TLS a new cluster
	PlainPeers    bool  `json:",omitzero"` // with TLS for clients only, so that the members need peer keys
	LosesUnsynced bool  `json:",omitzero"` // at a power failure, and at a step's crash
	LogBytes      int64 `json:",omitzero"` // between two compactions of the log
	// CloseSnapshots takes volume snapshots faster than the members save their peers' positions.
	CloseSnapshots bool `json:",omitzero"`

	NoReroute bool `json:",omitzero"` // --auto-reroute=false

	Slow     *slowdown `json:",omitzero"`
	Scenario *scenario `json:",omitzero"`
	// SiteDelay is the latency between the sites, each way. With it, the voters switch under the workload.
	SiteDelay time.Duration `json:",omitzero"`
	Steps     []step
}

type step struct {
	Action string
	Member int           `json:",omitzero"` // modulo the number of members
	Seed   uint64        // for the action's own choices, which must not change if another step is dropped
	Crash  int64         `json:",omitzero"` // if not zero, a new process crashes at that change to a file
	Pause  time.Duration `json:",omitzero"` // afterwards
}

type action struct {
	name   string
	weight int
	do     func(*drill, *host)
}

func all(do func(*drill)) func(*drill, *host) { return func(d *drill, _ *host) { do(d) } }

// whileDown changes the disks of some members while they are down.
func whileDown(change func(*drill, *host)) func(*drill, *host) {
	return func(d *drill, h *host) { d.whileDown(d.some(h), func(h *host) { change(d, h) }) }
}

const (
	checkAction  = "follow the advice, and check the promises"
	changeAction = "change users and leases"
)

var ordinary = []action{
	{"restart the members one at a time", 2, all((*drill).rollingRestart)},
	{"restart all members together", 3, all((*drill).restartAll)},
	{"stop all members for a week", 2, all((*drill).waitAWeek)},
	{"kill a member, which restarts", 2, (*drill).killAndRestart},
	{"power failure on all hosts", 2, all((*drill).powerFailure)},
	{"add a member", 4, all((*drill).addMember)},
	{"remove a member", 3, (*drill).removeMember},
	{"move a member", 3, (*drill).moveMember},
	{"transfer leadership", 1, (*drill).moveLeader},
	{"compact", 1, all((*drill).compact)},
	{"save a snapshot", 4, all((*drill).saveSnapshot)},
	{"take a full backup", 1, all((*drill).backUpNow)},
	{"verify the archive", 3, all((*drill).verifyArchive)},
	{"undo a mistake", 2, all((*drill).undoMistake)},
	{"rotate the archive's key", 1, all((*drill).rotateKey)},
	{"test a restore with --drill", 1, func(d *drill, _ *host) { d.runTest("--drill") }},
	{changeAction, 3, (*drill).changeUsersAndLeases},
	{"power failure during an fsync", 4, all((*drill).powerFailureInSync)},
	{"apply a policy with --prune", 1, (*drill).pruneUsers},
	{"move the files into member/", 2, whileDown((*drill).requestMove)},
	{"renew the certificates", 1, func(d *drill, _ *host) { d.renewCertificates(d.members...) }},
}

var faults = []action{
	{"stop members", 3, func(d *drill, h *host) { d.stop(d.some(h)...) }},
	{"kill a member", 2, func(d *drill, h *host) { d.kill(h) }},
	{"power off a host", 6, func(d *drill, h *host) { d.powerOff(h) }},
	{"cut off a member", 4, (*drill).partition},
	{"start all members", 2, func(d *drill, _ *host) { d.start(d.members...) }},
	{"fill a disk", 2, (*drill).fillDisk},
	{"wipe disks", 8, whileDown((*drill).wipe)},
	{"wipe the disk of a running member", 1, (*drill).wipeRunning},
	{"boot without volumes", 4, whileDown(func(d *drill, h *host) { d.unmount(h, dataMount) })},
	{"boot without WAL disks", 3, whileDown(func(d *drill, h *host) { d.unmount(h, walMount) })},
	{"mount volumes late", 3, (*drill).mountLate},
	{"revert disks", 4, whileDown((*drill).revert)},
	{"restore files over directories", 2, whileDown((*drill).restoreOver)},
	{"copy a peer's directory", 2, (*drill).copyFromPeer},
	{"swap two disks", 1, (*drill).swapDisks},
	{"corrupt files", 5, whileDown((*drill).corrupt)},
	{"mix up stores", 1, whileDown((*drill).foreignStore)},
	{"clone a host", 3, (*drill).cloneHost},
	{"restore a snapshot", 3, all((*drill).restoreSnapshot)},
	{"restore with etcdutl", 2, all((*drill).restoreByEtcdutl)},
	{"restore the archive", 5, all((*drill).restoreArchive)},
	{"recover", 3, func(d *drill, _ *host) { d.recoverCluster(nil) }},
	{"roll back to etcd, and migrate again", 2, all((*drill).rollBack)},
	{"force a new cluster", 2, (*drill).forceNewCluster},
	{"test a restore with production's settings", 4, func(d *drill, _ *host) { d.runTest() }},
	{"break S3", 4, (*drill).breakS3},
	{"lose archive objects", 2, all((*drill).loseObjects)},
	{"lose the archive's key", 1, all((*drill).loseKey)},
	{"set a retention of 1M", 1, all((*drill).retainAMonth)},
	{"move old histories to cold storage", 2, all((*drill).freezeOldHistories)},
	{"start from staggered volume snapshots", 7, all((*drill).startFromVolumes)},
	{"start copies beside production", 4, (*drill).startStaging},
	{"replace a host under its name", 5, (*drill).replaceHost},
	{"start the successor of a rebooting host", 3, (*drill).rebootBesideSuccessor},
	{"restore a snapshot on one member", 3, (*drill).restoreOneMember},
	{"recover an idle cluster", 5, (*drill).recoverIdle},
	{"renew certificates with another CA", 4, (*drill).renewByOtherCA},
}

// background are the faults that often precede a round's actions. Most operations are only hard under one of them.
var background = []string{"break S3", "power off a host", "cut off a member", "break S3", "power off a host"}

func newPlan(seed uint64) plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := plan{Seed: seed, Members: []int{1, 1, 3, 3, 3, 3, 3}[r.IntN(7)], AutoReplace: r.IntN(2) == 0}
	p.Backup = r.IntN(4) > 0
	p.AutoRestore, p.Encrypt = p.Backup && r.IntN(2) == 0, p.Backup && r.IntN(3) == 0
	if origin := r.IntN(10); p.Members == 3 && origin < 3 {
		p.Origin = []string{"etcd", "etcd", "0.3.0"}[origin]
	}
	p.TLS = p.Origin == "" && r.IntN(3) == 0
	p.Auth, p.LosesUnsynced = p.TLS && r.IntN(3) > 0, r.IntN(3) > 0
	p.LogBytes = []int64{0, 0, 2 << 10, 8 << 10}[r.IntN(4)]
	p.CloseSnapshots, p.PlainPeers = seed%2 == 1, p.TLS && seed%3 == 0
	if *secured != "" {
		p.Origin, p.TLS, p.Auth, p.PlainPeers = "", true, true, *secured == "keys"
	}
	add := func(action string) { p.Steps = append(p.Steps, newStep(r, action)) }
	for range 2 + r.IntN(2) {
		actions := slices.Concat(ordinary, faults, faults)
		if r.IntN(5) == 0 {
			actions = ordinary
		}
		if len(actions) > len(ordinary) && r.IntN(2) == 0 {
			add(background[r.IntN(len(background))])
		}
		if r.IntN(4) == 0 {
			add(changeAction)
		}
		for range 1 + r.IntN(3) {
			add(draw(r, actions).name)
		}
		p.Steps = append(p.Steps, step{Action: checkAction, Seed: r.Uint64()})
	}
	return p
}

func newStep(r *rand.Rand, action string) step {
	s := step{Action: action, Member: r.IntN(60), Seed: r.Uint64()}
	if s.Pause = time.Duration(r.IntN(1<<r.IntN(8))) * tick; r.IntN(6) == 0 {
		s.Crash = 1 + r.Int64N(4<<r.IntN(6))
	}
	return s
}

func draw(r *rand.Rand, actions []action) action {
	for {
		if a := actions[r.IntN(len(actions))]; r.IntN(8) < a.weight {
			return a
		}
	}
}

func (p plan) String() string {
	var with []string
	for option, on := range map[string]bool{
		"--auto-replace": p.AutoReplace, "--backup-url": p.Backup, "--backup-auto-restore": p.AutoRestore,
		"--backup-recipients": p.Encrypt, "the data of " + p.Origin: p.Origin != "",
		"TLS": p.TLS, "authentication": p.Auth, "disks that lose unsynced writes": p.LosesUnsynced,
		"peer keys":      p.PlainPeers,
		"compacted logs": p.LogBytes > 0, fmt.Sprint(p.Replicas, " replicas"): p.Replicas > 0,
	} {
		if on {
			with = append(with, ", "+option)
		}
	}
	slices.Sort(with)
	return fmt.Sprintf("a cluster of %d%s", p.Members, strings.Join(with, ""))
}

// simpler returns the plans that are p with one element removed.
func (p plan) simpler() (plans []plan) {
	change := func(f func(*plan)) {
		q := p
		q.Steps = slices.Clone(p.Steps)
		if f(&q); q.String() != p.String() || !slices.Equal(q.Steps, p.Steps) {
			plans = append(plans, q)
		}
	}
	for i := range len(p.Steps) - 1 {
		change(func(q *plan) { q.Steps = slices.Delete(q.Steps, i, i+1) })
	}
	for i := range p.Steps {
		change(func(q *plan) { q.Steps[i].Crash = 0 })
	}
	change(func(q *plan) { q.Origin = "" })
	change(func(q *plan) { q.Backup, q.AutoRestore, q.Encrypt = false, false, false })
	change(func(q *plan) { q.AutoRestore = false })
	change(func(q *plan) { q.Encrypt = false })
	change(func(q *plan) { q.AutoReplace = false })
	change(func(q *plan) { q.TLS, q.Auth, q.PlainPeers = false, false, false })
	change(func(q *plan) { q.Auth = false })
	change(func(q *plan) { q.LosesUnsynced = false })
	change(func(q *plan) { q.LogBytes = 0 })
	change(func(q *plan) { q.CloseSnapshots = false })
	return plans
}
