package diagnosis

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/shell"
)

var sprintf = fmt.Sprintf

// onHost returns a command that is to be run on the hosts of some members.
func onHost(action remedy.Action, names ...string) remedy.Remedy {
	return remedy.Args{Hosts: names}.Run(action)
}

func trim(text string) string {
	for _, prefix := range []string{"balsa: ", "connect: "} {
		text = strings.TrimPrefix(text, prefix)
	}
	return strings.TrimSuffix(text, ".")
}

func titles(members []*member) (all []string) {
	for _, m := range members {
		all = append(all, m.title)
	}
	return all
}

// commaList returns the value of a flag that names members.
func commaList(members []*member) string { return shell.Quote(strings.Join(titles(members), ",")) }

// list returns "a", "a and b" or "a, b and c".
func list(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " and " + words[len(words)-1]
}

func pick[N int | int64 | uint64](n N, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

func plural[N int | int64 | uint64](n N, one, many string) string {
	digits := fmt.Sprint(n)
	for i := len(digits) - 3; i > 0 && digits[i-1] != '-'; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits + " " + pick(n, one, many)
}

// size formats as etcdctl does. Its library cannot be used, because package admin links this package.
func size(bytes int64) string {
	if bytes < 10 {
		return sprintf("%d B", max(bytes, 0))
	}
	value, units := float64(bytes), []string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}
	for value >= 1000 {
		value, units = value/1000, units[1:]
	}
	value = math.Round(value*10) / 10
	if value < 10 {
		return sprintf("%.1f %s", value, units[0])
	}
	return sprintf("%.0f %s", value, units[0])
}

// duration rounds to what a reader needs.
func duration(d time.Duration) string {
	switch {
	case d < 10*time.Millisecond:
		return sprintf("%.1f ms", float64(d)/float64(time.Millisecond))
	case d < time.Second:
		return sprintf("%d ms", d.Milliseconds())
	case d < 10*time.Second:
		return sprintf("%.1f s", d.Seconds())
	case d < 2*time.Minute:
		return sprintf("%.0f s", d.Seconds())
	case d < 2*time.Hour:
		return sprintf("%.0f minutes", d.Minutes())
	case d < 48*time.Hour:
		return sprintf("%.0f hours", d.Hours())
	}
	return sprintf("%.0f days", d.Hours()/24)
}

func moment(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
