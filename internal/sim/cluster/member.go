package cluster

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Member is a cluster member across all its incarnations. Each start of its process is a new incarnation.
type Member struct {
	Notes
	W    *World
	ID   raft.NodeID
	rand *rand.Rand // this incarnation's random source
	Disk Disk

	// Set by package operator.
	Standing standing
	Address  string     // its address, in runs that use addresses
	Joins    bool       // it starts without a configuration, and receives one from the leader
	Wiped    bool       // its data directory was lost
	Had      DirContent // what the lost directory held
	Emptied  []uint64   // incarnations of the data directories that were discarded so that it could rejoin
	Recycled bool       // it was removed, and returns with a new directory
	Removes  bool       // its next start removes the group, and joins it again

	AutoReplace bool           // host.Config.AutoReplace
	Resumption  resume.Options // as a server sets them

	Old   *OldDir // its directory before it was wiped, or nil
	Shelf *OldDir // its current directory, set aside while it runs on the old one; otherwise nil

	Incarnation int           // incremented at each start
	Identity    host.Identity // of the data directory, once it has been opened

	// The running process, if any.
	Up      bool
	Host    *host.Host  // nil while it starts
	Group   *host.Group // nil while it starts
	Machine *Register
	Started time.Duration
	Promise time.Duration // how long it promises a leader not to vote for anyone else

	Timeline archive.Recorder // nil unless the group is archived

	// Its clock: see clock.go.
	Rate        int64          // in thousandths of real time
	Clocks      []ClockSegment // the clock's history in this incarnation
	RateHeld    time.Duration  // the rate is fixed until then
	IsSuspended bool           // the clock was suspended, and the process has not been notified yet

	// Its components: see steps.go.
	due        [host.PartCount]bool // the component's next step is scheduled
	timer      shardTimer           // see timer.go
	Part       host.Part            // the component that is being stepped
	Nested     bool                 // the shard is being stepped while another component waits for the disk
	Held       [host.PartCount]bool // a scene is blocking the component
	StepsShard uint64               // shard steps in this incarnation
	Ticks      uint64               // ticks of its clock in this incarnation, outside pauses
	Commit     raft.Index           // the last commitIndex that it has reported
	stopped    bool                 // it has stopped itself, and will be restarted

	// Active faults. A time field is in the future while its fault lasts.
	PausedUntil   time.Duration
	StuckUntil    time.Duration // disk operations hang
	StuckButReads bool          // but reads still complete
	SlowMachine   time.Duration // its state machine is slow
	Strike        *Strike       // a fault armed for a later operation, or nil
	Fails         bool          // the current disk operation must fail
	DiskFailed    bool          // a disk error was injected in this incarnation

	SavedResults bool // the last process has saved its responses to session commands
}

// standing is a server's status from the operator's point of view.
type standing uint8

const (
	IsSpare    standing = iota // not started yet, or removed and able to return with its existing directory
	IsMember                   // running, or will be restarted
	IsRejected                 // stays down: its directory is corrupt, or was lost and its peers have rejected it
)

func newMember(w *World, id raft.NodeID) *Member {
	return &Member{W: w, ID: id, rand: w.Stream(plan.OfMember, uint64(id), 0), Disk: NewDisk()}
}

func (m *Member) String() string {
	if !m.Up {
		return fmt.Sprintf("n%d is down", m.ID)
	}
	if m.Group == nil {
		return fmt.Sprintf("n%d is starting", m.ID)
	}
	s := m.Group.Status().String()
	if m.Paused() {
		s += " (paused)"
	}
	if err := m.Host.Err(); err != nil {
		s += " (" + err.Error() + ")"
	}
	return s
}

// Subject returns the subject of a failure whose message has the member as an argument.
func (m *Member) Subject() (s record.Subject) {
	if m != nil {
		s.Members = []raft.NodeID{m.ID}
	}
	return s
}

// Logf adds a line about the member to the run's story.
func (m *Member) Logf(format string, args ...any) {
	if m.W.Story != nil {
		m.W.Logf("n%d %s", m.ID, fmt.Sprintf(format, args...))
	}
}

// start starts a new incarnation.
func (m *Member) start() {
	m.Incarnation++
	m.rand = m.W.Stream(plan.OfMember, uint64(m.ID), uint64(m.Incarnation))
	m.W.With(m.rand, m.boot)
}

func (m *Member) boot() {
	m.Up, m.DiskFailed, m.stopped, m.Commit, m.PausedUntil = true, false, false, 0, 0
	m.Started = m.W.Now
	m.Disk.Bound = m.Disk.LeasePromised
	m.startClock()
	m.Ticks, m.Promise, m.StuckUntil, m.StuckButReads = 0, 0, 0, false
	m.resetProcessNotes()
	m.StepsShard, m.timer = 0, shardTimer{}
	m.due, m.Held, m.Nested = [host.PartCount]bool{}, [host.PartCount]bool{}, false
	m.Disk.FS.SetHook(m.hook)
	m.W.Report.Starts++
	m.Logf("starts, incarnation %d", m.Incarnation)
	m.W.Record(record.TraceLine{Kind: record.TraceStart, Node: m.ID, Incarnation: m.Incarnation})
	for _, f := range m.W.Hooks.Starts {
		f(m)
	}
	if m.Guard(m.open); m.Group == nil && m.W.Failure != nil {
		m.Up = false // so that later code never sees a half-started member
	}
	if m.W.Chaos && m.W.Chance(500) && m.W.Knobs.Faults.Has(plan.FaultDuplicate) {
		m.W.Apart(func() { m.W.Network.Echo(m.ID) })
	}
}

