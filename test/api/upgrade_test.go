package api_test

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// process is a member in its own process: internal/dev/released/member.
type process struct {
	t     *testing.T
	args  []string
	stdin io.WriteCloser
	lines *bufio.Scanner
	*proctest.Process
}

func (p *process) start(program string) {
	p.t.Helper()
	cmd := exec.Command(program, p.args...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		p.t.Fatal(err)
	}
	if p.stdin, err = cmd.StdinPipe(); err != nil {
		p.t.Fatal(err)
	}
	p.Process = proctest.Start(p.t, cmd)
	p.lines = bufio.NewScanner(out)
}

// stop makes the member close its node.
func (p *process) stop() {
	p.t.Helper()
	p.stdin.Close()
	if err := p.Wait(); err != nil {
		p.t.Fatal(err)
	}
}

// ask sends the member a line, and returns the numbers of its response.
func (p *process) ask(format string, args ...any) (numbers [3]int64) {
	p.t.Helper()
	fmt.Fprintf(p.stdin, format+"\n", args...)
	if !p.lines.Scan() || strings.HasPrefix(p.lines.Text(), "error") {
		p.t.Fatalf("member %s: "+format+": %s\n%s",
			append(append([]any{p.args[0]}, args...), p.lines.Text(), p.Log)...)
	}
	fmt.Sscan(p.lines.Text(), &numbers[0], &numbers[1], &numbers[2])
	return numbers
}

// TestUpgradedLibrary: under write load, the members of the latest release are upgraded one by one. Before the last one
// is upgraded, the other two are rolled back for a while. Each member stays down until the others have compacted past
// its log, so members of both versions send it a snapshot. Every acknowledged write is applied exactly once.
func TestUpgradedLibrary(t *testing.T) {
	long.Test(t)
	t.Parallel()
	old, current := released.BuildLatest(t, released.Member), released.BuildToday(t, released.Member)
	dir, addresses := t.TempDir(), []string{loopback.Address(t), loopback.Address(t), loopback.Address(t)}
	var members []*process
	for i := range addresses {
		id := fmt.Sprint(i + 1)
		p := &process{t: t, args: append([]string{id, filepath.Join(dir, id)}, addresses...)}
		p.start(old)
		members = append(members, p)
	}
	const added, lowestRandomID = 5, 1 << 52
	opened := members[0].ask("open %d", added)
	sum := opened[0]
	for step, change := range []struct {
		member int
		to     string
		kill   bool
	}{
		{0, current, false}, {1, current, true}, {0, old, true}, {1, old, false},
		{2, current, false}, {0, current, true}, {1, current, false},
	} {
		p, other, third := members[change.member], members[(change.member+1)%3], members[(change.member+2)%3]
		other.ask("load")
		if change.kill {
			p.Kill()
		} else {
			p.stop()
		}
		if id := other.ask("open 0")[1]; id >= lowestRandomID {
			t.Fatalf("step %d: session %d has a random ID before the last member was upgraded", step, id)
		}
		last := other.ask("read")[2]
		proctest.Await(t, "the logs to be compacted", func() bool {
			return min(other.ask("read")[1], third.ask("read")[1]) > last+1
		})
		p.start(change.to)
		p.ask("read")
		sum += other.ask("unload")[0]
		for _, m := range members {
			if got := m.ask("read")[0]; got != sum {
				t.Fatalf("step %d: member %s has the sum %d, want %d", step, m.args[0], got, sum)
			}
		}
		if again := p.ask("again %d %d %d", added, opened[1], opened[2])[0]; again != opened[0] {
			t.Errorf("step %d: the retry of a session command returned %d, want %d", step, again, opened[0])
		}
		// The latest release allows metadata and peer streams only if its peers announce that they support them.
		for i, m := range members {
			m.ask("label %d", step)
			if next := (i+1)%3 + 1; m.ask("dial %d", next)[0] != int64(next) {
				t.Errorf("step %d: the peer stream of member %s has not reached member %d", step, m.args[0], next)
			}
		}
	}
	for _, p := range members {
		proctest.Await(t, "a random session ID", func() bool { return p.ask("open 0")[1] >= lowestRandomID })
	}
	for _, p := range members {
		p.stdin.Close()
	}
	for _, p := range members {
		p.Wait()
	}
}
