package record

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// story is the human-readable log of a run. It is written when the run has ended: only then are the failure's summary
// and the outcome of each call known.
type story struct {
	all   bool // omit no lines
	lines []storyLine
	last  map[string][]string // the last few texts of each member and link, to detect repeats
}

// storyLine is a line of the story.
type storyLine struct {
	at     time.Duration
	text   string
	op     *Call // the call that starts or ends, or nil
	ends   bool
	repeat bool // the line repeats a recent one
}

// Logf adds a line to the story.
func (r *Recorder) Logf(format string, args ...any) {
	if r.Story != nil {
		r.Story.lines = append(r.Story.lines, storyLine{at: r.Now, text: fmt.Sprintf(format, args...)})
	}
}

// LogCall adds a line for the start or the end of a call.
func (r *Recorder) LogCall(op *Call, ends bool) {
	if r.Story == nil {
		return
	}
	text := fmt.Sprintf("%s asks n%d %s", clientName(op.Client), op.Member, describeRequest(op))
	if ends {
		text = fmt.Sprintf("n%d ends %s's %s: %s", op.Member, clientName(op.Client), op.short(), op.result())
	}
	r.Story.lines = append(r.Story.lines, storyLine{at: r.Now, text: text, op: op, ends: ends})
}

// LogMessage adds a line for a message that arrives. If how is not empty, it says what happened to the message
// instead.
func (r *Recorder) LogMessage(how string, from, to raft.NodeID, m raft.Message) {
	if r.Story == nil {
		return
	}
	text := describeMessage(m)
	repeat := false
	switch m := m.(type) {
	case raft.AppendEntries, raft.AppendEntriesReply:
		repeat = r.Story.repeats(fmt.Sprint(how, from, to), text)
	case raft.RequestVote:
		repeat = m.PreVote && r.Story.repeats(fmt.Sprint(how, from, to), text)
	case raft.RequestVoteReply:
		repeat = m.PreVote && r.Story.repeats(fmt.Sprint(how, from, to), text)
	}
	line := fmt.Sprintf("n%d <- n%d %s", to, from, text)
	if how != "" {
		line = fmt.Sprintf("n%d -> n%d %s: %s", from, to, how, text)
	}
	r.Story.lines = append(r.Story.lines, storyLine{at: r.Now, text: line, repeat: repeat})
}

// LogEvent adds a line for an event of a member's Raft core.
func (r *Recorder) LogEvent(id raft.NodeID, e raft.Event) {
	if r.Story == nil {
		return
	}
	text, repeat := e.String(), false
	switch e.Kind {
	case raft.EventProbing, raft.EventReplicating, raft.EventPreCandidate:
		repeat = r.Story.repeats(fmt.Sprint(id), text)
	}
	r.Story.lines = append(r.Story.lines, storyLine{at: r.Now, text: fmt.Sprintf("n%d %s", id, text), repeat: repeat})
}

// repeatsMax is the number of distinct texts that are remembered, so that each is printed once while they repeat. A
// stuck cluster cycles through a few texts.
const repeatsMax = 4

// repeats reports whether a text is one of the most recent of a stream, and remembers it.
func (s *story) repeats(stream, text string) bool {
	if slices.Contains(s.last[stream], text) {
		return true
	}
	last := append(s.last[stream], text)
	s.last[stream] = last[max(0, len(last)-repeatsMax):]
	return false
}

// notation is the legend at the start of a story.
const notation = "n1 is member 1, t3 is term 3, 36:t3 is entry 36 of term 3, [36:t3..40:t3] are entries.\nn2 <- n1 " +
	"is a message that arrives. AppendEntries t3 after 35:t1 [36:t3] commit 29 has PrevLogIndex 35 and PrevLogTerm " +
	"1.\n\"n2 L t3 log 4..36(t3) commit 29 ...\" is a member: Leader, Follower, Candidate or Pre-candidate; its " +
	"term; its log's first and last\nentries, the term of the last; its commitIndex; then for each peer: m its " +
	"matchIndex, n its nextIndex, probe: not known to match.\n2=17 puts value 17 in register 2; each value is " +
	"written once. Times are simulated seconds.\n"

const notationShort = "Repeated events such as heartbeats are omitted, and rejected calls take one line. --all " +
	"prints everything; --trace writes it as data.\n"

// storyMax is the maximum number of lines printed. A cluster that is stuck for minutes produces many uninformative
// lines, so those in the middle are omitted.
const storyMax = 6000

// WriteStory writes the story, starting with the summary of a failure. replay and dashes form the command that
// reproduces the run: see Options.Flags.
func (r *Recorder) WriteStory(replay, dashes string) {
	if r.Story == nil {
		return
	}
	var b strings.Builder
	if v := r.Failure; v != nil && v.Property != Undecided {
		v.Summary = r.summary()
		fmt.Fprintf(&b, "%s\n", v.Summary)
	}
	fmt.Fprintf(&b, "the whole story of %s%d%s\n\n%s", replay, r.Options.Seed, r.Options.Flags(dashes), notation)
	lines := r.Story.lines
	if !r.Story.all {
		b.WriteString(notationShort)
		if lines = fold(lines); len(lines) > storyMax {
			text := fmt.Sprintf("... %d lines omitted: use --all", len(lines)-storyMax)
			gap := storyLine{at: lines[storyMax/3].at, text: text}
			lines = slices.Concat(lines[:storyMax/3], []storyLine{gap}, lines[len(lines)-storyMax*2/3:])
		}
	}
	b.WriteString("\n")
	for _, l := range lines {
		fmt.Fprintf(&b, "%11.6f  %s\n", l.at.Seconds(), l.text)
	}
	io.WriteString(r.Options.Story, b.String())
}

