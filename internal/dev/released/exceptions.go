package released

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"testing"
)

//go:embed exceptions.txt
var exceptionsText string

// Check names one comparison of the current code with the latest release.
type Check string

const (
	// The texts that Hold compares. Each is recorded as NAME.txt.

	Commands Check = "commands" // commands, flags and their defaults
	Exits    Check = "exits"    // exit codes
	Routes   Check = "routes"   // gRPC methods and HTTP paths

	// What the release's manual shows.

	API          Check = "api"
	Programs     Check = "programs"
	Examples     Check = "examples"
	CommandLines Check = "command-lines"
	Settings     Check = "settings"
	Procedures   Check = "procedures"
)

var checks = []Check{Commands, Exits, Routes, API, Programs, Examples, CommandLines, Settings, Procedures}

// exception is a line of exceptions.txt.
type exception struct {
	check   Check
	pattern string
	step    string
}

func (e exception) matches(broken string) bool {
	prefix, isPrefix := strings.CutSuffix(e.pattern, "*")
	return broken == e.pattern || isPrefix && strings.HasPrefix(broken, prefix)
}

func parseExceptions(text string) (all []exception, _ error) {
	var step string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		key, value, _ := strings.Cut(line, ": ")
		switch {
		case strings.HasPrefix(line, "#"):
		case line == "":
			step = ""
		case key == "step":
			step = value
		case !slices.Contains(checks, Check(key)):
			return nil, fmt.Errorf(`exceptions.txt: start %q with "step: ", or with one of the checks %v`, line, checks)
		case step == "":
			return nil, fmt.Errorf(`exceptions.txt: start the paragraph of %q with "step: "`, line)
		default:
			all = append(all, exception{Check(key), value, step})
		}
	}
	return all, nil
}

// Report takes all breaks that a check has found. It fails the test for each one that exceptions.txt lacks, and for
// each exception of the check that matches none.
func Report(t testing.TB, check Check, breaks []string) {
	t.Helper()
	exceptions, err := parseExceptions(exceptionsText)
	if err != nil {
		t.Fatal(err)
	}
	unexpected, stale := compare(exceptions, check, breaks)
	const file = "internal/dev/released/exceptions.txt"
	if len(unexpected) > 0 {
		t.Errorf("this worked in %s. Restore it, or add an upgrade step to CHANGELOG.md and a line to %s:\n%s",
			Latest(t).Name, file, strings.Join(unexpected, "\n"))
	}
	if len(stale) > 0 {
		t.Errorf("these lines match no break. Delete them from %s:\n%s", file, strings.Join(stale, "\n"))
	}
}

// compare returns the breaks without an exception and the exceptions without a break, as lines of exceptions.txt.
func compare(exceptions []exception, check Check, breaks []string) (unexpected, stale []string) {
	left := slices.Clone(breaks)
	for _, e := range exceptions {
		if e.check != check {
			continue
		}
		if !slices.ContainsFunc(breaks, e.matches) {
			stale = append(stale, fmt.Sprintf("%s: %s", check, e.pattern))
		}
		left = slices.DeleteFunc(left, e.matches)
	}
	for _, broken := range left {
		unexpected = append(unexpected, fmt.Sprintf("%s: %s", check, broken))
	}
	return unexpected, stale
}

// Hold checks that today still has each line of a text that was recorded from the latest release. New lines may be
// added.
func Hold(t testing.TB, check Check, today []string) {
	t.Helper()
	name := string(check) + ".txt"
	if Recording() != "" {
		Record(t, name, strings.Join(today, "\n")+"\n")
		return
	}
	recorded := strings.Split(strings.TrimSuffix(Latest(t).Text(t, name), "\n"), "\n")
	Report(t, check, slices.DeleteFunc(recorded, func(line string) bool { return slices.Contains(today, line) }))
}
