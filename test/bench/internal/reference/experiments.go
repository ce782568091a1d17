// Package reference defines the figures of the manual's performance reference, and renders them into its tables, its
// charts, and the README. It measures nothing: the command "reference" runs the Experiments.
package reference

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// The fewest rounds of a figure.
const (
	readmeRounds = 5
	usualRounds  = 3
	costlyRounds = 1 // its table says that more are too costly
)

// Experiment is one run of bench.
type Experiment struct {
	Name   string
	Args   string
	Rounds int
}

func (e Experiment) String() string { return e.Name }

// Arguments returns all arguments of bench.
func (e Experiment) Arguments() string { return fmt.Sprintf("%s -rounds %d", e.Args, e.Rounds) }

// stall is long enough for a lease of 5 s to expire.
var stall = report.Stall{Length: 8 * time.Second, Margin: 2 * time.Second}

// Experiments are in the order of their importance.
var Experiments = []Experiment{
	{"server", "server -loads put,get,txn,watch -seconds 1 -warm-up 0.3", readmeRounds},
	{"slow", "slow -parts links,disks -seconds 0.8 -warm-up 0.5", readmeRounds},
	{"library", "-ops write,read -conc 1,64,512 -seconds 0.5 -warm-up 0.2", readmeRounds},
	{"day", "server -loads day -keys 5000 -seconds 0.7", readmeRounds},
	{"stall", fmt.Sprintf("stall -seconds %g -margin %v -warm-up 1.5", stall.Length.Seconds(), stall.Margin),
		readmeRounds},

	{"kubernetes", "server -loads kubernetes -clients 256 -seconds 2 -warm-up 0.3", usualRounds},
	{"large-values", "server -loads put -clients 256 -size 8192 -seconds 1 -warm-up 0.3", usualRounds},
	{"tls", "server -systems balsa,balsa-tls -loads put -clients 256 -seconds 1 -warm-up 0.3", usualRounds},
	{"one-slow-disk", "slow -parts loopback,follower-disk -seconds 0.5 -warm-up 1.5", usualRounds},
	{"faults", "slow -parts catch-up,leader-stop,leader-crash -warm-up 0.5", usualRounds},
	{"watches", "server -loads watch-keys,watch-idle,watch-latency,watch-history,leases -clients 256 -keys 2000 " +
		"-seconds 1 -warm-up 0.2", usualRounds},
	{"groups", "groups -idle 2000 -active 1000 -seconds 1 -warm-up 0.5", usualRounds},
	{"backup", "backup -megabytes 300 -seconds 1.5 -warm-up 0.5", usualRounds},
	{"replicas", "replicas -replicas 3,10 -watchers 300 -seconds 1 -warm-up 0.3", usualRounds},

	{"large", "large -systems balsa -megabytes 2000 -interval 1m -seconds 12 -warm-up 5", costlyRounds},
}
