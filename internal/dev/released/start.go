package released

import (
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// Start is one way to start Subject on a Fixture, and what the release did then.
type Start struct {
	Name string
	// Command runs first, and must succeed. It is the arguments of "balsa", separated by spaces.
	Command string `json:",omitempty"`
	// Peers are the members that are ready before it starts.
	Peers []string `json:",omitempty"`
	// Flags are added to the member's own.
	Flags string `json:",omitempty"`
	// After are the markers of the data directory once the member has served a write and stopped, or has exited.
	After []Marker `json:",omitempty"`

	Outcome Outcome
}

// Outcome is the result of a Start.
type Outcome struct {
	// Exit is the member's exit code. It is 0 if the member became ready, served a read and a write, and then stopped
	// on SIGTERM.
	Exit int
	// Lost are the acknowledged keys that a ready member was missing, or had another value for.
	Lost []string `json:",omitempty"`
	// Error is what a failed member printed. It is for the reader: its wording may change.
	Error string `json:",omitempty"`
}

// corrected has the outcomes in which the current binary intentionally differs from the recording, keyed by a pattern
// for FIXTURE/START.
var corrected = map[string]Outcome{
	// The release started without the restored data.
	"auto-restore-[12]-*/without-flag": {Exit: 3},
	"auto-restore-[34]-*/without-flag": {},
	// It exited with 1, so systemd restarted it forever.
	"replace-[1-7]-*/restart": {Exit: 21},
}

// Check fails the test unless the program binary has the recorded outcome of a start, or the corrected one.
func (f Fixture) Check(t testing.TB, binary string, s Start) {
	t.Helper()
	for pattern, outcome := range corrected {
		if matches, _ := path.Match(pattern, f.Name+"/"+s.Name); matches {
			s.Outcome = outcome
		}
	}
	if f.Name == "flat" { // the release left it flat
		s.After = []Marker{"!/identity", "!/store", "!/move-to-member", "/member/identity", "/member/store/current"}
	}
	s.After = slices.Clone(s.After)
	if i := slices.Index(s.After, "archive-origin"); i >= 0 { // a restore that is repeated today writes only "origin"
		s.After[i] = "*origin"
	}
	got := f.Try(t, Program{binary, f.Unpack(t)}, s)
	if got.Exit != s.Outcome.Exit || !slices.Equal(got.Lost, s.Outcome.Lost) {
		t.Errorf("%s\ngot  %+v\nwant %+v", f.About, got, s.Outcome)
	}
}

// Try performs a start in a working directory that has the fixture's files, and checks the markers after it. A member
// that has served is restarted, and must have the same keys and the new one.
func (f Fixture) Try(t testing.TB, p Program, s Start) (o Outcome) {
	t.Helper()
	if s.Command != "" {
		p.Run(t, s.Command)
	}
	for _, peer := range f.Serve(t, p, s.Peers...) { // or the outcome would depend on which member is faster
		defer peer.Kill()
	}
	args := f.Server(Subject) + " " + s.Flags
	member := p.Start(t, args)
	var keys map[string]string
	if p.AwaitReady(t, Subject, member) {
		keys = p.Keys(t, Subject)
		for _, key := range slices.Sorted(maps.Keys(f.Keys)) {
			if keys[key] != f.Keys[key] {
				o.Lost = append(o.Lost, key)
			}
		}
		keys["since"] = "new"
		p.Put(t, Subject, "since", keys["since"])
		member.Signal(syscall.SIGTERM)
	} else if o.Error = finalError(member.Log.String()); member.ExitCode() == 0 {
		t.Fatalf("the member exited with code 0 before it was ready: %s", o.Error)
	}
	o.Exit = member.ExitCode()
	if unmet := Unmet(p.Dir, s.After); len(unmet) > 0 {
		t.Errorf("after %+v, these markers are false: %q", o, unmet)
	}
	if o.Exit == 0 {
		expectAfterRestart(t, p, args, keys)
	}
	return o
}

func expectAfterRestart(t testing.TB, p Program, args string, want map[string]string) {
	t.Helper()
	member := p.Start(t, args)
	defer member.Kill()
	if !p.AwaitReady(t, Subject, member) {
		t.Fatalf("the restart exited with code %d: %s", member.ExitCode(), finalError(member.Log.String()))
	}
	if got := p.Keys(t, Subject); !maps.Equal(got, want) {
		t.Errorf("after a restart, the keys are %q, want %q", got, want)
	}
}

// Server returns the arguments that run a member.
func (f Fixture) Server(name string) string { return "server " + f.Flags[name] }

// Serve starts members, and waits until all are ready.
func (f Fixture) Serve(t testing.TB, p Program, names ...string) (members []*proctest.Process) {
	t.Helper()
	for _, name := range names {
		members = append(members, p.Start(t, f.Server(name)))
	}
	for i, name := range names {
		if !p.AwaitReady(t, name, members[i]) {
			t.Fatalf("%s has exited with code %d", name, members[i].ExitCode())
		}
	}
	return members
}

// finalError returns the error that follows the log of a server, or all of its output if there is none.
func finalError(output string) string {
	return strings.TrimSpace(output[strings.LastIndex(output, "\nError: ")+1:])
}
