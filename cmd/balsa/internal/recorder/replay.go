package recorder

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"reflect"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/incident"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/page"
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/raft"
)

const (
	// incidentGap is the minimum time without a notable step that separates two incidents.
	incidentGap = 10 * time.Second
	// incidentLead is how long before an incident the playground starts.
	incidentLead = time.Second
)

// replayer is a run of "balsa replay".
type replayer struct {
	path, trace string
	steps, page bool
	from, to    uint64

	out       *bufio.Writer
	last      recording.Step
	stepCount uint64
	ticks     int // not printed yet
	committed raft.Index
	outages   incident.Outages
	day       string    // date of the last line printed
	incident  time.Time // start of the latest incident
	lastEvent time.Time // time of its latest notable step
}

// ReplayCommand returns "balsa replay".
func ReplayCommand(a *cli.App) *cobra.Command {
	r := &replayer{}
	cmd := &cobra.Command{
		Use:   "replay FILE",
		Short: "Replay a recording step by step",
		Long: `Feed the inputs from "balsa record" to this binary's Raft core, and compare each
output with the recorded one. No cluster is needed.

The command prints elections, lost connections and other unusual events. It
fails at the first step that diverges, and shows both outputs. The playground
starts shortly before the last incident, or at --from.`,
		Args: cli.ArgCount(1, 1, "replay FILE [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.path, r.out = args[0], bufio.NewWriter(a.Stdout)
			return r.run(cmd.Context())
		},
	}
	fs := cmd.Flags()
	fs.BoolVar(&r.steps, "steps", false, "print every step, including writes, reads, heartbeats and ticks")
	fs.Uint64Var(&r.from, "from", 0, "first `step` to show")
	fs.Uint64Var(&r.to, "to", 0, "last `step` to show")
	fs.BoolVar(&r.page, "page", false, "serve the recording in the playground, on localhost")
	fs.StringVar(&r.trace, "trace", "", "write a trace `file` for the playground (.jsonl)")
	return cmd
}

func (r *replayer) run(ctx context.Context) error {
	defer r.out.Flush()
	if r.to != 0 && r.to < r.from {
		return cli.InputError("--to %d is before --from %d", r.to, r.from)
	}
	f, err := os.Open(r.path)
	if err != nil {
		return cli.InputError("%w", err)
	}
	defer f.Close()
	own, _ := f.Stat()
	if other, err := os.Stat(r.trace); err == nil && os.SameFile(own, other) {
		return cli.InputError("--trace would overwrite the recording itself")
	}
	ended, failure := replayAll(ctx, f, r.printStep)
	if failure != nil {
		r.printFailure(failure)
		failure = fmt.Errorf("%s: %s", r.path, sanitize(failure.Error()))
		ended = failure.Error()
	} else {
		ended = "The recording ends: " + ended
		r.print(r.last, incident.State(r.last.Status), ended+".")
		fmt.Fprintf(r.out, "\nReplayed all %d steps without divergence.\n", r.stepCount)
	}
	if r.last.Time.IsZero() || !r.page && r.trace == "" || ctx.Err() != nil {
		return failure
	}
	return errors.Join(failure, r.show(ctx, f, ended))
}

// replayAll calls each for every step of a recording, and returns why the recording ended.
func replayAll(ctx context.Context, f io.Reader, each func(*recording.Replay, recording.Step)) (string, error) {
	p, err := recording.NewReplay(bufio.NewReader(f))
	if err != nil {
		return "", err
	}
	for ctx.Err() == nil {
		s, err := p.Next()
		if err == io.EOF {
			return p.Ended, nil
		}
		if err != nil {
			return "", err
		}
		each(p, s)
	}
	return "", interrupt.ErrNothingDone
}

func (r *replayer) inRange(s recording.Step) bool {
	return s.Number >= r.from && (r.to == 0 || s.Number <= r.to)
}

func (r *replayer) printStep(p *recording.Replay, s recording.Step) {
	if r.last.Time.IsZero() {
		values := "with"
		if p.NoValues {
			values = "without"
		}
		fmt.Fprintf(r.out, "Recording of member %x, %s keys and values, made by %s, binary version %q.\n",
			s.Status.ID, values, sanitize(p.Release), p.Program)
	}
	notable := !r.outages.Repeats(s) && incident.IsNews(s)
	switch {
	case !r.inRange(s) || !notable && !r.steps:
	case !notable && s.Input == recording.Tick{}:
		r.ticks++
	default:
		all := []string{incident.Given(s)}
		for _, v := range s.Values {
			all = append(all, "  "+recordedCommand(v))
		}
		r.print(s, append(append(all, incident.Decided(s.Outcome, r.committed)...), s.Panic)...)
	}
	if r.last = s; s.Input == nil || s.Effects != nil {
		r.committed = s.Status.CommitIndex
	}
	if s.Input == nil {
		return
	}
	if r.stepCount++; notable && r.inRange(s) {
		if s.Time.Sub(r.lastEvent) > incidentGap {
			r.incident = s.Time
		}
		r.lastEvent = s.Time
	}
}

