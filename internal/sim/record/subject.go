package record

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/balsa-raft/balsa/raft"
)

// Subject is what a failure concerns. It selects the events of the failure's trail. Each list is ordered by relevance.
type Subject struct {
	Members []raft.NodeID
	Entries []EntryAt
	Terms   []raft.Term
	Keys    []int    // register keys
	Values  []uint64 // register values, each of which is written once in a run

	call *Call
}

// EntryAt is a log position. A term of zero means any term.
type EntryAt struct {
	Index raft.Index
	Term  raft.Term
}

// SubjectOf derives a failure's subject from the types of its format arguments. A term that follows an index is that
// entry's term.
func SubjectOf(args []any) (s Subject) {
	for n := 0; n < len(args); n++ {
		switch a := args[n].(type) {
		case raft.Index:
			at := EntryAt{Index: a}
			if n+1 < len(args) {
				if t, ok := args[n+1].(raft.Term); ok {
					at.Term = t
					n++
				}
			}
			s.addEntry(at)
		default:
			s.add(a)
		}
	}
	return s
}

func (s *Subject) add(arg any) {
	switch a := arg.(type) {
	case raft.NodeID:
		if a != 0 {
			s.Members = addNew(s.Members, a)
		}
	case raft.Term:
		if a != 0 {
			s.Terms = addNew(s.Terms, a)
		}
	case hasSubject:
		s.join(a.Subject())
	case error:
		s.parse(a.Error())
	case Mention:
		s.parse(string(a))
	case WriteOf:
		s.Values = addNew(s.Values, uint64(a))
	}
}

// hasSubject is a value that knows its own subject.
type hasSubject interface{ Subject() Subject }

func (s *Subject) join(more Subject) {
	for _, id := range more.Members {
		s.add(id)
	}
	for _, at := range more.Entries {
		s.addEntry(at)
	}
	for _, key := range more.Keys {
		s.Keys = addNew(s.Keys, key)
	}
	for _, value := range more.Values {
		s.Values = addNew(s.Values, value)
	}
	if more.call != nil {
		s.call = more.call
	}
}

// parse adds the members, terms and entries that an error's text names. Members' errors have no structured form.
func (s *Subject) parse(text string) {
	// Not a regular expression: package regexp would add 100 kB to the playground's download.
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	word := func(i int) string {
		if i < len(words) {
			return words[i]
		}
		return ""
	}
	number := func(word string) uint64 {
		n, err := strconv.ParseUint(word, 10, 64)
		if err != nil {
			return 0 // names nothing
		}
		return n
	}
	for i := 0; i < len(words); i++ {
		next := number(word(i + 1))
		switch id, isMember := strings.CutPrefix(words[i], "n"); {
		case isMember:
			s.add(raft.NodeID(number(id)))
		case words[i] == "term":
			s.add(raft.Term(next))
		case words[i] == "entry" && next != 0 && word(i+2) == "of" && word(i+3) == "term":
			s.addEntry(EntryAt{raft.Index(next), raft.Term(number(word(i + 4)))})
			i += 4
		case words[i] == "entry":
			s.addEntry(EntryAt{Index: raft.Index(next)})
		}
	}
}

func (s *Subject) addEntry(at EntryAt) {
	if at.Index != 0 {
		s.Entries = addNew(s.Entries, at)
	}
}

func addNew[T comparable](list []T, one T) []T {
	if slices.Contains(list, one) {
		return list
	}
	return append(list, one)
}

// Mention is a string argument of a failure that is searched for members, entries and terms, as errors are.
type Mention string

// WriteOf marks an argument of a failure as the value of a write.
type WriteOf uint64
