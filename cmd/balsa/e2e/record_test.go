package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim"
)

// TestRecordALeadersDeath records three processes while clients write and the leader is killed.
func TestRecordALeadersDeath(t *testing.T) {
	t.Parallel()
	c, dir := startCluster(t), t.TempDir()
	file := func(i int) string { return filepath.Join(dir, fmt.Sprint(i, ".rec")) }
	ended := make(chan int, len(c.processes))
	for i, p := range c.processes {
		a, out := clitest.NewApp(slow), &proctest.Buffer{}
		a.Stdout = out
		args := []string{"record", file(i), "--endpoints", p.Client, fmt.Sprint("--no-values=", i == 0)}
		go func() { ended <- root.Run(t.Context(), a, args) }()
		await(t, "the recording to start", func() bool { return strings.Contains(out.String(), "Ctrl-C") })
	}
	l := startLoad(c, 2)
	defer l.wait.Wait()
	defer l.stop()
	awaitReplayed := func(words string, members ...int) {
		await(t, words, func() bool {
			output := ""
			for _, i := range members {
				output += try(t, "", "replay", file(i), "--steps").out // the file is still being written
			}
			return strings.Contains(output, words)
		})
	}
	awaitReplayed(`put "writer/`, 1)
	awaitReplayed(`put "writer/`, 2)
	leader := c.leader(t)
	c.processes[leader].Kill()
	l.awaitMore(t, 20)
	l.stop()
	awaitReplayed("It has the votes of a quorum", (leader+1)%3, (leader+2)%3)
	for _, p := range c.processes {
		p.Kill()
	}
	for range c.processes {
		if code := <-ended; code != cli.ExitOK {
			t.Errorf("a recorder exited with %d", code)
		}
	}
	for i := range c.processes {
		got := try(t, "", "replay", file(i), "--trace", file(i)+".jsonl")
		if got.code != cli.ExitOK || !strings.Contains(got.out, "the member died") {
			t.Errorf("%+v", got)
		}
		if b, _ := os.ReadFile(file(i)); bytes.Contains(b, []byte("writer/")) == (i == 0) {
			t.Errorf("%s: only the first is without values", file(i))
		}
		b, _ := os.ReadFile(file(i) + ".jsonl")
		h, err := sim.ReadTrace(bytes.NewReader(b), func(sim.TraceLine) error { return nil })
		if err != nil || len(h.Servers) != 3 || bytes.Contains(b, []byte("writer/")) {
			t.Errorf("the trace: %+v, %v", h, err)
		}
	}
}

// divergent returns a recording whose core was given ticks that are not in it.
func divergent(t *testing.T) []byte {
	var c recording.Core
	config := raft.Config{ID: 1, Configuration: raft.NewConfiguration(1, 2, 3), Rand: rand.New(rand.NewPCG(1, 1))}
	if err := c.Init(config, raft.LogState{First: 1}); err != nil {
		t.Fatal(err)
	}
	tape := recording.NewTape(recording.Options{})
	c.Record(tape)
	for c.Status().Role == raft.Follower {
		c.Raft.Tick()
	}
	c.Effects()
	c.EndTapes(errors.New("it is over"))
	var b bytes.Buffer
	tape.Copy(context.Background(), &b)
	return b.Bytes()
}

func TestRecordAndReplayFail(t *testing.T) {
	b, file := divergent(t), filepath.Join(t.TempDir(), "a.rec")
	nobody := " --endpoints " + loopback.Address(t)
	for _, test := range []struct {
		file []byte
		args string
		code int
		says string
	}{
		{b, "replay FILE", cli.ExitFailure, "diverges at step 1"},
		{b, "replay FILE", cli.ExitFailure, "The replay: nothing to do."},
		{b, "replay FILE", cli.ExitFailure, "This release made the recording, so that is a bug"},
		{b[:100], "replay FILE", cli.ExitFailure, "truncated after 100 bytes"},
		{bytes.Replace(b, []byte("raft"), []byte("daft"), 1), "replay FILE", cli.ExitFailure, "corrupt from byte 9 on"},
		{[]byte("BALSAREC\x02"), "replay FILE", cli.ExitFailure, "it has version 2"},
		{[]byte("{}"), "replay FILE --page", cli.ExitFailure, "not a recording"},
		{b, "replay FILE --trace FILE", cli.ExitInput, "the recording itself"},
		{b, "replay FILE --from 2 --to 1", cli.ExitInput, "is before"},
		{b, "record FILE" + nobody, cli.ExitInput, "exists"},
		{b, "record FILE2 --size 3" + nobody, cli.ExitInput, "from 1MB"},
		{b, "record FILE2" + nobody + nobody, cli.ExitInput, "covers one member"},
		{b, "record FILE2 --dial-timeout 50ms" + nobody, cli.ExitConnect, "cannot reach"},
	} {
		if err := os.WriteFile(file, test.file, 0o600); err != nil {
			t.Fatal(err)
		}
		got := try(t, "", strings.Fields(strings.ReplaceAll(test.args, "FILE", file))...)
		if got.code != test.code || !strings.Contains(got.out+got.err, test.says) {
			t.Errorf("%s: %+v, want %q", test.args, got, test.says)
		}
	}
}
