package play

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/guided"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// Run fully determines a run. A link to a run encodes it.
type Run struct {
	Seed uint64 `json:"seed"`
	// Calm disables automatic faults and client calls.
	Calm bool `json:"calm,omitempty"`
	// Members is the number of members in a calm run.
	Members int `json:"members,omitempty"`
	// Flags are the simulator's flags for any other run, as a failure prints them.
	Flags string `json:"flags,omitempty"`
	// Deeds are the user's actions, ordered by step.
	Deeds []Deed `json:"deeds,omitempty"`
	// Story is the script that narrates and drives a calm run.
	Story *Story `json:"story,omitempty"`
}

// Deed is an action that is performed after a step.
type Deed struct {
	Step uint64 `json:"step"`
	Do   string `json:"do"`
}

// open starts the run.
func (r Run) open(trace io.Writer) (source, error) {
	if r.Calm {
		if r.Members < 1 {
			return nil, errors.New("a cluster needs at least one member")
		}
		return guided.StartCalm(plan.Options{Seed: r.Seed, Members: r.Members, Trace: trace})
	}
	o, err := options(strings.Fields(r.Flags))
	if err != nil {
		return nil, err
	}
	o.Seed, o.Trace = r.Seed, trace
	return guided.Start(o)
}

// Parse extracts the run from the replay command that a failure prints, or from a part of it: go test ./sim -run Seeds
// -seed=6 -members=3 -v, or balsa sim replay 6 --members=3.
func Parse(text string) (r Run, err error) {
	var flags []string
	found := false
	words := strings.Fields(text)
	for i := 0; i < len(words); i++ {
		word := strings.TrimLeft(words[i], "-")
		name, value, _ := strings.Cut(word, "=")
		isFlag := word != words[i]
		switch {
		case isFlag && name == "run":
			i++ // go test's own flag: skip its value
		case isFlag && (name == "v" || name == "all"):
		case isFlag && name != "seed":
			flags = append(flags, word)
		case isFlag || !found && isNumber(word):
			if !isFlag {
				value = word
			}
			if r.Seed, err = strconv.ParseUint(value, 10, 64); err != nil {
				return r, fmt.Errorf("%q is not a seed", value)
			}
			found = true
		}
	}
	if !found {
		return r, errors.New("no seed given: write -seed=6, or paste what the failing run printed")
	}
	if _, err = options(flags); err != nil {
		return r, err
	}
	r.Flags = strings.Join(flags, " ")
	return r, nil
}

func isNumber(word string) bool {
	_, err := strconv.ParseUint(word, 10, 64)
	return err == nil
}

// options parses the flags that go test ./sim and balsa sim replay share. Leading dashes are optional.
func options(flags []string) (o plan.Options, err error) {
	for _, flag := range flags {
		name, value, _ := strings.Cut(strings.TrimLeft(flag, "-"), "=")
		switch name {
		case "members":
			o.Members, err = strconv.Atoi(value)
		case "duration":
			o.Duration, err = time.ParseDuration(value)
		case "faults":
			o.Faults, err = plan.ParseFaults(value)
		case "workload":
			o.Workload = value
		case "without":
			o.Without, err = plan.ParseDecisions(value)
		case "only":
			o.Only, err = plan.ParseDecisions(value)
		case "add":
			o.Add, err = plan.ParseAdded(value)
		default:
			err = errors.New("unknown flag")
		}
		if err != nil {
			return o, fmt.Errorf("%s: %w", flag, err)
		}
	}
	return o, o.Check()
}