// print writes one sentence per line, with the step's time and number before the first.
func (r *replayer) print(s recording.Step, sentences ...string) {
	if strings.Join(sentences, "") == "" {
		return
	}
	if day := s.Time.UTC().Format(time.DateOnly); day != r.day {
		r.day = day
		fmt.Fprintf(r.out, "\n%s UTC    step\n", day)
	}
	if r.ticks > 0 {
		fmt.Fprintf(r.out, "%22s  (clock ticks: %d)\n", "", r.ticks)
		r.ticks = 0
	}
	margin := fmt.Sprintf("%s %9d", s.Time.UTC().Format("15:04:05.000"), s.Number)
	for _, text := range sentences {
		if text != "" {
			fmt.Fprintf(r.out, "%22s  %s\n", margin, sanitize(text))
			margin = ""
		}
	}
}

// sanitize removes control characters, so that a recording cannot inject terminal escape sequences.
func sanitize(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

func (r *replayer) printFailure(err error) {
	var d *recording.DivergedError
	if !errors.As(err, &d) {
		if r.stepCount > 0 {
			fmt.Fprintf(r.out, "\nNo divergence up to step %d. The replay ends early.\n", r.last.Number)
		}
		return
	}
	all := []string{incident.Given(d.Step), "HERE THE REPLAY DIVERGES: " + d.Detail + "."}
	add := func(who string, o recording.Outcome) {
		decided := incident.Decided(o, r.committed)
		if len(o.Drawn) > 0 {
			decided = append(decided, "It draws a new election timeout, or checks how long its peers have been silent.")
		}
		if len(decided) == 0 {
			who += " nothing to do."
		}
		all = append(all, who)
		for _, text := range decided {
			all = append(all, "  "+text)
		}
	}
	add("The member:", d.Step.Outcome)
	add("The replay:", d.Replayed)
	r.print(d.Step, all...)
	fmt.Fprintf(r.out, "\n--steps --from %d shows the preceding steps.\n", max(d.Step.Number, 21)-20)
}

// recordedCommand describes a command from its first bytes in the log. It never shows a password hash.
func recordedCommand(data string) string {
	const headerBytes = 16 // docs/internals/formats.md, "Commands in the log"
	data = data[min(len(data), headerBytes):]
	var c kv.Command
	switch {
	case c.UnmarshalBinary([]byte(data)) != nil:
		return fmt.Sprintf("a command that starts with %.80q", data)
	case c.Put != nil:
		return fmt.Sprintf("put %q %q", c.Put.Key, c.Put.Value)
	case c.DeleteRange != nil && len(c.DeleteRange.RangeEnd) > 0:
		return fmt.Sprintf("del %q %q", c.DeleteRange.Key, c.DeleteRange.RangeEnd)
	case c.DeleteRange != nil:
		return fmt.Sprintf("del %q", c.DeleteRange.Key)
	case c.Txn != nil:
		return fmt.Sprintf("a transaction that starts with %.80q", data)
	}
	for field, v := range reflect.ValueOf(c).Fields() {
		if !v.IsZero() {
			return "a command of type " + field.Name
		}
	}
	return "an empty command"
}

// show replays the recording again, now that the last incident is known, and makes a trace of that incident.
func (r *replayer) show(ctx context.Context, f io.ReadSeeker, ended string) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	var since time.Time
	switch {
	case r.from != 0:
	case !r.incident.IsZero():
		since = r.incident.Add(-incidentLead)
	case r.to == 0:
		since = r.last.Time.Add(-incidentGap)
	}
	var t incident.Trace
	replayAll(ctx, f, func(p *recording.Replay, s recording.Step) { // same result as the first replay
		if r.inRange(s) && !s.Time.Before(since) {
			t.Add(p, s)
		}
	})
	if t.IsEmpty() {
		return cli.InputError("the recording has no step between --from and --to")
	}
	if t.Last < r.last.Number {
		ended = fmt.Sprintf("The recording continues: --from %d shows what follows", t.Last)
	}
	t.Note(ended + ".")
	if r.trace != "" {
		if err := os.WriteFile(r.trace, t.Bytes(), 0o600); err != nil {
			return err
		}
		fmt.Fprintf(r.out, "Wrote steps %d to %d to %s; open it in the playground.\n", t.First, t.Last, r.trace)
	}
	if r.page {
		return r.serve(ctx, &t)
	}
	return nil
}

// serve serves the playground and the trace, which has no keys or values, until ctx is done.
func (r *replayer) serve(ctx context.Context, t *incident.Trace) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	mux, lines := http.NewServeMux(), t.Bytes()
	mux.Handle("/", page.Handler())
	mux.HandleFunc("GET /recording.jsonl", func(w http.ResponseWriter, _ *http.Request) { w.Write(lines) })
	s := &http.Server{Handler: listener.AccessPolicy{}.Guard(mux), ReadHeaderTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { s.Close() })()
	fmt.Fprintf(r.out, "Serving steps %d to %d at http://%v/play#recording until Ctrl-C.\n", t.First, t.Last, l.Addr())
	r.out.Flush()
	if err := s.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}
