package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis/writepath"
	"github.com/balsa-raft/balsa/trace"
)

const (
	traceMembers     = 3
	traceDuration    = 5 * time.Second
	traceWarmUp      = 500 * time.Millisecond
	TraceCommand     = 128 // bytes
	traceCallTimeout = 10 * time.Second
	traceLeaderWait  = 30 * time.Second

	traceHopsMax  = 1 << 20 // per member; a hop takes 56 bytes
	traceCallsMax = 1 << 19 // for all clients together
)

// traceDefaults applies the defaults that are specific to --trace, such as a single client.
func (b *options) traceDefaults(changed func(flag string) bool) {
	if !changed("clients") {
		b.clients = 1
	}
	if !changed("duration") {
		b.duration = traceDuration
	}
	if !changed("value-size") {
		b.valueSize = TraceCommand
	}
}

// nopStateMachine is a state machine that does nothing, so all the time is Balsa's own.
type nopStateMachine struct{}

func (nopStateMachine) Apply(batch iter.Seq[balsa.Entry[[]byte, struct{}]]) error {
	for range batch {
	}
	return nil
}
func (nopStateMachine) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}
func (nopStateMachine) Restore(io.Reader) error { return nil }

// traceCluster is three members in this process, each with its own disk and sockets.
type traceCluster struct {
	start     time.Time
	nodes     []*balsa.Node[[]byte, struct{}]
	recorders []*writepath.Recorder
	leader    *balsa.Node[[]byte, struct{}]
}

// runTrace measures the latency of each step of a write, and prints a report.
func runTrace(ctx context.Context, a *cli.App, b *options) (err error) {
	dir, err := os.MkdirTemp("", "balsa-trace-*")
	if err != nil {
		return err
	}
	defer osfile.RemoveAll(dir)
	c := &traceCluster{start: time.Now()}
	defer func() { err = errors.Join(err, c.close()) }()
	if err := c.open(ctx, dir); err != nil {
		return err
	}
	warm := *b
	warm.duration, warm.total = traceWarmUp, 0
	if _, err := c.load(ctx, &warm); err != nil {
		return err
	}
	for _, r := range c.recorders {
		r.Take()
	}
	started := time.Now()
	calls, err := c.load(ctx, b)
	if err != nil {
		return err
	}
	r := c.report(b, calls, time.Since(started))
	if r.Traced == 0 {
		return errors.New("no write was traced from start to finish")
	}
	return PrintTrace(&client.Printer{W: a.Stdout, Format: b.client.Format}, r)
}

func (c *traceCluster) open(ctx context.Context, dir string) error {
	members, err := freeMembers(traceMembers)
	if err != nil {
		return err
	}
	for _, m := range members {
		recorder := writepath.NewRecorder(c.start, traceHopsMax)
		n, err := balsa.Open(ctx, balsa.Config{
			Dir: filepath.Join(dir, fmt.Sprint(m.ID)), ID: m.ID, Members: members, Tracer: recorder,
			Logger: slog.New(slog.DiscardHandler),
		}, nopStateMachine{})
		if err != nil {
			return err
		}
		c.nodes, c.recorders = append(c.nodes, n), append(c.recorders, recorder)
	}
	for deadline := time.Now().Add(traceLeaderWait); time.Now().Before(deadline) &&
		wakeup.Sleep(ctx, 10*time.Millisecond); {
		for _, n := range c.nodes {
			if n.Status().Role == "leader" {
				c.leader = n
				return nil
			}
		}
	}
	return errors.Join(errors.New("the cluster has no leader"), ctx.Err())
}

// freeMembers returns members whose ports are currently free.
func freeMembers(n int) (members []balsa.Member, err error) {
	for i := range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close() // only once all ports are chosen, so that they differ
		members = append(members, balsa.Member{ID: balsa.NodeID(i + 1), Address: l.Addr().String()})
	}
	return members, nil
}

func (c *traceCluster) close() (err error) {
	for _, n := range c.nodes {
		err = errors.Join(err, n.Close())
	}
	return err
}

// load runs closed-loop writers. Ctrl-C ends it early, and the samples until then count.
func (c *traceCluster) load(ctx context.Context, b *options) ([]writepath.Call, error) {
	callCtx, cancel := context.WithTimeout(context.Background(), b.duration+traceCallTimeout)
	defer cancel()
	all := make([][]writepath.Call, b.clients)
	errs := make([]error, b.clients)
	var clients sync.WaitGroup
	end := time.Now().Add(b.duration)
	for i := range b.clients {
		clients.Go(func() {
			for ctx.Err() == nil && time.Now().Before(end) && errs[i] == nil {
				call := writepath.Call{Start: time.Since(c.start)}
				var r balsa.Result[struct{}]
				r, errs[i] = c.leader.Propose(callCtx, make([]byte, b.valueSize))
				call.End, call.Index = time.Since(c.start), r.Index
				if len(all[i]) < traceCallsMax/b.clients {
					all[i] = append(all[i], call)
				}
			}
		})
	}
	clients.Wait()
	var calls []writepath.Call
	for i := range all {
		calls = append(calls, all[i]...)
	}
	return calls, errors.Join(errs...)
}

