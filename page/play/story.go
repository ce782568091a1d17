package play

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// Story is a run that explains itself. It does not say who is elected or when: its beats wait for what is to happen,
// and give names to whom it happens. So a story stays true when the code makes other runs of its seed.
type Story struct {
	Name    string `json:"name"`
	Title   string `json:"title"`
	Asks    string `json:"asks"` // the question that it answers
	Seed    uint64 `json:"seed"`
	Members int    `json:"members"`
	Beats   []Beat `json:"beats"`
	Try     string `json:"try"` // what readers can do afterwards
}

// Beat is something that the story says, and perhaps does. A name in braces stands for a member, as {A}.
type Beat struct {
	// When has fields of a line of the trace: the beat starts with the first such line after the beat before. Text
	// matches if it is a part of the line's, and * matches any value.
	When map[string]any `json:"when,omitempty"`
	// After is how many milliseconds of virtual time pass first, if there is no When.
	After time.Duration `json:"after,omitempty"`
	// As gives names to members, or to messages, that the line has: the name, and the line's field.
	As map[string]string `json:"as,omitempty"`
	// Forget takes names away.
	Forget []string `json:"forget,omitempty"`
	// Others gives names to the members that have none, in the order of their ids.
	Others []string `json:"others,omitempty"`
	Do     []string `json:"do,omitempty"`
	Say    string   `json:"say"`
}

// telling is a story that is being told.
type telling struct {
	Story                   // Beats are those that have not started
	names map[string]string // of members: the number by the name
	since time.Duration     // when the last beat started
}

// next starts the next beat if its moment has come, and returns what the beat does and says. It takes the lines up to
// the one that the beat has waited for.
func (t *telling) next(lines *[]json.RawMessage, now time.Duration, header json.RawMessage) (
	deeds []string, say string, begins bool,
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
		deeds = append(deeds, t.filled(d))
	}
	return deeds, t.filled(b.Say), true
}

// find takes lines up to the first that has these fields, and returns that.
func (t *telling) find(lines *[]json.RawMessage, fields map[string]any) map[string]any {
	for len(*lines) > 0 {
		line := (*lines)[0]
		*lines = (*lines)[1:]
		var has map[string]any
		d := json.NewDecoder(bytes.NewReader(line))
		d.UseNumber()
		if d.Decode(&has) == nil && t.matches(has, fields) {
			return has
		}
	}
	return nil
}

func (t *telling) matches(line, fields map[string]any) bool {
	for name, want := range fields {
		is := line[name]
		if inner, ok := want.(map[string]any); ok {
			if of, ok := is.(map[string]any); !ok || !t.matches(of, inner) {
				return false
			}
			continue
		}
		text := t.filled(fmt.Sprint(want))
		if is != nil && (text == "*" || name == "text" && strings.Contains(fmt.Sprint(is), text)) {
			continue
		}
		if is == nil || fmt.Sprint(is) != text {
			return false
		}
	}
	return true
}

func (t *telling) nameOthers(names []string, header json.RawMessage) {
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

// filled puts the members' numbers in place of their names.
func (t *telling) filled(text string) string {
	for name, id := range t.names {
		text = strings.ReplaceAll(text, "{"+name+"}", id)
	}
	return text
}
