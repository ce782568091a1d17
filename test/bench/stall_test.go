package main

import (
	"encoding/xml"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

func TestStallFiguresAndChart(t *testing.T) {
	var puts timeline
	for i := range time.Duration(200) {
		puts = append(puts, timedPut{sent: (i - 100) * 10 * time.Millisecond, took: (i + 1) * time.Millisecond})
	}
	puts[100].failed = true
	if before := puts.between(-time.Second, 0); before.p99Millis() != 99 || before.failed() != 0 {
		t.Errorf("before the stall: p99 of %v ms, %d failed", before.p99Millis(), before.failed())
	}
	b := &stallBench{serverBench: serverBench{runner: &runner{length: 4 * time.Second}}, margin: time.Second}
	clients := []*stallClient{{puts: puts}, {puts: puts}, {}}
	clients[0].lost.Add(1)
	b.recordRound(&loadRun{serverBench: &b.serverBench, server: cluster.Server{Name: "a<b"}}, clients)
	svg := b.results.StallChart(report.Stall{Length: b.length, Margin: b.margin})
	err := xml.Unmarshal(svg, new(struct{}))
	if err != nil || !strings.Contains(string(svg), "2 of 400 puts failed, 1 of 30 leases lost") {
		t.Errorf("%v:\n%s", err, svg)
	}
}
