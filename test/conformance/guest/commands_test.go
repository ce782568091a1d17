package guest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/dev/testkit/pages"
)

const config = "/etc/balsa/balsa.yaml"

// soleMember turns the manual's example of three hosts into a cluster of one, on a loopback address.
var soleMember = strings.NewReplacer(",n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380", "", "10.0.0.1", "127.0.0.2")

// block returns a code block of a page in docs/operate, by its position under a heading.
func (g *guest) block(page, heading string, index int) string {
	g.t.Helper()
	blocks, err := pages.Read(repository)
	check(g.t, err)
	blocks = slices.DeleteFunc(blocks, func(b pages.Block) bool {
		return b.Page != "docs/operate/"+page+".md" || b.Heading != heading
	})
	if index >= len(blocks) {
		g.t.Fatalf("%s.md has no block %d under %q: update the test", page, index, heading)
	}
	return soleMember.Replace(blocks[index].Text)
}

// run returns the output of a script that must succeed.
func (g *guest) run(script string) string {
	g.t.Helper()
	output, ok := g.try(script)
	if !ok {
		g.t.Fatal("the script has failed")
	}
	return output
}

// rejects runs a script that must fail, and print the text.
func (g *guest) rejects(script, text string) {
	g.t.Helper()
	output, ok := g.try(script)
	if ok {
		g.t.Fatal("the script has succeeded")
	}
	g.contains(output, text)
}

// prints runs a script whose whole output must be want.
func (g *guest) prints(script, want string) {
	g.t.Helper()
	if got := g.run(script); got != want {
		g.t.Fatalf("got %q, want %q", got, want)
	}
}

func (g *guest) contains(output, text string) {
	g.t.Helper()
	if !strings.Contains(output, text) {
		g.t.Fatalf("the output lacks %q", text)
	}
}

// await repeats a command until it succeeds, for a minute of the guest's time.
func (g *guest) await(command string) {
	g.t.Helper()
	g.run("until " + command + "; do [ $SECONDS -lt 60 ]; sleep 1; done")
}

func (g *guest) write(path, text string) {
	g.t.Helper()
	g.run(fmt.Sprintf("install -D -m 644 /dev/stdin %s <<'END'\n%s\nEND", path, text))
}

// set adds or replaces a setting in balsa.yaml.
func (g *guest) set(name, value string) {
	g.t.Helper()
	g.run(fmt.Sprintf("sed -i '/^%[1]s:/d' %[3]s; echo '%[1]s: %[2]s' >>%[3]s", name, value, config))
}

// put and expect use Debian's etcdctl, which is there whichever server is installed.
func (g *guest) put(value string) {
	g.t.Helper()
	g.prints("etcdctl put key "+value, "OK")
}

func (g *guest) expect(value string) {
	g.t.Helper()
	g.prints("etcdctl get key --print-value-only", value)
}

// expectWarning waits for a line of the server that has at least a warning's priority, and matches the pattern.
func (g *guest) expectWarning(pattern string) {
	g.t.Helper()
	g.await("journalctl -u balsa -t balsa -p warning -o cat | grep -E '" + pattern + "'")
}

// expectProgram checks which binary a unit is running.
func (g *guest) expectProgram(unit, path string) {
	g.t.Helper()
	g.prints("readlink /proc/$(systemctl show -P MainPID "+unit+")/exe", path)
}
