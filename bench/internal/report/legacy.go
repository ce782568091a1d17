package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"github.com/balsa-raft/balsa/bench/internal/load"
)

// legacyReport is the layout that -json has in 0.1.0 to 0.3.0.
type legacyReport struct {
	Machine  Machine // of Results
	Settings struct {
		PayloadBytes, Rounds int
		Seconds              float64
	}
	Results []struct { // of the library comparison, in the order of the rounds
		System string
		load.Result
	}
	Scale struct {
		Parts []struct {
			Origin
			Name   string
			Points []legacyPoint
		}
	}
}

type legacyPoint struct {
	Row    string // of the part "store"
	Series string
	X      float64
	Values Figures
}

// legacySections has the section of each part of scale. With another title, a new run would not replace its figures.
var legacySections = map[string]Section{
	"log":         {Title: "length of the log", Unit: "entries"},
	"callers":     {Title: "concurrency", Unit: "callers"},
	"connections": {Title: "1,000 clients put", Unit: "connections"},
	"members":     {Title: "cluster size", Unit: "members"},
	"memory":      {Title: "memory of a member", Unit: "writes"},
	"soak":        {Title: "soak over time", Unit: "seconds"},
	"large":       {Title: "large commands", Unit: "bytes"},
	"follower":    {Title: "write by role", Unit: "callers"},
}

// legacyStoreTitles has the loads of the part "store" that have another title now.
var legacyStoreTitles = map[string]string{
	"3,000 puts a second":            "3,000 puts per second",
	"the same, from a compaction on": "3,000 puts per second during a compaction",
}

// legacyMetrics has the current names of metrics. Any other keeps its name.
var legacyMetrics = map[string]string{
	"opsPerSecond": Ops, "p50us": P50, "p99us": P99, "cpuUsPerOp": CPU, "allocsPerOp": Allocs,
	"seconds": Seconds, "rssMiB": Resident, "writtenPerByte": Amplification,

	"clientCPUusPerOp":    "client's CPU per operation, us",
	"cpuUsPerOpAndMember": "CPU per operation and member, us",
	"failedCalls":         "failed calls",
	"heapMiB":             "heap, MiB",
	"logMiB":              "the leader's WAL, MiB",
	"newcomerCores":       "CPU cores of the new member",
	"peakRSSMiB":          "peak memory, MiB",
	"snapshots":           "snapshots so far, of all members",
}

// addLegacy adds the figures of a legacyReport. JSON in another layout adds none.
func (t *Report) addLegacy(text []byte) error {
	var old legacyReport
	if err := json.Unmarshal(text, &old); err != nil {
		return err
	}
	if len(old.Results) > 0 {
		s := old.Settings
		command := fmt.Sprintf("go run . -payload %d -rounds %d -seconds %v", s.PayloadBytes, s.Rounds, s.Seconds)
		t.Runs = append(t.Runs, Origin{command, old.Machine})
	}
	for _, r := range old.Results {
		at, title := At("library "+r.Op, r.Clients, "callers"), systemTitle(r.System)
		t.AddAll(at, title, FiguresOf(r.Result))
		if r.Failed > 0 {
			t.Add(at, "failed calls", title, float64(r.Failed))
		}
	}
	for _, part := range old.Scale.Parts {
		t.Runs = append(t.Runs, part.Origin)
		for _, p := range part.Points {
			at, title := p.locate(part.Name)
			t.AddAll(at, title, p.figures())
		}
	}
	return nil
}

// locate returns the section and the system under which a point of a part is reported.
func (p legacyPoint) locate(part string) (Section, string) {
	at := legacySections[part]
	at.X = p.X
	switch {
	case part == "store":
		server, title, _ := strings.Cut(p.Series, ": ")
		if strings.HasPrefix(title, "start after") {
			title += map[string]string{"start": ", values of 256 bytes", "large": ", values of 16384 bytes"}[p.Row]
		}
		return Section{cmp.Or(legacyStoreTitles[title], title), p.X, "keys"}, server
	case part == "memory": // X is in millions
		at.X = math.Round(p.X * 1e6)
	case part == "soak" && p.Series == "floor":
		at = Section{Title: "soak"}
	}
	return at, systemTitle(p.Series)
}

func (p legacyPoint) figures() Figures {
	all := Figures{}
	for name, value := range p.Values {
		all[cmp.Or(legacyMetrics[name], name)] = value
	}
	return all
}

// systemTitle returns the title of the library of that name, and any other name unchanged.
func systemTitle(name string) string {
	titles := map[string]string{
		"balsa": "Balsa", "balsa-tls": "Balsa with TLS", "hashicorp": "hashicorp/raft", "etcd": "etcd/raft",
	}
	return cmp.Or(titles[name], name)
}
