package play

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// Story is a narrated run. It does not hard-code who is elected or when: its beats wait for events, and bind names to
// the members involved. So a story stays correct when a code change alters its seed's run.
type Story struct {
	Name    string `json:"name"`
	Title   string `json:"title"`
	Asks    string `json:"asks"` // the question that it answers
	Seed    uint64 `json:"seed"`
	Members int    `json:"members"`
	Beats   []Beat `json:"beats"`
	Try     string `json:"try"` // suggestions for the reader to try afterwards
}

// Beat is one step of a story: narration and optional actions. A name in braces, such as {A}, stands for a member.
type Beat struct {
	// When is a pattern for a trace line: the beat starts at the first matching line after the previous beat. The text
	// field matches by substring, and * matches any value.
	When map[string]any `json:"when,omitempty"`
	// After is the delay in milliseconds of simulated time. It applies if When is nil.
	After time.Duration `json:"after,omitempty"`
	// As binds names to the members or messages in the matched line. It maps each name to a field of the line.
	As map[string]string `json:"as,omitempty"`
	// Forget unbinds names.
	Forget []string `json:"forget,omitempty"`
	// Others binds names to the members that are still unnamed, in the order of their IDs.
	Others []string `json:"others,omitempty"`
	Do     []string `json:"do,omitempty"`
	Say    string   `json:"say"`
	// StartsTask marks the caption to which the story's task, its last caption, sends the reader back. The page then
	// keeps the task on the screen from here on.
	StartsTask bool `json:"startsTask,omitempty"`
}

// activeStory is a story in progress.
type activeStory struct {
	Story                   // Beats has only those that have not started
	names map[string]string // member IDs by name
	since time.Duration     // when the last beat started
}

// next starts the next beat if it is due, and returns the beat's actions and narration. It consumes the lines up to the
// one that triggered the beat.
func (t *activeStory) next(lines *[]json.RawMessage, now time.Duration, header json.RawMessage) (
	actions []string, say string, started bool,
) {
	if len(t.Beats) == 0 {
		return nil, "", false
	}
	b := t.Beats[0]
	if b.When != nil {
		line := t.find(lines, b.When)
		if line == nil {
			return nil, "", false
		}
		for name, field := range b.As {
			t.names[name] = fmt.Sprint(line[field])
		}
	} else if now < t.since+b.After*time.Millisecond {
		return nil, "", false
	}
	for _, name := range b.Forget {
		delete(t.names, name)
	}
	t.nameOthers(b.Others, header)
	t.Beats, t.since = t.Beats[1:], now
	for _, d := range b.Do {
		actions = append(actions, t.expand(d))
	}
	return actions, t.expand(b.Say), true
}

// find consumes lines up to the first that matches the fields, and returns that line.
func (t *activeStory) find(lines *[]json.RawMessage, fields map[string]any) map[string]any {
	for len(*lines) > 0 {
		line := (*lines)[0]
		*lines = (*lines)[1:]
		var decoded map[string]any
		d := json.NewDecoder(bytes.NewReader(line))
		d.UseNumber()
		if d.Decode(&decoded) == nil && t.matches(decoded, fields) {
			return decoded
		}
	}
	return nil
}

func (t *activeStory) matches(line, fields map[string]any) bool {
	for name, want := range fields {
		got := line[name]
		if inner, ok := want.(map[string]any); ok {
			if nested, ok := got.(map[string]any); !ok || !t.matches(nested, inner) {
				return false
			}
			continue
		}
		text := t.expand(fmt.Sprint(want))
		if got != nil && (text == "*" || name == "text" && strings.Contains(fmt.Sprint(got), text)) {
			continue
		}
		if got == nil || fmt.Sprint(got) != text {
			return false
		}
	}
	return true
}

func (t *activeStory) nameOthers(names []string, header json.RawMessage) {
	var h struct{ Members []int }
	json.Unmarshal(header, &h)
	taken := make(map[string]bool)
	for _, id := range t.names {
		taken[id] = true
	}
	for _, id := range h.Members {
		if len(names) > 0 && !taken[fmt.Sprint(id)] {
			t.names[names[0]], names = fmt.Sprint(id), names[1:]
		}
	}
}

// expand replaces the names in text with the members' IDs.
func (t *activeStory) expand(text string) string {
	for name, id := range t.names {
		text = strings.ReplaceAll(text, "{"+name+"}", id)
	}
	return text
}
