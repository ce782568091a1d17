package hand

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// action is a manual action.
type action struct {
	name    string
	meaning string
	do      any // by target: func(*cluster.Member), func(a, b *cluster.Member), func(*cluster.World, uint64)
}

// actions lists all manual actions. Their functions return an error.
var actions = []action{
	{"kill", "its process is killed; the disk keeps everything that was written", kill},
	{"power", "it loses power, and everything that was not fsynced", cutPower},
	{"start", "it restarts", start},
	{"pause", "its process is paused", pause},
	{"resume", "its process resumes", resume},
	{"stall", "its disk stalls", stall},
	{"unstall", "its disk recovers", unstall},
	{"cut", "the link between two members is cut", cut},
	{"mend", "the link is restored", mend},
	{"isolate", "it is partitioned from all other members", isolate},
	{"join", "its partition heals", join},
	{"lose", "the message with this number is dropped", lose},
	{"write", "a client sends it a write", write},
	{"read", "a client sends it a linearizable read", read},
	{"peek", "a client sends it a local read, which may be stale", peek},
	{"lead", "leadership is transferred to it", lead},
	{"wipe", "it starts with an empty disk", wipe},
	{"add", "it becomes a member, with an empty disk if it was one before", add},
	{"remove", "it is removed from the cluster", remove},
}

// Names returns the names and meanings of all actions.
func Names() (all []plan.Name) {
	for _, d := range actions {
		all = append(all, plan.Name{Name: d.name, Meaning: d.meaning})
	}
	return all
}

// Do performs the action in text, such as kill.n2, cut.n1/n2 or lose.17. If it is rejected, the error says why, and
// nothing has changed.
func Do(w *cluster.World, text string) (err error) {
	name, target, _ := strings.Cut(text, ".")
	i := slices.IndexFunc(actions, func(d action) bool { return d.name == name })
	if i < 0 {
		return fmt.Errorf("unknown action %q", text)
	}
	h := manualStates.Of(w)
	w.With(w.Stream(plan.OfHands, h.done, 0), func() { err = perform(w, actions[i].do, target) })
	if err == nil {
		h.done++ // a rejected action is not counted, so that it does not change the run
	}
	return err
}

// perform parses an action's target, and calls its function.
func perform(w *cluster.World, do any, target string) error {
	switch do := do.(type) {
	case func(*cluster.World, uint64) error:
		n, err := strconv.ParseUint(target, 10, 64)
		if err != nil {
			return fmt.Errorf("%q is not a message number", target)
		}
		return do(w, n)
	case func(*cluster.Member) error:
		m, err := memberOf(w, target)
		if err != nil {
			return err
		}
		return do(m)
	}
	one, other, _ := strings.Cut(target, "/")
	a, err := memberOf(w, one)
	if err != nil {
		return err
	}
	b, err := memberOf(w, other)
	if err != nil {
		return err
	}
	if a == b {
		return fmt.Errorf("n%d has no link to itself", a.ID)
	}
	return do.(func(a, b *cluster.Member) error)(a, b)
}

func memberOf(w *cluster.World, name string) (*cluster.Member, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(name, "n"), 10, 8)
	if err != nil || n < 1 || n > uint64(len(w.Members)) {
		return nil, fmt.Errorf("unknown member %q: the members are n1 to n%d", name, len(w.Members))
	}
	return w.Member(raft.NodeID(n)), nil
}

// manualState records the manual actions on a run.
type manualState struct {
	done uint64          // actions so far
	lost map[uint64]bool // messages to drop
}

var manualStates = cluster.NewNote[manualState]()

// latency is added to each message in a fault-free run. It keeps a message in flight long enough to be seen, but still
// lets a heartbeat be acknowledged before the next.
const latency = 70 * time.Millisecond

// Prepare prepares a fault-free run with slow links.
func Prepare(w *cluster.World) {
	w.EndFaults()
	for _, a := range w.Members {
		for _, b := range w.Members {
			fault.Slow(w.Network.Link(a.ID, b.ID), latency, fault.Never64)
		}
	}
}

// Loses reports whether a manual action has dropped a message in flight.
func Loses(m *cluster.Member, p cluster.Packet, _ raft.Message) (lost bool) {
	return manualStates.Of(m.W).lost[p.Message()]
}

func lose(w *cluster.World, message uint64) error {
	h := manualStates.Of(w)
	if message == 0 || message > uint64(w.Report.Messages) {
		return fmt.Errorf("there is no message %d", message)
	}
	if h.lost == nil {
		h.lost = make(map[uint64]bool)
	}
	h.lost[message] = true
	return nil
}