// open starts the host on the member's data directory.
func (m *Member) open() {
	h, err := host.Open(m.config())
	if err != nil {
		m.startFailed(err)
		return
	}
	m.checkIdentity(h.Identity())
	if m.Removes && !m.removeGroup(h) {
		return
	}
	m.Machine = NewRegister(m)
	config := m.W.Knobs.Raft
	if m.W.Knobs.Labels {
		for _, o := range m.W.Members {
			config.Labels = append(config.Labels, raft.Member{ID: o.ID, Name: "n" + o.ID.Hex()})
		}
	}
	if m.Joins {
		config.Configuration = raft.Configuration{}
	}
	if m.Incarnation > 1 {
		config.FirstLeader = 0
	}
	g, err := h.Join(Group, config, m.Machine.forHost())
	if err != nil {
		m.startFailed(err)
		return
	}
	m.Host, m.Group = h, g
	h.Connect(sender{m})
	for _, f := range m.W.Hooks.Opened {
		f(m)
	}
	m.Logf("recovered: %v", g.Status())
	m.W.RecordStatus(m.ID, m.Incarnation, g.Status().Status)
	m.resetTimer()
	m.countTicks()
	m.scheduleRest()
	for _, f := range m.W.Hooks.Started {
		f(m)
	}
}

// removeGroup has the host remove the group. It returns false if that fails.
func (m *Member) removeGroup(h *host.Host) bool {
	for _, f := range m.W.Hooks.Removes {
		f(m)
	}
	if err := h.Remove(Group); err != nil {
		m.startFailed(err)
		return false
	}
	m.Removes = false
	m.Logf("has removed the group")
	for _, f := range m.W.Hooks.Removed {
		f(m)
	}
	return true
}

// startFailed handles a failure to open the data directory. Only a disk fault may cause one.
func (m *Member) startFailed(err error) {
	if m.isHandled(err) {
		return
	}
	if !m.isExcused(err) && !m.DiskFailed {
		m.W.Fail("Recovery", "n%d cannot start: %v", m.ID, err)
		return
	}
	m.Logf("cannot start: %v", err)
	m.Die(Death{})
}

// isHandled reports whether a hook handles a process that has stopped or failed to start.
func (m *Member) isHandled(err error) bool {
	for _, f := range m.W.Hooks.Stops {
		if f(m, err) {
			return true
		}
	}
	return false
}

// isExcused reports whether a disk fault justifies the process stopping or failing to start.
func (m *Member) isExcused(err error) (yes bool) {
	for _, f := range m.W.Hooks.Excuses {
		yes = f(m, err) || yes
	}
	return yes
}

func (m *Member) checkIdentity(id host.Identity) {
	if m.Identity == (host.Identity{}) {
		m.Identity = id
	}
	if m.Identity != id {
		m.W.Fail("Recovery", "n%d's identity changed after a restart: got %v, want %v", m.ID, id, m.Identity)
	}
}

// Death says how a process ends.
type Death struct {
	Power bool    // the host loses power; otherwise only the process is killed
	Keep  float64 // the probability that an unsynced write survives a power loss
}

// Name returns the kind of death in traces.
func (d Death) Name() string {
	if d.Power {
		return "power"
	}
	return "kill"
}

func (d Death) String() string {
	switch {
	case !d.Power:
		return "is killed"
	case d.Keep == 0:
		return "loses power and everything unsynced"
	case d.Keep == 1:
		return "loses power, the disk keeps everything"
	}
	return "loses power and some of what is unsynced"
}

// Die kills the process now. During the fault phase it is restarted after a delay. If the member's own code is on the
// stack, the caller must then panic(Died{}).
func (m *Member) Die(d Death) {
	w := m.W
	m.Logf("%v", d)
	for _, f := range w.Hooks.Dies {
		f(m, d)
	}
	m.SavedResults = m.saveResults(d)
	w.Record(record.TraceLine{Kind: record.TraceDeath, Node: m.ID, What: d.Name(), Text: d.String()})
	w.Mix(uint64(m.ID), uint64(d.Keep*1000))
	if d.Power {
		w.Strikes(plan.FaultPower, m)
		w.Report.PowerCuts++
		before := m.Disk.FS
		m.Disk.FS = before.CrashClone(m.crashConfig(d))
		for _, f := range w.Hooks.PowerCut {
			f(m, before, d)
		}
	} else {
		w.Strikes(plan.FaultKill, m)
		w.Report.Kills++
		m.Disk.FS = m.Disk.FS.KillClone()
	}
	if m.Machine != nil && m.Machine.Embedded != nil {
		m.Machine.Embedded.Die()
	}
	m.Up, m.Host, m.Group, m.Machine, m.Strike = false, nil, nil, nil, nil
	for _, f := range w.Hooks.Died {
		f(m)
	}
	if w.Chaos {
		died := m.Incarnation
		pause := loop.Between(w.Rand, 0, loop.Pick(w.Rand, 50*time.Millisecond, 500*time.Millisecond, 30*time.Second))
		w.After(pause, func() {
			if m.Incarnation == died { // do not undo a later death, which may have to last in a healed cluster
				m.Restart()
			}
		})
		w.Network.reportDisconnect(m)
	}
}

// Died is the panic value that unwinds the stack of a process that dies within a step.
type Died struct{}

// Guard runs the member's code. If the process dies in the middle, Guard returns. Any other panic is a broken
// invariant, which ends the run.
func (m *Member) Guard(f func()) {
	was := m.W.Rand
	defer func() {
		m.W.Rand = was
		switch r := recover(); r.(type) {
		case nil, Died:
		default:
			m.W.Fail("Assertion", "n%d: %v", m.ID, r)
			m.W.Failure.Stack = string(debug.Stack())
		}
	}()
	f()
}

// Restart starts the member's next process, if it is down and its operator wants it to run.
func (m *Member) Restart() {
	if !m.Up && m.Standing == IsMember {
		m.start()
	}
}