// fold merges related calls into one line, and omits repeated lines.
func fold(lines []storyLine) (short []storyLine) {
	for i := 0; i < len(lines); {
		l := &lines[i]
		switch {
		case l.repeat || l.ends && l.op.isNoOp():
			i++
		case l.op != nil && !l.ends:
			var line storyLine
			line, i = foldCalls(lines, i)
			short = append(short, line)
		case l.ends && l.op.Write:
			var line storyLine
			line, i = foldEnds(lines, i)
			short = append(short, line)
		default:
			short = append(short, *l)
			i++
		}
	}
	return short
}

// foldCalls merges consecutive calls of the same kind to the same member into one line: those of any clients that fail
// for the same reason, or else one client's burst.
func foldCalls(lines []storyLine, i int) (storyLine, int) {
	first := lines[i]
	op := first.op
	clients, ops, last := []int{op.Client}, []*Call{op}, first.at
	for i++; i < len(lines); i++ {
		l := &lines[i]
		if l.repeat || l.ends && l.op.isNoOp() {
			continue
		}
		if l.op == nil || l.ends || !canFold(*l, first) {
			break
		}
		clients, ops, last = addNew(clients, l.op.Client), append(ops, l.op), l.at
	}
	slices.Sort(clients)
	who := clientName(clients[0])
	if len(clients) > 1 {
		names := strings.Fields(strings.Replace(fmt.Sprint(clients), "-1", "others", 1))
		who = "clients " + strings.Trim(strings.Join(names, ", "), "[]")
	}
	ask := "asks"
	if len(clients) > 1 {
		ask = "ask"
	}
	text := fmt.Sprintf("%s %s n%d %s", who, ask, op.Member, describeRequests(ops))
	if op.isNoOp() {
		text += ","
		if len(ops) > 1 {
			text += " all"
		}
		if op.Write {
			text += " refused: " + op.cause()
		} else {
			text += " no answer: " + op.cause()
		}
		if last > first.at {
			text += fmt.Sprintf(" (until %.3f)", last.Seconds())
		}
	}
	return storyLine{at: first.at, text: text}, i
}

// describeRequests describes what calls of the same kind ask for.
func describeRequests(ops []*Call) string {
	if len(ops) == 1 {
		return describeRequest(ops[0])
	}
	if op := ops[0]; op.kind() != "put" || op.isNoOp() {
		return fmt.Sprintf("for %d %ss", len(ops), op.kind())
	}
	return fmt.Sprintf("for %d puts: %s", len(ops), puts(ops))
}

// putsShown is the maximum number of puts of a burst that a line lists.
const putsShown = 8

func puts(ops []*Call) string {
	var words []string
	for n, op := range ops {
		if n == putsShown-1 && len(ops) > putsShown {
			words = append(words, fmt.Sprintf("and %d more", len(ops)-n))
			break
		}
		words = append(words, fmt.Sprintf("%d=%d", op.Key, op.Value))
	}
	return strings.Join(words, " ")
}

// foldEnds merges the completions of a client's puts on one member into one line, if they are applied at the same time,
// or their outcome is unknown for the same reason.
func foldEnds(lines []storyLine, i int) (storyLine, int) {
	first, last := lines[i], lines[i].at
	op := first.op
	ops := []*Call{op}
	for i++; i < len(lines); i++ {
		l := &lines[i]
		if l.repeat || l.ends && l.op.isNoOp() {
			continue
		}
		if !l.ends || !l.op.Write || l.op.Member != op.Member || l.op.Client != op.Client ||
			l.op.Outcome != op.Outcome || l.op.Control != op.Control {
			break
		}
		if op.Outcome == OutcomeApplied && l.at != first.at ||
			op.Outcome == OutcomeUnknown && l.op.cause() != op.cause() {
			break
		}
		ops, last = append(ops, l.op), l.at
	}
	if len(ops) == 1 {
		return first, i
	}
	first.text = fmt.Sprintf("n%d ends %s's %s", op.Member, clientName(op.Client), puts(ops))
	if op.Outcome == OutcomeApplied {
		first.text += fmt.Sprintf(": applied at %d to %d", op.Index, ops[len(ops)-1].Index)
	} else {
		first.text += fmt.Sprintf(": unknown: %s (until %.3f)", op.cause(), last.Seconds())
	}
	return first, i
}

// canFold reports whether a call can be merged into the line that starts with first: see foldCalls.
func canFold(l, first storyLine) bool {
	op := first.op
	if l.op.Member != op.Member || l.op.isNoOp() != op.isNoOp() || l.op.kind() != op.kind() {
		return false
	}
	if op.isNoOp() {
		return l.op.cause() == op.cause()
	}
	return l.at == first.at && l.op.Client == op.Client && op.Write
}
