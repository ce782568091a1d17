package reference

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

const root = "../../../.."

func committed(t *testing.T) *Results {
	r, err := Read(root)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestCommittedFiles: nobody has edited a generated figure, and each row selects one.
func TestCommittedFiles(t *testing.T) {
	files, err := committed(t).Render(root)
	if err != nil {
		t.Error(err)
	}
	for name, want := range files {
		got, err := os.ReadFile(filepath.Join(root, name))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s differs from %s (%v): run go run . reference -render", name, resultsFile, err)
		}
	}
}

// TestCommittedRounds: the README has figures of five rounds, and the reference of three, unless it says why not.
func TestCommittedRounds(t *testing.T) {
	r := committed(t)
	for _, e := range Experiments {
		if !r.Has(e) {
			t.Fatalf("experiment %s was not measured with %q: run go run . reference", e, e.Arguments())
		}
	}
	for _, table := range r.tables() {
		rows, _ := r.compare(table)
		isExcused := strings.Contains(r.commands(rows), "costly")
		for _, c := range rows {
			isCharted := c.experiment == "day" || c.experiment == "stall"
			if c.fewestRounds() < usualRounds && !isExcused || c.fewestRounds() < readmeRounds && isCharted {
				t.Errorf("%s, %s: %d rounds", table.id, c.label, c.fewestRounds())
			}
			if isExcused && len(c.others) > 0 {
				t.Errorf("%s, %s: a single round could put a loss into the README", table.id, c.label)
			}
		}
	}
	for _, table := range headlineTables {
		rows, _ := r.compare(table)
		for _, c := range rows {
			if c.fewestRounds() < readmeRounds {
				t.Errorf("README, %s: %d rounds", c.label, c.fewestRounds())
			}
		}
	}
}

func TestMissingFigure(t *testing.T) {
	r := committed(t)
	delete(r.Experiments, "tls")
	files, err := r.Render(root)
	if err == nil || !strings.Contains(err.Error(), "experiment tls has no") {
		t.Errorf("got %v", err)
	}
	if got := bytes.Count(files[pageFile], []byte(missing)); got != 2 {
		t.Errorf("%d blocks are marked as missing, want the table and the losses", got)
	}
}

func TestLosses(t *testing.T) {
	for _, test := range []struct {
		section, metric string
		balsa           []float64 // etcd has 100 in each round
		table, list     string    // empty: no loss
	}{
		{"put, 1 client", report.CPU, []float64{104, 104, 104, 200, 200}, "", ""},
		{"put, 1 client", report.Ops, []float64{200, 200, 200, 200, 200}, "", ""},
		{"put, 1 client", report.CPU, []float64{110, 120, 130, 140, 150},
			"| 1.30 (1.10 to 1.50) |", "- **CPU:** puts of one client (1.30).\n"},
		{"get, 64 clients", report.Ops, []float64{50, 60, 120},
			"| 0.60 (0.50 to 1.20) † |", "- **Throughput:** gets of many clients.\n"},
	} {
		r := committed(t)
		makeEqual(r)
		for _, measured := range r.Experiments["server"].Rows {
			if measured.Section.String() == test.section && measured.Metric == test.metric {
				measured.Values["balsa"] = test.balsa
			}
		}
		table, tableErr := r.lossTable()
		list, listErr := r.lossList()
		if tableErr != nil || listErr != nil || list != test.list || !strings.Contains(table, test.table) {
			t.Errorf("%s, %s: got %v, %v:\n%s\n%s", test.section, test.metric, tableErr, listErr, table, list)
		}
	}
}

func makeEqual(r *Results) {
	for _, experiment := range r.Experiments {
		for _, measured := range experiment.Rows {
			for system := range measured.Values {
				measured.Values[system] = slices.Repeat([]float64{100}, readmeRounds)
			}
		}
	}
}

func TestProductCode(t *testing.T) {
	const tree = "100644 blob 1\traft/raft.go\n"
	for name, matters := range map[string]bool{
		"raft/log.go": true, "go.mod": true, "README.md": false, dayFile: false, resultsFile: false,
		"test/bench/main.go": false, "raft/log_test.go": false,
	} {
		isChanged := ProductCode(tree+"100644 blob 2\t"+name) != ProductCode(tree)
		if isChanged != matters {
			t.Errorf("%s changes the hash: %v", name, isChanged)
		}
	}
}
