// Package remedy is advice as data. A [Remedy] is a list of steps, each of which is an [Action] with [Args]. A step's
// command follows from these two. Its text is a template that they fill in, and that the advising code words to fit
// its situation. Programs act on the steps, and never on the text.
package remedy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/shell"
)

// Step is one instruction. Without an Action, it only explains or connects others.
type Step struct {
	Action Action `json:"action"`
	Args
	Command string `json:"command,omitzero"` // as it is printed; empty if none is
	text    string
}

// Remedy has its steps in the order in which they are printed. Many are alternatives: see each Action's premise.
type Remedy []Step

// Do returns a step without arguments: see [Args.Do].
func Do(action Action, template string, values ...any) Remedy {
	return Args{}.Do(action, template, values...)
}

// Text returns words that ask for no action.
func Text(template string, values ...any) Remedy { return Do("", template, values...) }

// Do returns a step. template is a format for values, and may have {command} and the placeholders of the arguments.
// Pass external input only as an argument or a value: those are not expanded.
func (a Args) Do(action Action, template string, values ...any) Remedy {
	s := Step{Action: action, Args: a}
	if strings.Contains(template, "{command}") {
		s.Command = a.command(action)
	}
	pairs := append(a.placeholders(), "{command}", s.Command)
	for i := range pairs {
		pairs[i] = strings.ReplaceAll(pairs[i], "%", "%%")
	}
	s.text = fmt.Sprintf(strings.NewReplacer(pairs...).Replace(template), values...)
	return Remedy{s}
}

// Show returns a step whose command is on a line of its own, after an introduction and a colon.
func (a Args) Show(action Action, introduction string) Remedy {
	return a.Do(action, shell.Step(introduction, "{command}"))
}

// Run returns a step that has a command, and no text.
func (a Args) Run(action Action) Remedy {
	return Remedy{{Action: action, Args: a, Command: a.command(action)}}
}

// Join concatenates remedies. It adds no separator.
func Join(parts ...Remedy) Remedy { return slices.Concat(parts...) }

// Numbered returns a numbered list, with one item on each line.
func Numbered(items ...Remedy) (list Remedy) {
	separator := ""
	for i, item := range items {
		list, separator = Join(list, Text("%s%d. ", separator, i+1), item), "\n"
	}
	return list
}

func (r Remedy) String() string {
	var b strings.Builder
	for _, s := range r {
		b.WriteString(s.text)
	}
	return b.String()
}

// Commands returns those of all steps.
func (r Remedy) Commands() (all []string) {
	for _, s := range r {
		if s.Command != "" {
			all = append(all, s.Command)
		}
	}
	return all
}

// Actions returns the steps that have an action.
func (r Remedy) Actions() (steps Remedy) {
	for _, s := range r {
		if s.Action != "" {
			steps = append(steps, s)
		}
	}
	return steps
}

// Without returns the steps that are not in other.
func (r Remedy) Without(other Remedy) Remedy {
	return slices.DeleteFunc(slices.Clone(r), func(s Step) bool {
		return slices.ContainsFunc(other, func(o Step) bool { return o.Action == s.Action && o.text == s.text })
	})
}
