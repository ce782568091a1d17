package reference

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// The files of the reference, relative to the root of the repository.
const (
	resultsFile = "test/bench/reference.json"
	pageFile    = "docs/reference/performance.md"
	readmeFile  = "README.md"
	dayFile     = "docs/images/day.svg"
	stallFile   = "docs/images/stall.svg"
)

// generated matches a block of a page, with its markers.
var generated = regexp.MustCompile(`(?s)<!-- generated: ([a-z0-9-]+) -->\n.*?<!-- end -->\n`)

// missing replaces a block that lacks figures. Its old figures may be of another commit.
const missing = "These figures are missing: run `go run . reference` in `test/bench`.\n"

// blocks returns the text of a page's blocks by their names.
type blocks map[string]func() (string, error)

// Render returns the files of the reference by their names, with the prose of the pages below root. If figures are
// missing, it returns the files with all others, and an error.
func (r *Results) Render(root string) (files map[string][]byte, failed error) {
	files = map[string][]byte{}
	for name, all := range map[string]blocks{pageFile: r.pageBlocks(), readmeFile: r.readmeBlocks()} {
		page, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return nil, err
		}
		files[name], err = all.fill(page)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", name, err))
		}
	}
	// Without figures the charts are empty, because the old ones may be of another commit.
	files[dayFile], _ = r.report("day").DayChart()
	files[stallFile] = r.report("stall").StallChart(stall)
	return files, failed
}

// Write renders the pages below root, and writes the files below target.
func (r *Results) Write(root, target string) error {
	files, failed := r.Render(root)
	for name, text := range files {
		failed = errors.Join(failed, writeFile(target, name, text))
	}
	return failed
}

func (b blocks) fill(page []byte) (_ []byte, failed error) {
	unused := maps.Clone(b)
	page = generated.ReplaceAllFunc(page, func(old []byte) []byte {
		name := string(generated.FindSubmatch(old)[1])
		if unused[name] == nil {
			failed = errors.Join(failed, fmt.Errorf("block %s is unknown or repeated: remove its markers", name))
			return old
		}
		delete(unused, name)
		text, err := b[name]()
		if err != nil {
			text, failed = missing, errors.Join(failed, fmt.Errorf("block %s: %w", name, err))
		}
		return fmt.Appendf(nil, "<!-- generated: %s -->\n\n%s\n<!-- end -->\n", name, text)
	})
	for name := range unused {
		failed = errors.Join(failed, fmt.Errorf("block %s has no place: add its markers", name))
	}
	return page, failed
}

func (r *Results) pageBlocks() blocks {
	all := blocks{"machine": r.origin, "losses": r.lossTable}
	for _, t := range r.tables() {
		all[t.id] = func() (string, error) {
			rows, err := r.compare(t)
			if err != nil {
				return "", err
			}
			return t.markdown(rows) + "\n" + r.commands(rows), nil
		}
	}
	return all
}

func (r *Results) readmeBlocks() blocks {
	return blocks{
		"headlines":   r.headlines,
		"losses":      r.lossList,
		"stall-chart": func() (string, error) { return r.command("stall"), nil },
	}
}

func (r *Results) origin() (string, error) {
	m := r.Machine
	date, _, _ := strings.Cut(m.Time, "T")
	isBalsa := func(version string) bool { return strings.HasPrefix(version, "Balsa") }
	libraries := slices.DeleteFunc(slices.Clone(m.Versions), isBalsa)
	sentences := []string{
		fmt.Sprintf("The figures are of commit `%s`, built with %s, and were measured on %s.", r.Commit, m.Go, date),
		fmt.Sprintf("The machine has %d cores (%s), and runs %s.", m.Cores, m.CPU, m.OS),
		fmt.Sprintf("On its disk, a write of 4 KiB with its fsync takes %s ms.", report.Number(m.SyncUs/1e3)),
		fmt.Sprintf("The other systems are etcd %s, `%s`.", r.Etcd, strings.Join(libraries, "`, `")),
	}
	return wrap(strings.Join(sentences, " "), ""), nil
}

// commands states how the figures of some rows were measured.
func (r *Results) commands(rows []comparison) string {
	var experiments, lines []string
	for _, c := range rows {
		if !slices.Contains(experiments, c.experiment) {
			experiments = append(experiments, c.experiment)
			lines = append(lines, r.command(c.experiment))
		}
	}
	return strings.Join(lines, "")
}

func (r *Results) command(experiment string) string {
	text := fmt.Sprintf("Measured with `go run . %s`.", r.Experiments[experiment].Arguments)
	if roundsOf(experiment) == costlyRounds {
		text += " This is a single round, because more are too costly."
	}
	return wrap(text, "")
}

func roundsOf(experiment string) int {
	return Experiments[slices.IndexFunc(Experiments, func(e Experiment) bool { return e.Name == experiment })].Rounds
}

// headlines is the README's table. It compares each row with its best rival.
func (r *Results) headlines() (string, error) {
	lines := [][]string{{"", "Compared with", "Its figure", "Balsa", "Ratio"}}
	var all []comparison
	for _, t := range headlineTables {
		rows, err := r.compare(t)
		if err != nil {
			return "", err
		}
		for _, c := range rows {
			rival := c.base()
			lines = append(lines, []string{c.label, rival.title, c.cell(rival), c.cell(c.own), c.ratioCell(rival)})
		}
		all = append(all, rows...)
	}
	return markdownTable(lines, 2) + "\n" + r.commands(all), nil
}

// CheckSelectors fails if a table needs a figure of an experiment that the results lack.
func (r *Results) CheckSelectors(e Experiment) (failed error) {
	for _, t := range slices.Concat(r.tables(), headlineTables) {
		t.rows = slices.DeleteFunc(slices.Clone(t.rows), func(at row) bool { return at.experiment != e.Name })
		_, err := r.compare(t)
		failed = errors.Join(failed, err)
	}
	return failed
}
