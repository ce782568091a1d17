package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/bench/internal/library"
	"github.com/balsa-raft/balsa/bench/internal/report"
)

// TestWithReleasedReports: -with keeps the figures of a file that a release has written, unless their load is measured
// again. 0.1.0 and 0.2.0 have the layout of 0.3.0.
func TestWithReleasedReports(t *testing.T) {
	type figure struct {
		at             report.Section
		metric, system string
		rounds         []float64
	}
	again := figure{report.At("cluster size", 3, "members"), report.Ops, "Balsa", []float64{1}}
	for release, want := range map[string][]figure{
		"0.3.0": {
			{report.At("library write", 1, "callers"), report.P50, "Balsa", []float64{23199.743, 100697.881}},
			{report.At("memory of a member", 300, "writes"), report.Resident, "leader", []float64{27.01953125}},
			{report.At("soak over time", 1, "seconds"), report.P99, "Balsa", []float64{316669.951}},
			{library.WholeSoak, report.P99, "floor", []float64{134217.727}},
			{report.At("start after kill -9, values of 256 bytes", 10, "keys"), report.Resident, "server",
				[]float64{51.98046875}},
		},
		"0.4.0": {{report.At("write by role", 1, "callers"), report.P50, "leader", []float64{7733.247}}},
	} {
		t.Run(release, func(t *testing.T) {
			dir := t.TempDir()
			r := &runner{
				stdout: io.Discard, progress: io.Discard, dir: dir,
				with: filepath.Join("testdata", release+".json"), json: filepath.Join(dir, "merged.json"),
			}
			if err := r.run(func() error {
				r.results.Add(again.at, again.metric, again.system, again.rounds[0])
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			merged, err := report.Read(r.json)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range append(want, again) {
				var got []float64
				for _, row := range merged.Rows {
					if row.Section == f.at && row.Metric == f.metric {
						got = append(got, row.Values[f.system]...)
					}
				}
				if !slices.Equal(got, f.rounds) {
					t.Errorf("%s, %s of %s: got %v, want %v", f.at, f.metric, f.system, got, f.rounds)
				}
			}
			page := merged.Page()
			if bytes.Contains(page, []byte("7 members")) {
				t.Error("the page has earlier figures of the load that was measured again")
			}
			if !bytes.Contains(page, []byte("go run . scale")) {
				t.Error("the page lacks the earlier command")
			}
		})
	}
}

func TestWithRejectsOtherJSON(t *testing.T) {
	path := filepath.Join(t.TempDir(), "other.json")
	for _, text := range []string{`{}`, `[]`, `{"results": 1}`, `{"scale": {"parts": [{"name": "log"}]}}`} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := report.Read(path); err == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}
