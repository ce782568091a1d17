package recording

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

var update = flag.Bool("update", false, "write testdata/layout.txt")

// accessors are the methods of the core that change nothing.
var accessors = strings.Fields(`Asleep ChangeWaits Configuration ElectionTicks HearsLeader HeartbeatTicks HeldByAll
	IsIdle Leader NextEpoch Refuses Renew SleepsThrough SleepsWell StateHolder Status TakesPart Term Uncommitted
	UnderWay DurableCommit LacksFormer Led`)

func TestEveryInputIsRecorded(t *testing.T) {
	source, err := os.ReadFile("input.go")
	if err != nil {
		t.Fatal(err)
	}
	for m := range reflect.TypeFor[*raft.Raft]().Methods() {
		recorded := slices.ContainsFunc(inputs, func(in any) bool { return reflect.TypeOf(in).Name() == m.Name })
		for _, pattern := range []string{"case %s:", "func (c *Core) %s(", "c.record(%s{"} {
			recorded = recorded && bytes.Contains(source, fmt.Appendf(nil, pattern, m.Name))
		}
		if recorded == slices.Contains(accessors, m.Name) {
			t.Errorf("raft.Raft.%s: if it can change the core, input.go needs its type, an entry in inputs, its case "+
				"in dispatch and a method of Core. If not, add it to accessors", m.Name)
		}
	}
}

func TestEveryMessageIsRecorded(t *testing.T) {
	files, _ := filepath.Glob("../../raft/*.go")
	n := 0
	for _, name := range files {
		if source, _ := os.ReadFile(name); !strings.HasSuffix(name, "_test.go") {
			n += len(regexp.MustCompile(`\) isMessage\(\)`).FindAll(source, -1))
		}
	}
	if n != len(messages) {
		t.Errorf("raft has %d messages, and the list in input.go has %d", n, len(messages))
	}
}

func TestLayout(t *testing.T) {
	if reflect.TypeFor[raft.Entry]().NumField() != 4 {
		t.Error("raft.Entry has other fields than encoder.entries and decoder.entries know")
	}
	if *update {
		os.WriteFile("testdata/layout.txt", []byte(currentLayout().text), 0o644)
	}
	if was, _ := os.ReadFile("testdata/layout.txt"); string(was) != currentLayout().text {
		t.Error("the core has other fields: run this test with -update, and read the difference. A new field is " +
			"recorded by itself. But of bytes only the number is kept, a string must hold nothing that clients " +
			"wrote, and two pointers to one thing become two things. Add a removed field to removedFields, and " +
			"a renamed one to renamed")
	}
}

// TestGolden: a stored recording can be read to its end. It may diverge if the core's rules have changed since.
func TestGolden(t *testing.T) {
	b, err := os.ReadFile("testdata/v1.rec")
	if errors.Is(err, os.ErrNotExist) && *update {
		b = recordDeposedLeader(t, Options{})
		err = os.WriteFile("testdata/v1.rec", b, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	steps, err := replay(b)
	if _, diverged := errors.AsType[*DivergedError](err); err != nil && !diverged {
		t.Fatal(err)
	}
	if len(steps) < 4 || steps[0].Status.Role != raft.Leader {
		t.Errorf("%d steps: %v", len(steps), err)
	}
}

func TestOtherLayouts(t *testing.T) {
	image := func(text string) []byte {
		var e encoder
		e.put(currentLayout().head, &head{Layout: text})
		e.put(newLayout(strings.SplitAfter(text, "\n")).core, newTrio(t).leader().Raft)
		return frame{kind: kindEnd}.appendTo(frame{kindImage, e.b}.appendTo([]byte(preamble)))
	}
	older := strings.Replace(currentLayout().text, "raft.Raft.votedFor raft.NodeID\n", "", 1)
	if s := mustReplay(t, image(older))[0].Status; s.VotedFor != 0 || s.Role != raft.Leader {
		t.Errorf("without the field of its vote: %+v", s)
	}
	for _, field := range []string{"raft.Raft.mood int", "raft.Raft.windowsDrain string"} {
		_, err := replay(image(currentLayout().text + field + "\n"))
		if !errors.Is(err, ErrFormat) || !strings.Contains(err.Error(), field) {
			t.Errorf("with a field of a later version: %v", err)
		}
	}
}
