package remedy

import (
	"fmt"
	"strings"
	"testing"
)

// TestInputIsNotExpanded: names and paths may look like placeholders or verbs.
func TestInputIsNotExpanded(t *testing.T) {
	r := Args{Dir: "-%s {file}"}.Do(CheckData, `On %s, run "{command}"`, "{dir}%d")
	const command = "balsa data check './-%s {file}'"
	if r[0].Command != command || r.String() != `On {dir}%d, run "`+command+`"` {
		t.Errorf("got the command %s in: %v", r[0].Command, r)
	}
}

// TestCommands: a step has a command only if its text shows it, so a program cannot run what no operator would see.
func TestCommands(t *testing.T) {
	for action := range commands {
		args := Args{Flags: "--flag"}
		shown := args.Show(action, "Run")
		if c := shown[0].Command; c == "" || strings.Contains(c, "{") || shown.String() != "Run:\n  "+c {
			t.Errorf("%s has the command %q in: %v", action, c, shown)
		}
		if hidden := args.Do(action, "Do it").Commands(); hidden != nil {
			t.Errorf("%s has %q, which is not printed", action, hidden)
		}
	}
}

func TestHosts(t *testing.T) {
	for want, args := range map[string]Args{
		"df -h":                                {},
		"df -h   # on each member's host":      {AllHosts: true},
		"df -h   # on the host of a reboot":    {Hosts: []string{"a\nreboot"}},
		"df -h   # on the hosts of a, b and c": {Hosts: []string{"a", "b", "c"}},
	} {
		if got := args.Run(ShowDisks)[0].Command; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOf(t *testing.T) {
	inner := fmt.Errorf("no WAL: %w", Do(MountVolume, "mount it").Err())
	err := fmt.Errorf("%w, or\n%w", inner, Numbered(Text("think"), Do(Wait, "wait")).Err())
	if steps := Of(err); len(steps) != 2 || steps[0].Action != MountVolume || steps[1].Action != Wait {
		t.Errorf("got %#v", steps)
	}
	if got := fmt.Sprint(err); got != "no WAL: mount it, or\n1. think\n2. wait" {
		t.Errorf("got %q", got)
	}
}
