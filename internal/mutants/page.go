package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// page is the report. It keeps the results from one run to the next.
type page struct{ rows map[string]*row }

// row says what has failed in each of the three ways to try a fault. A field is empty if the fault was not tried
// in that way.
type row struct{ tests, seeds, blind string }

func (r *row) cell(o options) *string {
	switch {
	case o.tests:
		return &r.tests
	case o.blind:
		return &r.blind
	}
	return &r.seeds
}

func (p *page) row(name string) *row {
	if p.rows[name] == nil {
		p.rows[name] = &row{}
	}
	return p.rows[name]
}

const (
	columns    = 7 // mutant, disaster, test, seeds, check, and blind: seeds, check
	columnsOwn = 3 // mutant, disaster, test: of rooms that the simulator does not run
)

func readPage(name string) (*page, error) {
	p := &page{rows: map[string]*row{}}
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	for line := range strings.Lines(string(b)) {
		cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), "|")
		if len(cells) != columns && len(cells) != columnsOwn || !strings.HasPrefix(cells[0], " `") {
			continue
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		r := p.row(strings.Trim(cells[0], "`"))
		r.tests = cells[2]
		if len(cells) == columns {
			r.seeds, r.blind = joinCells(cells[3], cells[4]), joinCells(cells[5], cells[6])
		}
	}
	return p, err
}

func joinCells(n, check string) string {
	if check == "" {
		return n
	}
	return n + " | " + check
}

func (p *page) write(name string) error {
	var b strings.Builder
	b.WriteString(introduction)
	b.WriteString(unseenText())
	b.WriteString(p.summary())
	for _, r := range rooms {
		fmt.Fprintf(&b, "\n## %s\n\n| fault | what it could do | test |", r.name)
		if r.simulated {
			b.WriteString(" seeds | check | clients alone: seeds | check |\n|---|---|---|---|---|---|---|\n")
		} else {
			b.WriteString("\n|---|---|---|\n")
		}
		for i := range mutants {
			if m := &mutants[i]; m.room() == r {
				b.WriteString(p.line(m))
			}
		}
	}
	return os.WriteFile(name, []byte(b.String()), 0o644)
}

func (p *page) line(m *mutant) string {
	r := p.row(m.name)
	own := fmt.Sprintf("| `%s` | %s | %s |", m.name, m.disaster, r.tests)
	if !m.room().simulated {
		return own + "\n"
	}
	return fmt.Sprintf("%s %s | %s |\n", own, twoCells(r.seeds), twoCells(r.blind))
}

func twoCells(result string) string {
	if strings.Contains(result, " | ") {
		return result
	}
	return result + " | "
}

func (p *page) summary() string {
	count := func(of func(*row) string) (killed, tried int) {
		for i := range mutants {
			switch r := of(p.row(mutants[i].name)); {
			case r == "" || strings.HasPrefix(r, survives) && isUnseen(mutants[i].name):
			case strings.HasPrefix(r, survives):
				tried++
			default:
				killed, tried = killed+1, tried+1
			}
		}
		return killed, tried
	}
	tests, ofTests := count(func(r *row) string { return r.tests })
	seeds, ofSeeds := count(func(r *row) string { return r.seeds })
	blind, ofBlind := count(func(r *row) string { return r.blind })
	return "\n" + flow(fmt.Sprintf("Of %d faults tests catch %d of %d that were tried. Of the others than those %d, "+
		"random seeds catch %d of %d that were tried, and clients alone %d of %d.",
		len(mutants), tests, ofTests, len(unseen), seeds, ofSeeds, blind, ofBlind), "")
}

// lineMax is how long a line of the page's text may be.
const lineMax = 115

// flow returns a paragraph in lines of at most lineMax letters. All lines but the first begin with indent.
func flow(paragraph, indent string) string {
	var b strings.Builder
	length := 0
	for i, word := range strings.Fields(paragraph) {
		switch {
		case i == 0:
		case length+1+len(word) > lineMax:
			b.WriteString("\n" + indent)
			length = len(indent)
		default:
			b.WriteByte(' ')
			length++
		}
		b.WriteString(word)
		length += len(word)
	}
	return b.String() + "\n"
}

const introduction = `# Mutants

This page shows rules that were broken on purpose, and what noticed it. Each time one line was changed, in a copy of
the source. The faults themselves are in the tables of internal/mutants, and a
test checks that each of them can still be planted. To measure again:

    go run ./internal/mutants -again -tests
    go run ./internal/mutants -again -seeds 2000
    go run ./internal/mutants -again -seeds 2000 -blind

With ` + "`-only server,raft/read.go`" + ` it tries some of the faults,
with ` + "`-run Members`" + ` only some of the tests.

- *test* is the first test that fails. Those of raft, host, wal and snapshot are tried together. The simulator runs
  only these four. So a fault in any other package can be noticed only by that package's own tests.
- *seeds* is how many random seeds of the simulator it takes, from 1 on. *check* is what fires then: the property that
  does not hold, or the assertion.
- *clients alone*: the same without assertions, and without what the simulator knows of the members. What is left is
  what clients see: histories that are not linearizable, commands that are executed twice or were said not to be, and
  no answer when nothing is wrong any more.

A fault with an empty cell was not tried. **none** of N says that N seeds have not noticed the fault. With clients
alone a fault had seven seconds, which is some 90 seeds; with more seeds more faults would be noticed. To try these
faults again:

    go run ./internal/mutants -survivors -seeds 2000

One fault is not in the table, because nobody could observe it: that a leader takes back a joint configuration which is
committed. To see why, suppose that leader A of term t goes from the committed joint configuration back to the old
voters. That would do harm if another leader B went on to the new voters alone. But only one of the two can commit
anything more:

- A begins a change only once it has committed an entry of term t, and then the joint configuration was in force. So a
  majority of the new voters, and a majority of the old, are in term t and have that entry.
- Suppose that B went on in a term before t. Then B commits nothing any more. It is not elected again either: its log
  is too short for a majority of the new voters.
- Suppose that B goes on in a later term. Then B was elected in the joint configuration, so by a majority of the old
  voters, too, and has all that A has committed with the old voters. Before B goes on, a majority of the old voters has
  an entry of B's term. So A's log is too short for them.

For the same reason it is safe to go on to the new voters: exchange old and new in the proof. The rule stays all the
same, because a change that is committed must be made. ` + "`raft.TestCommittedJointConfigurationIsLeft`" + ` holds it.
`
