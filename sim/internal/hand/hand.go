package hand

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/fault"
	"github.com/balsa-raft/balsa/sim/plan"
)

// deed is something that can be done.
type deed struct {
	name    string
	meaning string
	do      any // what it is about: func(*cluster.Member), func(a, b *cluster.Member), func(*cluster.World, uint64)
}

// deeds are all that can be done. Their functions return errors.
var deeds = []deed{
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

// Names returns the deeds' names and meanings.
func Names() (all []plan.Name) {
	for _, d := range deeds {
		all = append(all, plan.Name{Name: d.name, Meaning: d.meaning})
	}
	return all
}

// Do does what a text says, as kill.n2, cut.n1/n2 or lose.17. If that cannot be, the error says why, and nothing has
// happened.
func Do(w *cluster.World, text string) (err error) {
	name, object, _ := strings.Cut(text, ".")
	i := slices.IndexFunc(deeds, func(d deed) bool { return d.name == name })
	if i < 0 {
		return fmt.Errorf("unknown action %q", text)
	}
	h := hands.Of(w)
	w.With(w.Stream(plan.OfHands, h.done, 0), func() { err = perform(w, deeds[i].do, object) })
	if err == nil {
		h.done++ // what was rejected leaves no trace: a run without it is the same run
	}
	return err
}

// perform finds what a deed is about, and calls its function.
func perform(w *cluster.World, do any, object string) error {
	switch do := do.(type) {
	case func(*cluster.World, uint64) error:
		n, err := strconv.ParseUint(object, 10, 64)
		if err != nil {
			return fmt.Errorf("%q is not a message number", object)
		}
		return do(w, n)
	case func(*cluster.Member) error:
		m, err := memberOf(w, object)
		if err != nil {
			return err
		}
		return do(m)
	}
	one, other, _ := strings.Cut(object, "/")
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

// handed is what people have done to a run.
type handed struct {
	done uint64          // deeds so far
	lost map[uint64]bool // messages that are not to arrive
}

var hands = cluster.NewNote[handed]()

// latency is what each message takes longer in a calm run. With it a message is on its way for long enough to be
// seen, and a heartbeat is acknowledged before the next.
const latency = 70 * time.Millisecond

// Begin prepares a calm run: nothing goes wrong from the start, and messages take their time.
func Begin(w *cluster.World) {
	w.EndFaults()
	for _, a := range w.Members {
		for _, b := range w.Members {
			fault.Slow(w.Network.Link(a.ID, b.ID), latency, fault.Never64)
		}
	}
}

// Loses reports whether somebody has lost a message on its way.
func Loses(m *cluster.Member, p cluster.Packet, _ raft.Message) (lost bool) {
	return hands.Of(m.W).lost[p.Message()]
}

func lose(w *cluster.World, message uint64) error {
	h := hands.Of(w)
	if message == 0 || message > uint64(w.Report.Messages) {
		return fmt.Errorf("there is no message %d", message)
	}
	if h.lost == nil {
		h.lost = make(map[uint64]bool)
	}
	h.lost[message] = true
	return nil
}
