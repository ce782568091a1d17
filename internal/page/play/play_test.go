package play

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/record"
)

// stories reads the page's stories.
func stories(t *testing.T) (all []Story) {
	t.Helper()
	read(t, "../static/stories.json", &all)
	return all
}

func read(t *testing.T, name string, v any) {
	t.Helper()
	b, err := os.ReadFile(name)
	if err == nil {
		err = json.Unmarshal(b, v)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

// storyMax is how long a story may take, in simulated time.
const storyMax = 30 * time.Second

// playStory plays a story to its end. It returns the moments, and the number of beats that never started.
func playStory(t *testing.T, s Story) (ms []Moment, left int) {
	t.Helper()
	p := open(t, Run{Seed: s.Seed, Calm: true, Members: s.Members, Story: &s})
	for !p.IsStoryOver() && p.run.Now() < storyMax {
		ms = append(ms, p.On(storyMax, 1)...)
	}
	return ms, len(p.story.Beats)
}

func open(t *testing.T, r Run) *Player {
	t.Helper()
	p, err := Open(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

// TestStories: each story reaches its end, all its actions succeed, and its narration has no unbound name. When a code
// change alters the seeds' runs, a story may need another seed: the test suggests some.
func TestStories(t *testing.T) {
	for _, s := range stories(t) {
		ms, left := playStory(t, s)
		checkMoments(t, s, ms)
		if left == 0 {
			continue
		}
		t.Errorf("%s: %d beats never start; the first is %q", s.Name, left, s.Beats[len(s.Beats)-left].Say)
		var seeds []uint64
		for was := s.Seed; s.Seed < was+200 && len(seeds) < 5; s.Seed++ {
			if _, left := playStory(t, s); left == 0 {
				seeds = append(seeds, s.Seed)
			}
		}
		t.Errorf("%s: it works with the seeds %v: choose one that passes TestCommittedWasmPlaysStories", s.Name, seeds)
	}
}

// checkMoments checks a story's actions and narration.
func checkMoments(t *testing.T, s Story, ms []Moment) {
	t.Helper()
	next := 'A' // the letter of the next write
	for _, m := range ms {
		if strings.HasPrefix(m.Deed, "write.") {
			next++
		}
		for _, named := range regexp.MustCompile("`([A-Z])`").FindAllStringSubmatch(m.Say, -1) {
			if rune(named[1][0]) >= next {
				t.Errorf("%s: command %s is not written yet: %s", s.Name, named[1], m.Say)
			}
		}
		if m.Wrong != "" {
			t.Errorf("%s: action %s failed: %s", s.Name, m.Deed, m.Wrong)
		}
		if strings.ContainsAny(m.Say, "{}") {
			t.Errorf("%s: unbound name: %s", s.Name, m.Say)
		}
	}
}

// TestEntries: the trace names the value in each command's entry before the write is acknowledged, also for commands of
// sessions. The page labels log entries with it.
func TestEntries(t *testing.T) {
	kinds, acknowledged := make(map[string]bool), 0
	for seed := uint64(1); len(kinds) < 4 || acknowledged == 0; seed++ {
		if seed > 20 {
			t.Fatalf("%d writes are acknowledged, and the entries are of the types %v", acknowledged, kinds)
		}
		logged := make(map[[2]uint64]bool) // by index and value
		for _, text := range lines(open(t, Run{Seed: seed, Flags: "members=3"}).On(5*time.Second, 1<<30)) {
			var l struct {
				record.TraceLine
				Value uint64
			}
			if err := json.Unmarshal([]byte(text), &l); err != nil {
				t.Fatal(err)
			}
			switch {
			case l.Kind == "entry":
				kinds[l.What], logged[[2]uint64{uint64(l.Index), l.Value}] = true, true
			case l.Kind == record.TraceEnd && l.Call.Write && l.Call.Outcome == "applied" && l.Index != 0:
				if acknowledged++; !logged[[2]uint64{uint64(l.Index), l.Call.Value}] {
					t.Fatalf("seed %d: no entry has the value of %s", seed, text)
				}
			}
		}
	}
}

// TestAgain: the same run with the same actions is reproducible. Rewinding in the page depends on that.
func TestAgain(t *testing.T) {
	for _, s := range stories(t) {
		first, _ := playStory(t, s)
		r := Run{Seed: s.Seed, Calm: true, Members: s.Members}
		for _, m := range first {
			if m.Deed != "" {
				r.Deeds = append(r.Deeds, Deed{m.Step, m.Deed})
			}
		}
		p := open(t, r)
		var again []Moment
		for last := first[len(first)-1].Step; p.run.Steps() < last; {
			again = append(again, p.On(storyMax, 1)...)
		}
		if !slices.Equal(lines(first), lines(again)) {
			t.Errorf("%s: the same actions after the same steps give a different run", s.Name)
		}
	}
}

func lines(ms []Moment) (all []string) {
	for _, m := range ms {
		for _, l := range m.Lines {
			all = append(all, string(l))
		}
	}
	return all
}

// TestActing: a user's action ends the story, and a run that was skipped to a step continues from there.
func TestActing(t *testing.T) {
	s := stories(t)[0]
	p := open(t, Run{Seed: s.Seed, Calm: true, Members: s.Members, Story: &s})
	p.Skip(20)
	if at := p.run.Steps(); at != 20 {
		t.Errorf("it is at step %d", at)
	}
	if m := p.Do("kill.n1"); m.Wrong != "" || m.Step != 20 || len(m.Lines) == 0 || !p.IsStoryOver() {
		t.Errorf("%+v; the story has ended: %v", m, p.IsStoryOver())
	}
	if m := p.Do("kill.n1"); m.Wrong != "n1 is down" || len(m.Lines) > 0 {
		t.Errorf("%+v", m)
	}
	for _, bad := range []string{
		"", "kill", "kill.n9", "kill.x", "cut.n2", "cut.n2/n2", "lose.0", "lose.99999", "dance.n1",
	} {
		if m := p.Do(bad); m.Wrong == "" {
			t.Errorf("%q can be done", bad)
		}
	}
}

// TestParse: the replay command that a failure prints parses to the failed run.
func TestParse(t *testing.T) {
	for text, want := range map[string]Run{
		"go test ./sim -run Seeds -seed=6 -members=3 -v": {Seed: 6, Flags: "members=3"},
		"replay: go test ./sim -run Seeds -seed=6 -v":    {Seed: 6},
		"balsa sim replay 489006 --without=f3 --all":     {Seed: 489006, Flags: "without=f3"},
		" -seed=42  -faults=kill -add=power.n2@2.5s ":    {Seed: 42, Flags: "faults=kill add=power.n2@2.5s"},
		"42": {Seed: 42},
	} {
		r, err := Parse(text)
		if err != nil || r.Seed != want.Seed || r.Flags != want.Flags {
			t.Errorf("%q is %+v, %v", text, r, err)
		}
		open(t, r)
	}
	for _, bad := range []string{
		"", "replay", "-seed=x", "-seed=6 -members=99", "-seed=6 -color=red", "-seed=6 -add=x", "-seed=-1",
	} {
		if r, err := Parse(bad); err == nil {
			t.Errorf("%q is %+v", bad, r)
		}
	}
}

// TestWords: the page has a sentence for each event of the core, and its indicators are properties that runs are
// checked for.
func TestWords(t *testing.T) {
	var rules struct {
		Events, Lamps map[string]any
	}
	read(t, "../static/rules.json", &rules)
	for _, name := range record.EventNames {
		if rules.Events[name] == nil {
			t.Errorf("there is no sentence for the event %s", name)
		}
	}
	for name := range rules.Lamps {
		if _, ok := record.Properties[name]; !ok {
			t.Errorf("there is no property %s", name)
		}
	}
}
