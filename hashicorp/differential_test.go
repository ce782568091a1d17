package hashicorp_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// The differential tests run a scenario on hashicorp/raft and on the adapter, and compare what the application sees.
// The only differences allowed are those in the guide's table, with the values that it gives.

const guide = "../docs/embed/from-hashicorp.md"

type observed struct{ what, value string }

// see records an observation of the application. what is the first cell of its row in the guide, if it has one.
func (c *cluster) see(what string, value any) {
	if err, ok := value.(error); ok || value == nil {
		value = errorName(err)
	}
	c.seen = append(c.seen, observed{what, fmt.Sprint(value)})
}

// errorName uses == for hashicorp/raft's errors, as applications do.
func errorName(err error) string {
	for name, known := range map[string]error{
		"nil": nil, "ErrNotLeader": raft.ErrNotLeader, "ErrLeadershipLost": raft.ErrLeadershipLost,
		"ErrRaftShutdown": raft.ErrRaftShutdown, "ErrCantBootstrap": raft.ErrCantBootstrap,
		"ErrEnqueueTimeout": raft.ErrEnqueueTimeout, "ErrNothingNewToSnapshot": raft.ErrNothingNewToSnapshot,
		"ErrLeadershipTransferInProgress": raft.ErrLeadershipTransferInProgress,
	} {
		if err == known {
			return name
		}
	}
	for name, known := range map[string]error{
		"ErrRejected": balsa.ErrRejected, "ErrTooLarge": balsa.ErrTooLarge,
		"ErrUnsupportedVersion": balsa.ErrUnsupportedVersion,
	} {
		if errors.Is(err, known) {
			return "balsa." + name
		}
	}
	return "error"
}

// guideTable returns the cells of the rows in a section of the guide, without the header.
func guideTable(t *testing.T, heading string) (rows [][]string) {
	text, err := os.ReadFile(guide)
	is(t, err, nil)
	_, section, found := strings.Cut(string(text), "\n## "+heading+"\n")
	is(t, found, true)
	section, _, _ = strings.Cut(section, "\n#")
	for _, row := range regexp.MustCompile(`(?m)^\| (.*) \|$`).FindAllStringSubmatch(section, -1)[1:] {
		rows = append(rows, strings.Split(row[1], " | "))
	}
	return rows
}

// differences has the value on hashicorp/raft and on the adapter, by case.
type differences map[string][2]string

func allowedDifferences(t *testing.T) differences {
	allowed := differences{}
	for _, cells := range guideTable(t, "Differences in behavior") {
		allowed[cells[0]] = [2]string{strings.Trim(cells[1], "`"), strings.Trim(cells[2], "` |")}
	}
	return allowed
}

// compare runs a scenario on both libraries. It deletes the differences that it has confirmed from allowed.
func compare(t *testing.T, allowed differences, scenario func(*testing.T, *cluster)) {
	var seen [2][]observed
	for i, name := range []string{"hashicorp", "balsa"} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, i == 1, func(t *testing.T, c *cluster) {
				defer func() { seen[i] = c.seen }()
				scenario(t, c)
			})
		})
	}
	for i := range min(len(seen[0]), len(seen[1])) {
		theirs, ours := seen[0][i], seen[1][i]
		is(t, ours.what, theirs.what)
		want, listed := allowed[ours.what]
		delete(allowed, ours.what)
		if got := [2]string{theirs.value, ours.value}; listed && got != want {
			t.Errorf("%s: hashicorp/raft and the adapter give %q, but the guide says %q", ours.what, got, want)
		} else if !listed && theirs != ours {
			t.Errorf("%s: hashicorp/raft gives\n%s\nand the adapter\n%s", ours.what, theirs.value, ours.value)
		}
	}
	is(t, len(seen[1]), len(seen[0]))
}

func TestDifferentialScenarios(t *testing.T) {
	allowed, ran := allowedDifferences(t), 0
	scenarios := maps.Clone(scenarios)
	maps.Copy(scenarios, fsmScenarios)
	maps.Copy(scenarios, diskScenarios)
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) { ran++; compare(t, allowed, scenario) })
	}
	if ran == len(scenarios) && len(allowed) > 0 {
		t.Errorf("no scenario shows these rows of the guide: %q", allowed)
	}
}
