package plan

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Decision is one choice of a run: a fault, or a client's turn, in which the client makes one or more calls. A
// membership change counts as a fault.
type Decision struct {
	Source int // a client's number, from 1000 for clients with sessions; negative for faults
	Number int // starts at 1
}

// The sources of faults: the nemesis injects them at random times, and an ambush waits for a rare moment.
const (
	SourceNemesis = -1
	SourceAmbush  = -2
)

// String returns the decision's name: f7 is the seventh fault, a7 the seventh opportunity for an ambush, and c2.5 the
// fifth turn of client 2.
func (d Decision) String() string {
	switch d.Source {
	case SourceNemesis:
		return fmt.Sprintf("f%d", d.Number)
	case SourceAmbush:
		return fmt.Sprintf("a%d", d.Number)
	}
	if IsMessageFault(d) {
		return d.messageText()
	}
	return fmt.Sprintf("c%d.%d", d.Source, d.Number)
}

// Decisions is a set of decisions, or of whole kinds of them.
type Decisions struct {
	faults        Faults
	nothing       bool // the set names no decision, but does not count as empty
	calls         bool // extra calls around elections, crashes and partitions
	simple        simple
	messageFaults messageFaultsLeftOut
	clients       map[int]bool
	decisions     map[Decision]bool
	messages      bool // decisions includes faults of single messages
}

// ParseDecisions reads a set as String writes it: names, separated by commas.
//
//	power             a kind of fault: see FaultNames
//	loss.append.vote  the loss of some kinds of messages: see MessageNames; also duplicate and delay
//	loss.but.append   the loss of all other kinds
//	f7, f7-9          faults by their numbers
//	a7, a7-9          faults that wait for a rare moment
//	c2, c2.5, c2.5-8  all turns of client 2, or some
//	m1/2.append.7-9   what happens to these messages of n1 to n2
//	calls             extra calls around elections, crashes and partitions
//	bursts, values    simplifications: see SimpleNames; simple is all of them
func ParseDecisions(text string) (Decisions, error) {
	var o Decisions
	for _, word := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' }) {
		if !o.add(word) {
			return Decisions{}, fmt.Errorf("sim: %q is not a decision of a run: name a fault (%s), loss.append or "+
				"loss.but.append (or duplicate, delay; or other messages: %s), a simplification (%s), f7 or f7-9, a7 "+
				"or a7-9, c2, c2.5 or c2.5-8, m1/2.append.7 or m1/2.append.7-9, or calls",
				word, strings.Join(AllFaults.names(), ", "), strings.Join(messageNames[:], ", "),
				strings.Join(append(allSimple.each(), simpleAll), ", "))
		}
	}
	return o, nil
}

// rangeMax bounds the length of a range such as f7-9. A longer one is rejected.
const rangeMax = 1 << 20

func (o *Decisions) add(word string) bool {
	if f, ok := faultOf(word); ok {
		o.faults |= f
		return true
	}
	if s, ok := simpleOf(word); ok {
		o.simple |= s
		return true
	}
	if ms, ok := parseMessageFaults(word); ok {
		for _, m := range ms {
			o.addMessageFault(m)
		}
		return true
	}
	switch word {
	case "calls":
		o.calls = true
		return true
	case "nothing":
		o.nothing = true
		return true
	}
	source, numbers := SourceNemesis, ""
	switch word[0] {
	case 'f':
		numbers = word[1:]
	case 'a':
		source, numbers = SourceAmbush, word[1:]
	case 'c':
		client, rest, hasTurns := strings.Cut(word[1:], ".")
		n, err := strconv.ParseUint(client, 10, 16)
		if err != nil {
			return false
		}
		if source, numbers = int(n), rest; !hasTurns {
			o.addClient(source)
			return true
		}
	case 'm':
		var ok bool
		if source, numbers, ok = cutMessage(word); !ok {
			return false
		}
	default:
		return false
	}
	from, to, isRange := strings.Cut(numbers, "-")
	if !isRange {
		to = from
	}
	first, err1 := strconv.ParseUint(from, 10, 31)
	last, err2 := strconv.ParseUint(to, 10, 31)
	if err1 != nil || err2 != nil || first == 0 || last < first || last-first >= rangeMax {
		return false
	}
	for n := first; n <= last; n++ {
		o.addDecision(Decision{Source: source, Number: int(n)})
	}
	return true
}

func (o *Decisions) addClient(client int) {
	if o.clients == nil {
		o.clients = make(map[int]bool)
	}
	o.clients[client] = true
}

func (o *Decisions) addMessageFault(m messageFaultOf) {
	if o.messageFaults == nil {
		o.messageFaults = make(messageFaultsLeftOut)
	}
	o.messageFaults[m] = true
}

func (o *Decisions) addDecision(d Decision) {
	if o.decisions == nil {
		o.decisions = make(map[Decision]bool)
	}
	o.decisions[d] = true
	o.messages = o.messages || IsMessageFault(d)
}

// has reports whether a decision is in the set, or all turns of its client are.
func (o *Decisions) has(d Decision) bool {
	return o.decisions[d] || o.clients[d.Source]
}

func (o *Decisions) isEmpty() bool {
	return o.faults == 0 && !o.calls && !o.nothing && o.simple == 0 &&
		len(o.messageFaults) == 0 && len(o.clients) == 0 && len(o.decisions) == 0
}

// String returns the set as ParseDecisions reads it.
func (o Decisions) String() string {
	words := append(o.faults.names(), o.messageFaults.words()...)
	words = append(words, o.simple.names()...)
	if o.calls {
		words = append(words, "calls")
	}
	if o.nothing {
		words = append(words, "nothing")
	}
	for _, client := range slices.Sorted(maps.Keys(o.clients)) {
		words = append(words, fmt.Sprintf("c%d", client))
	}
	var ds []Decision
	for d := range o.decisions {
		if !o.clients[d.Source] {
			ds = append(ds, d)
		}
	}
	slices.SortFunc(ds, compareDecisions)
	for i := 0; i < len(ds); {
		k := i + 1
		for k < len(ds) && ds[k].Source == ds[i].Source && ds[k].Number == ds[k-1].Number+1 {
			k++
		}
		word := ds[i].String()
		if k > i+1 {
			word += fmt.Sprintf("-%d", ds[k-1].Number)
		}
		words = append(words, word)
		i = k
	}
	return strings.Join(words, ",")
}

func compareDecisions(a, b Decision) int {
	if a.Source != b.Source {
		return a.Source - b.Source
	}
	return a.Number - b.Number
}

// IsLeftOut reports whether a decision is omitted from a run.
func IsLeftOut(o *Options, d Decision) bool {
	if IsMessageFault(d) {
		return o.Without.decisions[d] || o.Only.messages && !o.Only.decisions[d]
	}
	return o.Without.has(d) || !o.Only.isEmpty() && !o.Only.has(d)
}
