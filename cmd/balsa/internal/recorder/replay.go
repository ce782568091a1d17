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

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/incident"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/page"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/recording"
	"github.com/spf13/cobra"
)

const (
	// incidentGap is how long nothing but the usual work happens between two incidents.
	incidentGap = 10 * time.Second
	// incidentLead is how long before an incident the playground begins.
	incidentLead = time.Second
)

// replayer is a run of "balsa replay".
type replayer struct {
	path, trace string
	steps, page bool
	from, to    uint64

	out       *bufio.Writer
	last      recording.Step
	taken     uint64
	ticks     int // that were not told yet
	committed raft.Index
	outages   incident.Outages
	day       string    // of the last line
	incident  time.Time // when the last one began
	lastEvent time.Time // the last thing that happened in it
}

func ReplayCommand(a *cli.App) *cobra.Command {
	r := &replayer{}
	cmd := &cobra.Command{
		Use:   "replay FILE",
		Short: "Take the decisions of a recorded member again, and tell them",
		Long: `Give the inputs that "balsa record" has kept to the Raft of this program, and
compare each decision with the member's. It needs no cluster.

It tells elections, lost connections and whatever else is not the usual work.
It fails at the first decision that differs, and shows both. The playground
begins shortly before the last incident, unless --from says where.`,
		Args: cli.ArgCount(1, 1, "replay FILE [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.path, r.out = args[0], bufio.NewWriter(a.Stdout)
			return r.run(cmd.Context())
		},
	}
	fs := cmd.Flags()
	fs.BoolVar(&r.steps, "steps", false, "tell every step: writes, reads, heartbeats and ticks, too")
	fs.Uint64Var(&r.from, "from", 0, "the first `step` to tell or show")
	fs.Uint64Var(&r.to, "to", 0, "the last `step` to tell or show")
	fs.BoolVar(&r.page, "page", false, "show it in the playground, at an address on this machine")
	fs.StringVar(&r.trace, "trace", "", "write a `file` that any playground opens (.jsonl)")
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
		return cli.InputError("--trace names the recording itself")
	}
	ended, failure := replayAll(ctx, f, r.printStep)
	if failure != nil {
		r.printFailure(failure)
		failure = fmt.Errorf("%s: %s", r.path, sanitize(failure.Error()))
		ended = failure.Error()
	} else {
		ended = "The recording ends: " + ended
		r.print(r.last, incident.State(r.last.Status), ended+".")
		fmt.Fprintf(r.out, "\nAll %d steps were taken again, and each decision is the same.\n", r.taken)
	}
	if r.last.Time.IsZero() || !r.page && r.trace == "" || ctx.Err() != nil {
		return failure
	}
	return errors.Join(failure, r.show(ctx, f, ended))
}

// replayAll calls each with all steps of a recording, and returns why that has ended.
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
	return "", cli.ErrInterrupted
}

func (r *replayer) wants(s recording.Step) bool {
	return s.Number >= r.from && (r.to == 0 || s.Number <= r.to)
}

