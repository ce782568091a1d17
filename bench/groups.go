package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"
)

// groups measures many groups in one process, on three hosts:
//
//	go run . groups
//	go run . groups -idle 1000 -active 100 -rounds 5
type groups struct {
	idle, active int // how many groups there are
	callers      int
	rounds       int
	scale        scale // starts the processes
}

// groupRow is a line of the table.
type groupRow struct {
	title   string
	value   float64
	format  func(float64) string
	goal    float64
	atLeast bool // otherwise the value must be at most the goal
}

func parseGroups(args []string, stderr io.Writer) (*groups, error) {
	g := &groups{scale: scale{progress: stderr}}
	fs := flag.NewFlagSet("bench groups", flag.ContinueOnError)
	fs.SetOutput(stderr)
	fs.IntVar(&g.idle, "idle", 10_000, "how many `groups` do nothing")
	fs.IntVar(&g.active, "active", 1000, "how many `groups` are written to")
	fs.IntVar(&g.callers, "callers", 512, "how many callers write, to one group and to many")
	fs.IntVar(&g.rounds, "rounds", 3, "how often one group, many, and those of dragonboat are measured in turn")
	seconds := fs.Float64("seconds", 3, "how long a run is")
	fs.StringVar(&g.scale.dir, "dir", os.TempDir(), "the `folder` to make data folders in; it must be on a disk")
	if err := fs.Parse(args); err != nil {
		return nil, err
	}
	g.scale.length = secondsOf(*seconds)
	g.scale.warmUp = g.scale.length
	switch {
	case len(fs.Args()) > 0:
		return nil, fmt.Errorf("%q is no flag: see -help", fs.Arg(0))
	case min(g.idle, g.active, g.callers, g.rounds) < 1 || max(g.idle, g.active, g.callers, g.rounds) > 1e6:
		return nil, errors.New("-idle, -active, -callers and -rounds must be within 1..1000000")
	case g.scale.length <= 0 || g.scale.length > time.Hour:
		return nil, errors.New("-seconds must be more than 0, and at most an hour")
	}
	return g, nil
}

// runGroups measures, and prints a table beside the goals.
func runGroups(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	g, err := parseGroups(args, stderr)
	if err != nil {
		return err
	}
	machine, err := describeMachine(g.scale.dir)
	if err != nil {
		return err
	}
	fmt.Fprintln(stderr, machine)
	idle, err := g.measureIdle(ctx)
	rows := idle
	if err == nil {
		var active []groupRow
		active, err = g.measureActive(ctx)
		rows = append(rows, active...)
	}
	return errors.Join(err, writeGoals(stdout, rows))
}

// measureIdle has a process with many groups that do nothing, and some that are new.
func (g *groups) measureIdle(ctx context.Context) ([]groupRow, error) {
	var p point
	err := g.scale.child(ctx, childSpec{Kind: "idle", Groups: g.idle, Length: g.scale.length},
		time.Duration(g.idle)*10*time.Millisecond+time.Minute, func(at point) { p = at })
	if err != nil {
		return nil, fmt.Errorf("%d idle groups: %w", g.idle, err)
	}
	title := func(format string) string { return fmt.Sprintf(format, count(float64(g.idle))) }
	return []groupRow{
		{title("%s idle groups: CPU, %% of a core"), p.Values[valCore], short, 5, false},
		{title("%s idle groups: memory a member, KB"), p.Values[valMember], short, 40, false},
		{"a new group beside them serves within, ms, median", p.Values[valP50] / 1000, short, 10, false},
		{"  99th percentile", p.Values[valP99] / 1000, short, 0, false},
		{title("%s groups of a dozen entries: disk, times their bytes"), p.Values[valDisk], short, 10, false},
		{title("until %s groups have their dozen entries, seconds"), p.Values[valSeconds], short, 0, false},
		{"goroutines", p.Values[valGoroutines], count, 0, false},
		{"open files", p.Values[valFiles], count, 0, false},
	}, nil
}

// fewCallers is how many callers each group has in the second comparison.
const fewCallers = 16

// measureActive compares writes to one group with writes to many: of as many callers together, and of as many for each
// group. In the first case hardly any two writes share a round of messages. All are measured in turn, so that whatever
// else happens on the machine meets all of them.
func (g *groups) measureActive(ctx context.Context) ([]groupRow, error) {
	runs, cpu := map[string][]float64{}, map[string][]float64{}
	all := []struct {
		name, series    string
		groups, callers int
	}{
		{"one", ownName, 1, g.callers}, {"many", ownName, g.active, g.callers},
		{"dragonboat", "dragonboat", g.active, g.callers},
		{"one, few callers", ownName, 1, fewCallers}, {"many, few callers", ownName, g.active, fewCallers * g.active},
	}
	for range g.rounds {
		for _, run := range all {
			err := g.scale.child(ctx, childSpec{Kind: "active", Series: run.series, Groups: run.groups,
				Callers: run.callers, WarmUp: g.scale.warmUp, Length: g.scale.length},
				g.scale.warmUp+g.scale.length+30*time.Second, func(p point) {
					v := p.Values
					fmt.Fprintf(g.scale.progress, "  %-10s %12s %14s %8s writes/s  p50 %s  p99 %s  CPU %s us a write\n",
						run.series, plural(run.groups, "group"), plural(run.callers, "caller"),
						count(v[valOps]), micros(v[valP50]), micros(v[valP99]), short(v[valCPU]))
					runs[run.name], cpu[run.name] = append(runs[run.name], v[valOps]), append(cpu[run.name], v[valCPU])
				})
			if err != nil {
				return nil, fmt.Errorf("%s with %d groups: %w", run.series, run.groups, err)
			}
		}
	}
	written := func(format string, n int, run string) groupRow {
		return groupRow{fmt.Sprintf(format, count(float64(n))), median(runs[run]), count, 0, true}
	}
	share := func(title, run, of string, goal float64) groupRow {
		return groupRow{title, medianRatio(runs[run], runs[of]), short, goal, true}
	}
	return []groupRow{
		written("writes a second to one group, %s callers", g.callers, "one"),
		written("  to %s groups, as many callers together", g.active, "many"),
		{"  CPU per write of all three hosts, us", median(cpu["many"]), short, 50, false},
		share("  throughput relative to dragonboat's, with as many groups", "many", "dragonboat", 2),
		written("writes a second to one group, %s callers", fewCallers, "one, few callers"),
		written("  to %s groups, as many callers each", g.active, "many, few callers"),
		share("  that is, of the writes to one", "many, few callers", "one, few callers", 0.8),
	}, nil
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return count(float64(n)) + " " + what + "s"
}

// medianRatio is the median of the ratios within each round.
func medianRatio(of, to []float64) float64 {
	ratios := make([]float64, len(of))
	for i := range ratios {
		ratios[i] = of[i] / to[i]
	}
	return median(ratios)
}

// writeGoals prints the rows, each with its goal and whether it is reached.
func writeGoals(w io.Writer, rows []groupRow) error {
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', tabwriter.AlignRight|tabwriter.DiscardEmptyColumns)
	fmt.Fprintln(t, "measured\tgoal\t\t ")
	for _, r := range rows {
		goal, reached := "", ""
		if r.goal != 0 {
			goal, reached = "at most "+r.format(r.goal), "yes"
			if r.atLeast {
				goal = strings.Replace(goal, "most", "least", 1)
			}
			if r.atLeast != (r.value >= r.goal) && r.value != r.goal {
				reached = "NO"
			}
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t %s\n", r.format(r.value), goal, reached, r.title)
	}
	return t.Flush()
}
