package main

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

const testSuites = `chart 60 100 deploy/helm/
browser 90 120 page/|conformance/browser/
kubernetes 30 450 server/|kv/
etcd 100 400 server/|kv/|conformance/
`

var testBudget = cost{warm: 160, cold: 600}

func planned(t *testing.T, seed uint64, rotate bool, changed ...string) map[string]decision {
	t.Helper()
	suites, err := readSuites(strings.NewReader(testSuites), testBudget)
	if err != nil {
		t.Fatal(err)
	}
	all, spent := map[string]decision{}, cost{}
	for _, d := range plan(suites, seed, testBudget, changed, rotate) {
		all[d.name] = d
	}
	for _, s := range suites {
		if all[s.name].run {
			spent = cost{spent.warm + s.warm, spent.cold + s.cold}
		}
	}
	if len(all) != len(suites) || spent.warm > testBudget.warm || spent.cold > testBudget.cold {
		t.Errorf("seed %d: the plan costs %v of %v: %v", seed, spent, testBudget, all)
	}
	return all
}

func TestEverySuiteHasItsTurn(t *testing.T) {
	turns := map[string]int{}
	for seed := range uint64(100) {
		all := planned(t, seed, true, "deploy/helm/values.yaml", "kv/store.go")
		if again := planned(t, seed, true, "deploy/helm/values.yaml", "kv/store.go"); !reflect.DeepEqual(all, again) {
			t.Errorf("seed %d gives %v, and then %v", seed, all, again)
		}
		for name, d := range all {
			if d.run {
				turns[name]++
			}
		}
	}
	for _, name := range []string{"chart", "browser", "kubernetes", "etcd"} {
		if turns[name] < 15 {
			t.Errorf("%s runs for %d of 100 seeds", name, turns[name])
		}
	}
}

func TestChangesSelectSuites(t *testing.T) {
	for seed := range uint64(20) {
		if d := planned(t, seed, false, "docs/page/a.md", "page/main.js")["browser"]; !d.run ||
			d.reason != "selected by page/main.js" {
			t.Errorf("seed %d: %+v", seed, d)
		}
		all := planned(t, seed, false, "kv/store.go", "conformance/kv_test.go")
		if d := all["kubernetes"]; !all["etcd"].run || d.run || !strings.HasSuffix(d.reason, "over the budget") {
			t.Errorf("seed %d: %+v", seed, all)
		}
	}
}

func TestChangesStarveNoSuite(t *testing.T) {
	for seed := range uint64(100) {
		if planned(t, seed, false, "page/a.js", "page/b.js", "deploy/helm/values.yaml")["kubernetes"].run {
			return
		}
	}
	t.Error("kubernetes never runs while other suites fill the budget")
}

func TestSuiteThatWouldNeverRun(t *testing.T) {
	for _, line := range []string{"large 161 200 a/", "large 10 601 a/", "short 10 20", "paths 10 20 ("} {
		if _, err := readSuites(strings.NewReader(line), testBudget); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}

func TestReport(t *testing.T) {
	for _, c := range []struct{ name, events, out, times, err string }{
		{"pass", "run A;output A noise;pass A;output  ok;pass ", "ok\n", "1.0 pass p.A\n", ""},
		{"fail", "run A;run B;output A/sub wrong;output B noise;fail A/sub;pass B;fail A;output  FAIL;fail ",
			"wrong\nrepeat: p A\nFAIL\n", "1.0 pass p.B\n1.0 fail p.A\n", "tests failed"},
		{"timeout", "run A;pass A;run B;output B stack;fail ", "B did not finish:\nstack\nrepeat: p B\n",
			"1.0 pass p.A\n", "tests failed"},
		{"build", "build-output  undefined;fail ", "undefined\n", "", "tests failed"},
		{"nothing", "run A;skip A;pass ", "", "1.0 skip p.A\n", "no test ran"},
	} {
		var in, out, times strings.Builder
		for e := range strings.SplitSeq(c.events, ";") {
			f := append(strings.Split(e, " "), "")
			json.NewEncoder(&in).Encode(event{Action: f[0], Package: "p", Test: f[1], Output: f[2] + "\n", Elapsed: 1})
		}
		got := ""
		repeat := func(pkg, test string) string { return pkg + " " + test }
		if err := report(strings.NewReader(in.String()), &out, &times, repeat); err != nil {
			got = err.Error()
		}
		if out.String() != c.out || times.String() != c.times || got != c.err {
			t.Errorf("%s: output %q, times %q, error %q", c.name, &out, &times, got)
		}
	}
}
