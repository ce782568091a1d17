package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Added is a fault injected in addition to those that the seed chooses.
type Added struct {
	Fault  Faults        // a fault that targets a member: see Addable
	Member raft.NodeID   // starts at 1; IDs above the last server's wrap around
	At     time.Duration // simulated time; no effect once all faults are healed
}

// String returns the fault as ParseAdded reads it: power.n2@2.5s.
func (a Added) String() string { return fmt.Sprintf("%v.n%d@%v", a.Fault, a.Member, a.At) }

const (
	addedMax       = 1000
	AddedMemberMax = 2 * membersMax // with spares
)

// Addable returns the names of the faults that can be added. That excludes faults of single messages, and faults that
// only accompany others.
func Addable() (names []string) {
	for _, f := range FaultsOfMembers {
		names = append(names, f.String())
	}
	return names
}

// ParseAdded reads faults as String writes them, separated by commas.
func ParseAdded(text string) (all []Added, err error) {
	for _, word := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' }) {
		a, ok := parseAdded(word)
		if !ok {
			return nil, fmt.Errorf("sim: %q is not a fault that can be added: write power.n2@2.5s for one that hits "+
				"n2 after 2.5 s; the faults are %s",
				word, strings.Join(Addable(), ", "))
		}
		all = append(all, a)
	}
	return all, checkAdded(all)
}

func parseAdded(word string) (a Added, ok bool) {
	what, at, ok := strings.Cut(word, "@")
	name, member, ok2 := strings.Cut(what, ".n")
	id, err := strconv.ParseUint(member, 10, 8)
	if !ok || !ok2 || err != nil || !slices.Contains(Addable(), name) {
		return a, false
	}
	a.Fault, _ = faultOf(name)
	a.Member = raft.NodeID(id)
	a.At, err = time.ParseDuration(at)
	return a, err == nil
}

func checkAdded(all []Added) error {
	if len(all) > addedMax {
		return fmt.Errorf("sim: %d added faults exceed the limit of %d", len(all), addedMax)
	}
	for _, a := range all {
		if a.Member < 1 || a.Member > AddedMemberMax || a.At < 0 || !slices.Contains(Addable(), a.Fault.String()) {
			return fmt.Errorf("sim: the fault %v cannot be added: the member must be n1 to n%d,"+
				" the time not negative, and the fault one of %s", a, AddedMemberMax, strings.Join(Addable(), ", "))
		}
	}
	return nil
}
