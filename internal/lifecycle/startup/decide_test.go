package startup

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// table returns the rows of a section of the manual's page, without the headers.
func table(t *testing.T, heading string) (rows [][]string) {
	page, err := os.ReadFile("../../../docs/internals/startup.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(strings.ReplaceAll(string(page), "`", ""), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		if cells := strings.Split(line, "|"); strings.HasPrefix(line, "| ") {
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			rows = append(rows, cells[1:])
		}
	}
	return slices.DeleteFunc(rows[1:], func(row []string) bool { return row[0] == "State" })
}

func firstColumn(rows [][]string) (all []string) {
	for _, row := range rows {
		all = append(all, strings.Split(row[0], ", ")...)
	}
	return all
}

// allSettings returns each combination, with its words in the table.
func allSettings() map[Settings][]string {
	all := map[Settings][]string{}
	for _, mode := range []Mode{ModeNew, ModeExisting, ModeJoin} {
		for bits := range 256 {
			words := []string{"", string(mode)}
			for i, flag := range []string{"--force-new-cluster", "--backup-auto-restore", "--auto-replace",
				"restarted", "OpenHost", "placeholder", "--replica", "--unsafe-bootstrap"} {
				if bits>>i&1 == 1 {
					words = append(words, flag)
				} else {
					words = append(words, "no "+flag)
				}
			}
			is := func(bit int) bool { return bits>>bit&1 == 1 }
			all[Settings{mode, is(0), is(1), is(2), is(3), is(4), is(5), is(6), is(7), 0}] = words
		}
	}
	return all
}

func (d Decision) cells() string {
	action := string(d.Action)
	if d.Action == Exit || d.Limit > 0 {
		action = fmt.Sprint("exit ", d.Condition.ExitCode())
	}
	if d.Limit > 0 {
		action += fmt.Sprint(" after ", d.Limit)
	}
	return action + " | " + string(d.Condition)
}

// TestDecisionTable compares Decide with the manual, for every input.
func TestDecisionTable(t *testing.T) {
	long.Sweep(t)
	rows, states := table(t, "Decision table"), table(t, "Directories")
	for _, kinds := range []map[datadir.Kind]condition.Kind{blocked, stops} {
		for kind := range kinds {
			if !slices.Contains(firstColumn(states), string(kind)) {
				t.Errorf("the page lacks the state %q", kind)
			}
		}
	}
	has := func(cell, word string) bool { return cell == "" || slices.Contains(strings.Split(cell, ", "), word) }
	used, responses := map[int]bool{}, firstColumn(table(t, "Peers"))
	for _, state := range states { // its name and, if no member runs in it, its group, exit code and condition
		for settings, words := range allSettings() {
			for _, peers := range responses {
				i := slices.IndexFunc(rows, func(row []string) bool {
					lacks := func(word string) bool { return !slices.Contains(words, word) }
					return (has(row[0], state[0]) || has(row[0], state[1])) && has(row[2], peers) &&
						!slices.ContainsFunc(strings.Split(row[1], ", "), lacks)
				})
				d := Decide(datadir.Kind(state[0]), settings, Unasked)
				if d.Action == Ask {
					d = Decide(datadir.Kind(state[0]), settings, Peers(peers))
				}
				want := "no row"
				if used[i] = true; i >= 0 && rows[i][4] == "its own" {
					want = strings.Replace(rows[i][3], "exit", "exit "+state[2], 1) + " | " + state[3]
				} else if i >= 0 {
					want = rows[i][3] + " | " + rows[i][4]
				}
				if d.cells() != want {
					t.Errorf("%s, %+v, %s: got %q, the manual has %q", state[0], settings, peers, d.cells(), want)
				}
			}
		}
	}
	for i, row := range rows {
		if !used[i] {
			t.Errorf("no input reaches the row %q", row)
		}
	}
}
