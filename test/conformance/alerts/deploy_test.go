package alerts

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
)

var update = flag.Bool("update", false, "regenerate deploy/prometheus/etcd.yaml from etcd's source")

var deploy = filepath.Join("..", "..", "..", "deploy")

const etcdCredit = `# etcd's own alerts, unchanged: contrib/mixin of ` + etcdModule + `.
# Copyright The etcd Authors. Licensed under the Apache License, Version 2.0.
# Written by: go test -run TestDeployedRules -update, in test/conformance/alerts.
`

// TestDeployedRules: the file in the deploy directory has the rules from etcd's source.
func TestDeployedRules(t *testing.T) {
	file := filepath.Join(deploy, "prometheus", "etcd.yaml")
	want := etcdCredit + mixinRules(t)
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got := readFile(t, file); string(got) != want {
		t.Errorf("%s differs from etcd's source; run with -update to regenerate it", file)
	}
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// allRules returns the rules of etcd and of Balsa.
func allRules(t *testing.T) []*alert {
	t.Helper()
	return append(readRules(t, []byte(mixinRules(t))),
		readRules(t, readFile(t, filepath.Join(deploy, "prometheus", "balsa.yaml")))...)
}

// checkRules checks that all metrics in the rules exist: a rule on a missing metric never fires.
func checkRules(t *testing.T, h *history, rules []*alert) {
	t.Helper()
	const alarms = "etcd_debugging_server_alarms" // it exists only while an alarm is raised
	for _, r := range rules {
		expr, err := syntax.ParseExpr(r.Expr)
		if err != nil {
			t.Fatal(err)
		}
		parser.Inspect(expr, func(n parser.Node, _ []parser.Node) error {
			if s, ok := n.(*parser.VectorSelector); ok && s.Name != alarms && len(h.lines(t, s.Name)) == 0 {
				t.Errorf("%s can never fire: there is no %s", r.name(), s.Name)
			}
			return nil
		})
	}
}