// TraceReport is the result of a traced benchmark, in its JSON form. Times are in microseconds.
type TraceReport struct {
	Clients      int     `json:"clients"`
	CommandBytes int     `json:"commandBytes"`
	Seconds      float64 `json:"seconds"`
	Writes       int     `json:"writes"`
	Traced       int     `json:"traced"` // writes of which every step is known
	P50          float64 `json:"p50"`
	P99          float64 `json:"p99"`
	// DiskShare is the fraction of writes whose quorum waited for the leader's disk, not for a follower.
	DiskShare float64     `json:"diskShare"`
	Steps     []traceStep `json:"steps"`
}

// traceStep is a row of the report.
type traceStep struct {
	Part  string  `json:"part"`
	Name  string  `json:"name"`
	P50   float64 `json:"p50"`
	P99   float64 `json:"p99"`
	Share float64 `json:"share"` // fraction of the callers' total latency
}

// The phases of a write. The leader's disk and the followers work concurrently.
const (
	partLeader   = "the leader"
	partDisk     = "its disk, meanwhile"
	partFollower = "a follower, meanwhile"
	partEnd      = "the leader, once a quorum has it"
)

// traceSteps names the legs, with the numbers that the steps have in ARCHITECTURE.md.
var traceSteps = [writepath.LegCount]struct{ part, name string }{
	writepath.LegTaken:                {partLeader, "1-2 proposed, and taken from the shard's inbox"},
	writepath.LegStepped:              {partLeader, "3-4 stepped: appended by the core"},
	writepath.LegHandedOut:            {partLeader, "5   effects handed out"},
	writepath.LegWriteStarted:         {partDisk, "6   WAL write started"},
	writepath.LegWritten:              {partDisk, "7   written"},
	writepath.LegSynced:               {partDisk, "7   synced"},
	writepath.LegMatched:              {partDisk, "8   own match index advanced"},
	writepath.LegSent:                 {partFollower, "6   sent to the peer"},
	writepath.LegReceived:             {partFollower, "    received there"},
	writepath.LegFollowerHandedOut:    {partFollower, "    stepped there, effects handed out"},
	writepath.LegFollowerWriteStarted: {partFollower, "    its WAL write started"},
	writepath.LegFollowerWritten:      {partFollower, "    written"},
	writepath.LegFollowerSynced:       {partFollower, "    synced"},
	writepath.LegAcknowledged:         {partFollower, "8   acknowledgement sent"},
	writepath.LegHeard:                {partFollower, "9   acknowledgement received"},
	writepath.LegCommitted:            {partEnd, "10  committed"},
	writepath.LegApplying:             {partEnd, "11  given to the state machine"},
	writepath.LegApplied:              {partEnd, "11  applied"},
	writepath.LegAnswered:             {partEnd, "12  result returned to the caller"},
}

func (c *traceCluster) report(b *options, calls []writepath.Call, took time.Duration) *TraceReport {
	var hops []trace.Hop
	for _, r := range c.recorders {
		kept, _ := r.Take() // calls whose hops were dropped are left untraced
		hops = append(hops, kept...)
	}
	s := writepath.Summarize(writepath.Ways(c.leader.Status().ID, traceMembers, hops, calls))
	r := &TraceReport{
		Clients: b.clients, CommandBytes: b.valueSize, Seconds: took.Seconds(), Writes: len(calls), Traced: s.Ways,
		P50: microseconds(s.P50), P99: microseconds(s.P99), DiskShare: s.DiskShare,
	}
	for l, leg := range s.Legs {
		r.Steps = append(r.Steps, traceStep{traceSteps[l].part, traceSteps[l].name, microseconds(leg.P50),
			microseconds(leg.P99), leg.Share})
	}
	return r
}

func PrintTrace(p *client.Printer, r *TraceReport) error {
	switch p.Format {
	case "json":
		return p.JSON(r)
	case "table":
		var rows [][]string
		for _, s := range r.Steps {
			rows = append(rows, []string{s.Part, s.Name, traceTime(s.P50), traceTime(s.P99), traceShare(s.Share)})
		}
		p.Table([]string{"part", "step", "median", "p99", "share"}, rows)
		return nil
	}
	fmt.Fprintf(p.W, "%s writes traced, of %d bytes, %d at a time, three members in one process: p50 %s, p99 %s\n",
		commas(float64(r.Traced)), r.CommandBytes, r.Clients, latencyText(fromMicroseconds(r.P50)),
		latencyText(fromMicroseconds(r.P99)))
	fmt.Fprintf(p.W, "The quorum waited for the leader's disk in %.0f%% of them, and for a follower in the rest.\n",
		100*r.DiskShare)
	const widthMax = 30
	part := ""
	for _, s := range r.Steps {
		if s.Part != part {
			part = s.Part
			fmt.Fprintf(p.W, "\n%-50s %9s %9s %9s\n", part, "median", "p99", "share")
		}
		fmt.Fprintln(p.W, strings.TrimRight(fmt.Sprintf("  %-48s %9s %9s %9s  %s",
			s.Name, traceTime(s.P50), traceTime(s.P99), traceShare(s.Share),
			strings.Repeat("#", int(s.Share*widthMax+0.5))), " "))
	}
	fmt.Fprint(p.W, "\nTimes are microseconds since the previous step; disk and follower start at step 5. Share is "+
		"the\n"+
		"fraction of the callers' latency; disk and follower count only when the quorum waited for them.\n"+
		"The follower shown is the one that completed the quorum.\n")
	return nil
}

func traceTime(us float64) string     { return fmt.Sprintf("%.1f", us) }
func traceShare(share float64) string { return fmt.Sprintf("%.1f%%", 100*share) }
