package reference

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// lossMin is the disadvantage above which a row is a loss.
const lossMin = 1.05

// loss is a row in which Balsa is worse than a rival.
type loss struct {
	comparison
	table table
	rival figure
}

func (l loss) group() kind {
	if l.table.isLibrary {
		return kindLibrary
	}
	return l.metric.kind
}

// mayBeNoise reports whether Balsa was no worse in some round.
func (l loss) mayBeNoise() bool {
	ratios := l.ratios(l.rival)
	return len(ratios) > 0 && slices.Min(ratios) <= 1 && slices.Max(ratios) >= 1
}

var lossGroups = []kind{
	kindCPU, kindWritten, kindMemory, kindLatency, kindThroughput, kindTime, kindFailures, kindLibrary,
}

// losses returns those of the reference's tables, by group.
func (r *Results) losses() (map[kind][]loss, error) {
	all := map[kind][]loss{}
	for _, t := range r.tables() {
		rows, err := r.compare(t)
		if err != nil {
			return nil, errors.New("a table lacks figures, so the list would be incomplete")
		}
		for _, c := range rows {
			for _, other := range c.others {
				if other.isRival && c.disadvantage(other) > lossMin {
					l := loss{c, t, other}
					all[l.group()] = append(all[l.group()], l)
				}
			}
		}
	}
	return all, nil
}

func (r *Results) lossTable() (string, error) {
	all, err := r.losses()
	lines := [][]string{{"Kind", "Table", "Row", "Compared with", "Ratio"}}
	for _, group := range lossGroups {
		for _, l := range all[group] {
			ratio := cmp.Or(l.ratioCell(l.rival), "the other has none")
			if l.mayBeNoise() {
				ratio += " †"
			}
			lines = append(lines, []string{string(group), l.table.header, l.label, l.rival.title, ratio})
		}
	}
	return markdownTable(lines, 4), err
}

// lossList is the README's summary of lossTable.
func (r *Results) lossList() (string, error) {
	all, err := r.losses()
	var text strings.Builder
	for _, group := range lossGroups {
		if len(all[group]) > 0 {
			text.WriteString(wrap(fmt.Sprintf("- **%s:** %s.", group, summarize(all[group])), "  "))
		}
	}
	return text.String(), err
}

// summarize names the topics of some losses. It counts the phases of the day if they are too many to name.
func summarize(losses []loss) string {
	const phasesMax = 5
	var day, others []loss
	for _, l := range losses {
		if l.experiment == "day" && l.label != report.WholeDay {
			day = append(day, l)
		} else {
			others = append(others, l)
		}
	}
	parts, phases := topics(others), topics(day)
	if len(phases) > phasesMax {
		parts = append(parts, fmt.Sprintf("%d phases of a Kubernetes day%s", len(phases), worstRatio(day)))
	} else if len(phases) > 0 {
		parts = append(parts, "in a Kubernetes day, "+strings.Join(phases, ", "))
	}
	return strings.Join(parts, "; ")
}

func topics(losses []loss) (texts []string) {
	var order []string
	byTopic := map[string][]loss{}
	for _, l := range losses {
		if byTopic[l.topic] == nil {
			order = append(order, l.topic)
		}
		byTopic[l.topic] = append(byTopic[l.topic], l)
	}
	for _, topic := range order {
		texts = append(texts, topic+worstRatio(byTopic[topic]))
	}
	return texts
}

// worstRatio returns the worst ratio in parentheses, of the losses that have enough rounds for the README.
func worstRatio(losses []loss) string {
	quotable := slices.DeleteFunc(slices.Clone(losses), func(l loss) bool {
		return len(l.ratios(l.rival)) < readmeRounds
	})
	if len(quotable) == 0 {
		return ""
	}
	worst := slices.MaxFunc(quotable, func(a, b loss) int {
		return cmp.Compare(a.disadvantage(a.rival), b.disadvantage(b.rival))
	})
	text := formatRatio(report.Median(worst.ratios(worst.rival)))
	if worst.table.isLibrary {
		text += " of " + worst.rival.title
	}
	return " (" + text + ")"
}
