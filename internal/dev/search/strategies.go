package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/checkout"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

const (
	testRound = "bash internal/dev/search/round test "
	fuzzRound = "bash internal/dev/search/round fuzz "
	drills    = testRound + "cmd/balsa/internal/drill"
)

// strategy is one way to look for faults. Its tests store each failure in testdata, where the gate finds it.
type strategy struct {
	name  string
	share int // of the time, in percent
	// round returns a command that ends within about a minute, and tries seeds from first on.
	round func(number int, first uint64) string

	rounds int
	spent  time.Duration
}

func (s *strategy) usage() time.Duration { return s.spent / time.Duration(s.share) }

// strategies gives every choice that rotates a random start, so that short searches cover them all over time.
func strategies(seed uint64) ([]*strategy, error) {
	fuzzTargets, err := findInTests(`^func Fuzz[[:alnum:]_]*`)
	if err != nil {
		return nil, err
	}
	properties, err := findInTests(`rapid\.Check`)
	if err != nil {
		return nil, err
	}
	start := int(seed % 100_003)
	return []*strategy{
		{name: "simulator", share: 20, round: func(number int, first uint64) string {
			return simulatorRound("", 50, number, first)
		}},
		{name: "workloads", share: 20, round: func(number int, first uint64) string {
			return simulatorRound(plan.Workloads[(start+number)%len(plan.Workloads)], 12, number, first)
		}},
		{name: "drills", share: 25, round: func(_ int, first uint64) string {
			const etcdutl = `"$(bash test/conformance/build.sh etcdutl-3.7)/etcdutl-3.7"`
			return fmt.Sprintf("%s -test.run='^TestDrills$' -keep -seed=%d -duration=30s -etcdutl=%s",
				drills, first, etcdutl)
		}},
		{name: "sites", share: 5, round: func(_ int, first uint64) string {
			return fmt.Sprintf("LONG_TESTS=1 %s -test.run='^TestSites$' -keep -seed=%d -seeds=8", drills, first)
		}},
		{name: "fuzz", share: 25, round: func(number int, _ uint64) string {
			target := fuzzTargets[(start+number)%len(fuzzTargets)]
			return fuzzRound + target.dir + " " + strings.TrimPrefix(target.text, "func ")
		}},
		{name: "adapter", share: 3, round: func(_ int, first uint64) string {
			return fmt.Sprintf("FIRST_SEED=%d SEEDS=10 %s -test.run='^TestDifferentialSeeds$' -keep",
				first, testRound+"hashicorp")
		}},
		{name: "properties", share: 2, round: func(number int, first uint64) string {
			dir := properties[number%len(properties)].dir
			return fmt.Sprintf("RAPID_SEED=%d RAPID_CHECKS=2000 %s", first, testRound+dir)
		}},
	}, nil
}

// simulatorRound also compares two runs of each seed in every fifth round.
func simulatorRound(workload string, seeds, number int, first uint64) string {
	return fmt.Sprintf("%s -test.run='^TestSeeds$' -keep -workload=%s -first=%d -seeds=%d -twice=%t",
		testRound+"sim", workload, first, seeds, number%5 == 4)
}

// match is a text in the tests of a package.
type match struct{ dir, text string }

// findInTests returns the matches of an extended regular expression. It fails if there is none.
func findInTests(expression string) (all []match, err error) {
	out, err := checkout.Output("", "git", "grep", "--untracked", "--only-matching", "--no-line-number", "--no-color",
		"-E", expression, "--", "*_test.go", ":!*/testdata/*")
	for line := range strings.Lines(out) {
		file, text, _ := strings.Cut(strings.TrimSpace(line), ":")
		all = append(all, match{path.Dir(file), text})
	}
	return slices.Compact(all), err
}
