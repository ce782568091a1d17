package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// TestWith: -with keeps the figures of an earlier run, unless their load is measured again.
func TestWith(t *testing.T) {
	type figure struct {
		at             report.Section
		metric, system string
		rounds         []float64
	}
	kept := figure{report.At("write by role", 1, "callers"), report.P50, "leader", []float64{7733.247}}
	again := figure{report.At("cluster size", 3, "members"), report.Ops, "Balsa", []float64{1}}
	dir := t.TempDir()
	r := &runner{
		stdout: io.Discard, progress: io.Discard, dir: dir,
		with: filepath.Join("testdata", "report.json"), json: filepath.Join(dir, "merged.json"),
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
	for _, f := range []figure{kept, again} {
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