func (r *replayer) printStep(p *recording.Replay, s recording.Step) {
	if r.last.Time.IsZero() {
		values := "with"
		if p.NoValues {
			values = "without"
		}
		fmt.Fprintf(r.out, "A recording of member %x, %s keys and values, by version %q.\n",
			s.Status.ID, values, p.Program)
	}
	news := !r.outages.Repeats(s) && incident.IsNews(s)
	switch {
	case !r.wants(s) || !news && !r.steps:
	case !news && s.Input == recording.Tick{}:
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
	if r.taken++; news && r.wants(s) {
		if s.Time.Sub(r.lastEvent) > incidentGap {
			r.incident = s.Time
		}
		r.lastEvent = s.Time
	}
}

// print writes sentences under one another, and the step's time and number before the first.
func (r *replayer) print(s recording.Step, sentences ...string) {
	if strings.Join(sentences, "") == "" {
		return
	}
	if day := s.Time.UTC().Format(time.DateOnly); day != r.day {
		r.day = day
		fmt.Fprintf(r.out, "\n%s UTC    step\n", day)
	}
	if r.ticks > 0 {
		fmt.Fprintf(r.out, "%22s  (ticks of its clock: %d)\n", "", r.ticks)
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

// sanitize keeps the texts of a file from commanding the terminal.
func sanitize(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

func (r *replayer) printFailure(err error) {
	var d *recording.DivergedError
	if !errors.As(err, &d) {
		if r.taken > 0 {
			fmt.Fprintf(r.out, "\nEach decision is the same up to step %d. The replay ends early.\n", r.last.Number)
		}
		return
	}
	all := []string{incident.Given(d.Step), "HERE THE REPLAY DIVERGES: " + d.Detail + "."}
	add := func(who string, o recording.Outcome) {
		decided := incident.Decided(o, r.committed)
		if len(o.Drawn) > 0 {
			decided = append(decided, "It draws a new election timeout, or asks how long others were silent.")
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
	fmt.Fprintf(r.out, "\n--steps --from %d tells what led there. With the member's own version this is a bug.\n",
		max(d.Step.Number, 21)-20)
}

// recordedCommand says what the beginning of a command in the log is. It shows no hash of a password.
func recordedCommand(data string) string {
	const headerBytes = 16 // docs/internals/formats.md, "Commands in the log"
	data = data[min(len(data), headerBytes):]
	var c kv.Command
	switch {
	case c.UnmarshalBinary([]byte(data)) != nil:
		return fmt.Sprintf("a command that begins with %.80q", data)
	case c.Put != nil:
		return fmt.Sprintf("put %q %q", c.Put.Key, c.Put.Value)
	case c.DeleteRange != nil && len(c.DeleteRange.RangeEnd) > 0:
		return fmt.Sprintf("del %q %q", c.DeleteRange.Key, c.DeleteRange.RangeEnd)
	case c.DeleteRange != nil:
		return fmt.Sprintf("del %q", c.DeleteRange.Key)
	case c.Txn != nil:
		return fmt.Sprintf("a transaction that begins with %.80q", data)
	}
	for field, v := range reflect.ValueOf(c).Fields() {
		if !v.IsZero() {
			return "a command of the kind " + field.Name
		}
	}
	return "an empty command"
}

// show replays once more, now that it is known where the last incident is, and makes a trace of that.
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
	replayAll(ctx, f, func(p *recording.Replay, s recording.Step) { // it ends as it did before
		if r.wants(s) && !s.Time.Before(since) {
			t.Add(p, s)
		}
	})
	if t.IsEmpty() {
		return cli.InputError("the recording has no step between --from and --to")
	}
	if t.Last < r.last.Number {
		ended = fmt.Sprintf("The recording goes on: --from %d shows what follows", t.Last)
	}
	t.Note(ended + ".")
	if r.trace != "" {
		if err := os.WriteFile(r.trace, t.Bytes(), 0o666); err != nil {
			return err
		}
		fmt.Fprintf(r.out, "Steps %d to %d are in %s, which the playground opens.\n", t.First, t.Last, r.trace)
	}
	if r.page {
		return r.serve(ctx, &t)
	}
	return nil
}

// serve serves the playground and the trace, which has no keys or values, until ctx ends.
func (r *replayer) serve(ctx context.Context, t *incident.Trace) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	mux, lines := http.NewServeMux(), t.Bytes()
	mux.Handle("/", page.Handler())
	mux.HandleFunc("GET /recording.jsonl", func(w http.ResponseWriter, _ *http.Request) { w.Write(lines) })
	s := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { s.Close() })()
	fmt.Fprintf(r.out, "Steps %d to %d are at http://%v/play#recording until Ctrl-C.\n", t.First, t.Last, l.Addr())
	r.out.Flush()
	if err := s.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}
