package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
	"github.com/balsa-raft/balsa/test/bench/internal/slowdisk"
)

// TestMain lets the test binary act as the process that bench starts for each system.
func TestMain(m *testing.M) {
	children := []string{"-only", childCommand, slowdisk.Command}
	if len(os.Args) > 1 && slices.Contains(children, os.Args[1]) {
		main()
		return
	}
	serverCgo = os.Getenv("CGO_ENABLED") // or all packages would be compiled a second time
	os.Exit(m.Run())
}

// TestCommand runs the whole command, with its child processes.
func TestCommand(t *testing.T) {
	dir := t.TempDir()
	results := filepath.Join(dir, "results.json")
	var out, progress bytes.Buffer
	err := run(context.Background(), []string{"-systems", "floor", "-ops", "write,read", "-conc", "1,8", "-rounds", "2",
		"-seconds", "0.05", "-warm-up", "0.01", "-dir", dir, "-json", results}, &out, &progress)
	if err != nil {
		t.Fatalf("%v\n%s", err, &progress)
	}
	for _, want := range []string{"write, 8 callers", "read, 1 caller ", "floor"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, &out)
		}
	}
	checkReport(t, results, map[string]int{"library write": 2, "library read": 2})
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-bench-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// checkReport checks how many pairs of an X and a system each load has, and that their times and rates are positive.
func checkReport(t *testing.T, path string, want map[string]int) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var results report.Report
	if err := json.Unmarshal(text, &results); err != nil {
		t.Fatal(err)
	}
	got := map[string]int{}
	seen := map[string]bool{}
	for _, r := range results.Rows {
		for _, name := range r.Systems {
			point := fmt.Sprint(r.Section, name)
			if !seen[point] {
				got[r.Section.Title]++
			}
			seen[point] = true
		}
	}
	for title, n := range want {
		if got[title] != n {
			t.Errorf("%s: got %d points, want %d", title, got[title], n)
		}
	}
	for _, r := range results.Rows {
		for name, values := range r.Values {
			isPositive := slices.Contains([]string{report.Ops, report.P50, report.P99, report.Seconds}, r.Metric)
			if isPositive && slices.Min(values) <= 0 {
				t.Errorf("%s of %s in %s: %v", r.Metric, name, r.Section, values)
			}
		}
	}
}

func TestGroups(t *testing.T) {
	t.Parallel() // it mostly waits for elections
	results := filepath.Join(t.TempDir(), "results.json")
	var progress bytes.Buffer
	args := strings.Fields("groups -idle 5 -active 3 -callers 4 -rounds 1 -seconds 0.3 -warm-up 0.01")
	if err := run(t.Context(), append(args, "-dir", t.TempDir(), "-json", results), io.Discard, &progress); err != nil {
		t.Fatalf("%v\n%s", err, &progress)
	}
	checkReport(t, results, map[string]int{"idle": 1, "groups": 3, "per group": 2})
}
