package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/raft"
)

// MessageKinds is the number of kinds of messages, as KindOf numbers them.
const (
	MessageKinds = 11
	// MessageKindsFrequent is the number of kinds that every cluster sends constantly. They come first. Most others
	// pass between followers and leaders on behalf of clients.
	MessageKindsFrequent = 4
)

// KindOf numbers the types of messages.
func KindOf(m raft.Message) int {
	switch m.(type) {
	case raft.RequestVote:
		return 0
	case raft.RequestVoteReply:
		return 1
	case raft.AppendEntries:
		return 2
	case raft.AppendEntriesReply:
		return 3
	case raft.ForwardProposals:
		return 4
	case raft.ForwardReply:
		return 5
	case raft.ReadIndex:
		return 6
	case raft.TimeoutNow:
		return 7
	case raft.InstallSnapshot:
		return 8
	case raft.InstallSnapshotReply:
		return 9
	}
	return MessageKinds - 1
}

// messageFaultsLeftOut is the set of omitted message faults.
type messageFaultsLeftOut map[messageFaultOf]bool

// messageFaultOf is a message fault for one kind of message.
type messageFaultOf struct {
	fault Faults // FaultLoss, FaultDuplicate or FaultDelay
	kind  int    // of the message
}

// faultsOfMessages are the faults that affect single messages.
var faultsOfMessages = []Faults{FaultLoss, FaultDuplicate, FaultDelay}

// allMessageFaults are all combinations, in the order in which a set names them.
func allMessageFaults() (all []messageFaultOf) {
	for _, f := range faultsOfMessages {
		for kind := range MessageKinds {
			all = append(all, messageFaultOf{f, kind})
		}
	}
	return all
}

// parseMessageFaults parses a word that messageFaultsLeftOut.words has written.
func parseMessageFaults(word string) (ms []messageFaultOf, ok bool) {
	fault, kinds, ok := strings.Cut(word, ".")
	but := false
	if f, rest, found := strings.Cut(word, butMark); found {
		fault, kinds, but = f, rest, true
	}
	f, known := faultOf(fault)
	if !ok || !known || !slices.Contains(faultsOfMessages, f) {
		return nil, false
	}
	named := strings.Split(kinds, ".")
	for _, name := range named {
		if !slices.Contains(messageNames[:], name) {
			return nil, false
		}
	}
	for kind, name := range messageNames {
		if slices.Contains(named, name) != but {
			ms = append(ms, messageFaultOf{f, kind})
		}
	}
	return ms, true
}

const butMark = ".but."

// words are the names of the set: loss.append.vote, or loss.but.append for all kinds but that one.
func (out messageFaultsLeftOut) words() (words []string) {
	for _, f := range faultsOfMessages {
		var in, but []string
		for kind, name := range messageNames {
			if out[messageFaultOf{f, kind}] {
				in = append(in, name)
			} else {
				but = append(but, name)
			}
		}
		switch {
		case len(in) == 0:
		case len(but) > 0 && len(but) < len(in):
			words = append(words, f.String()+butMark+strings.Join(but, "."))
		default:
			words = append(words, f.String()+"."+strings.Join(in, "."))
		}
	}
	return words
}

// omitMessageFaults sets the rates of the omitted message faults to zero.
func (k *Knobs) omitMessageFaults(out messageFaultsLeftOut) {
	for _, m := range allMessageFaults() {
		if !out[m] {
			continue
		}
		switch rates := &k.Kinds[m.kind]; m.fault {
		case FaultLoss:
			rates.Lost = 0
		case FaultDuplicate:
			rates.Duplicated = 0
		case FaultDelay:
			rates.Late = 0
		}
	}
}

// messageNames are the kinds of messages, as KindOf numbers them.
var messageNames = [MessageKinds]string{
	"vote", "vote-reply", "append", "append-reply", "forward", "forward-reply", "read", "timeout-now",
	"snapshot", "snapshot-reply", "other",
}

// MessageNames are the kinds of messages, as ParseDecisions takes them after loss, duplicate and delay.
func MessageNames() []string { return messageNames[:] }

// Faults of single messages have names, like other decisions: m1/2.append.17 means that the 17th AppendEntries from n1
// to n2 is dropped, duplicated or delayed. Each draws from its own random stream. A run has thousands of them, so they
// do not count as faults, and Options.Only keeps them all unless it names one.

// sourcesOfMessages is above the sources of all decisions on single messages, and below all other sources.
const sourcesOfMessages = -1 << 28

// MessageFaultOn returns the decision for the number-th message of a kind on a link.
func MessageFaultOn(from, to raft.NodeID, kind, number int) Decision {
	return Decision{Source: sourcesOfMessages - (int(from)<<16 | int(to)<<8 | kind + 1), Number: number}
}

// IsMessageFault reports whether a decision is about a single message.
func IsMessageFault(d Decision) bool { return d.Source < sourcesOfMessages }

func (d Decision) messageText() string {
	n := sourcesOfMessages - d.Source
	return fmt.Sprintf("m%d/%d.%s.%d", n>>16, n>>8&0xff, messageNames[n&0xff-1], d.Number)
}

// cutMessage parses a name that messageText has written. It returns the range of numbers unparsed.
func cutMessage(word string) (source int, numbers string, ok bool) {
	parts := strings.Split(strings.TrimPrefix(word, "m"), ".")
	if len(parts) != 3 {
		return 0, "", false
	}
	from, to, _ := strings.Cut(parts[0], "/")
	a, err1 := strconv.ParseUint(from, 10, 7)
	b, err2 := strconv.ParseUint(to, 10, 7)
	kind := slices.Index(messageNames[:], parts[1])
	if err1 != nil || err2 != nil || kind < 0 {
		return 0, "", false
	}
	return MessageFaultOn(raft.NodeID(a), raft.NodeID(b), kind, 0).Source, parts[2], true
}
