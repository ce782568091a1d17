package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
	"github.com/balsa-raft/balsa/test/bench/internal/report/reporttest"
	"github.com/balsa-raft/balsa/test/bench/internal/slowdisk"
)

// TestMain lets the test binary act as the process that bench starts for each system.
func TestMain(m *testing.M) {
	children := []string{"-only", childCommand, cluster.FloorCommand, slowdisk.Command}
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
	output, results := filepath.Join(dir, "report.html"), filepath.Join(dir, "results.json")
	var out, progress bytes.Buffer
	err := run(context.Background(), []string{"-systems", "floor", "-ops", "write,read", "-conc", "1,8", "-rounds", "2",
		"-seconds", "0.05", "-warm-up", "0.01",
		"-dir", dir, "-output", output, "-json", results}, &out, &progress)
	if err != nil {
		t.Fatalf("%v\n%s", err, &progress)
	}
	for _, want := range []string{"write, 8 callers", "read, 1 caller ", "floor"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, &out)
		}
	}
	page, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	reporttest.CheckPage(t, page, report.PlotArea)
	if _, err := os.Stat(results); err != nil {
		t.Error(err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-bench-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestScale runs all parts, with their child processes. Two runs produce one report.
func TestScale(t *testing.T) {
	for _, counts := range []*[]int{&callerCounts, &connectionCounts, &memberCounts, &commandSizes} {
		all := *counts
		*counts = all[:1]
		defer func() { *counts = all }()
	}
	dir := t.TempDir()
	output := filepath.Join(dir, "report.html")
	first, second := filepath.Join(dir, "first.json"), filepath.Join(dir, "second.json")
	for _, flags := range [][]string{
		{"-parts", "log,callers,members,memory", "-json", first},
		{"-parts", "connections,soak,large,follower", "-with", first, "-json", second},
	} {
		var out, progress bytes.Buffer
		args := append(flags, "-entries", "12000", "-writes", "5000", "-soak", "2s", "-state", "1", "-seconds", "0.3",
			"-warm-up", "0.01", "-dir", dir, "-output", output)
		if err := run(t.Context(), append([]string{"scale"}, args...), &out, &progress); err != nil {
			t.Fatalf("%v\n%s", err, &progress)
		}
	}
	checkReport(t, second, map[string]int{
		"length of the log": 2, "concurrency": 2, "1,000 clients put": 3, "cluster size": 1, "memory of a member": 30,
		"soak": 2, "soak over time": 2, "large commands": 2, "write by role": 6,
	})
	page, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	reporttest.CheckPage(t, page, report.PlotArea)
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// checkReport checks how many pairs of an X and a system each load has, and that their times and rates are positive.
func checkReport(t *testing.T, path string, want map[string]int) {
	t.Helper()
	results, err := report.Read(path)
	if err != nil {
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

// TestStore measures a store of very few keys, in two runs that produce one report. The second run reuses the store
// that the first one filled.
func TestStore(t *testing.T) {
	defer func(all string) { etcdProgram = all }(etcdProgram)
	etcdProgram = "" // it takes minutes to build
	dir := t.TempDir()
	output, results := filepath.Join(dir, "report.html"), filepath.Join(dir, "results.json")
	for _, flags := range []string{
		"-rows start,latency,memory,written -store memory=",
		"-rows puts,join,tail,page -others 1 -store memory= -store other=--max-txn-ops=200",
	} {
		var out, progress bytes.Buffer
		args := append(strings.Fields(flags), "-parts", "store", "-keys", "10000", "-soak", "1s", "-seconds", "0.05",
			"-warm-up", "0.01", "-dir", dir,
			"-filled", filepath.Join(dir, "filled"), "-output", output, "-json", results)
		if _, err := os.Stat(results); err == nil {
			args = append(args, "-with", results)
		}
		if err := run(t.Context(), append([]string{"scale"}, args...), &out, &progress); err != nil {
			t.Fatalf("%v\n%s", err, &progress)
		}
		t.Logf("%s\n%s", &progress, &out)
	}
	checkReport(t, results, map[string]int{
		"start after a clean stop, values of 256 bytes": 2, "start after kill -9, values of 256 bytes": 2,
		"3,000 puts per second": 2, "3,000 puts per second during a compaction": 1, "memory under load": 1,
		"overwritten": 2, "256 clients put": 2, "3,000 puts per second while a member joins": 2,
		"while it was filled": 2, "512 callers put": 2, "first page": 2, "next pages": 2,
	})
	page, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	reporttest.CheckPage(t, page, report.PlotArea)
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}
