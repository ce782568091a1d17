package reference

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// Results are the figures of all rounds, of one version of the product on one machine.
type Results struct {
	Commit      string // at which the first experiment was measured
	Code        string // see ProductCode
	Etcd        string // the server's version
	Machine     report.Machine
	Experiments map[string]Measured `json:",omitempty"`
}

// Measured is a complete run of an experiment.
type Measured struct {
	Arguments string
	Seconds   int // that the run took
	Rows      []*report.Row
}

// Has reports whether an experiment was measured with its current arguments.
func (r *Results) Has(e Experiment) bool { return r.Experiments[e.Name].Arguments == e.Arguments() }

// Set replaces the figures of an experiment. It rounds them to four digits, which keeps the file small.
func (r *Results) Set(e Experiment, rows []*report.Row, took time.Duration) {
	for _, row := range rows {
		for _, values := range row.Values {
			for i, v := range values {
				values[i], _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 4, 64), 64)
			}
		}
	}
	if r.Experiments == nil {
		r.Experiments = map[string]Measured{}
	}
	r.Experiments[e.Name] = Measured{Arguments: e.Arguments(), Seconds: int(took.Seconds()), Rows: rows}
}

func (r *Results) report(experiment string) *report.Report {
	return &report.Report{Rows: r.Experiments[experiment].Rows}
}

// Read reads the results below the root of a repository. They are empty if there are none.
func Read(root string) (*Results, error) {
	r := &Results{}
	text, err := os.ReadFile(filepath.Join(root, resultsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("read %s: %w: restore it from git, or delete it", resultsFile, err)
	}
	return r, nil
}

// Save writes the results below root, with a line for each row.
func (r *Results) Save(root string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	text = bytes.ReplaceAll(text, []byte(`{"Section":`), []byte("\n"+`{"Section":`))
	return writeFile(root, resultsFile, append(text, '\n'))
}

// writeFile replaces a file atomically, so that an interruption loses no earlier results.
func writeFile(root, name string, text []byte) error {
	name = filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(name+".tmp", text, 0o644); err != nil {
		return err
	}
	return os.Rename(name+".tmp", name)
}

// IsCode reports whether a file of the repository can affect a measurement.
func IsCode(name string) bool {
	isText := strings.HasSuffix(name, ".md") || strings.HasPrefix(name, "docs/")
	return !isText && name != resultsFile
}

// ProductCode returns a hash of the product's code, given the output of "git ls-tree -r". A change to the manual, to a
// test or to bench keeps the hash, and so keeps the results valid.
func ProductCode(tree string) string {
	hash := sha256.New()
	for line := range strings.Lines(tree) {
		line = strings.TrimSpace(line)
		_, name, _ := strings.Cut(line, "\t")
		isTest := strings.HasSuffix(name, "_test.go") || strings.Contains(name, "testdata/")
		if IsCode(name) && !isTest && !strings.HasPrefix(name, "test/bench/") {
			fmt.Fprintln(hash, line)
		}
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil))
}
