package cli

import (
	"strings"

	"github.com/spf13/pflag"
)

// descriptionColumnMax is the column at which the descriptions of flags start at the latest. pflag aligns them behind
// the longest flag, which leaves them as few as 24 columns.
const descriptionColumnMax = 28

// FlagHelp lists flags with their descriptions. If the flags are short, each description stands beside its flag, and
// otherwise below it.
func FlagHelp(flags *pflag.FlagSet) string {
	const gap = "   " // pflag's
	var below strings.Builder
	column := 0
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		alone := pflag.NewFlagSet("", pflag.ContinueOnError)
		alone.AddFlag(f)
		row := alone.FlagUsages()
		start := strings.Index(row, "--")
		end := start + strings.Index(row[start:], gap)
		column = max(column, end+len(gap))

		const indent = "          "
		description := indent + strings.Join(strings.Fields(row[end:]), " ")
		below.WriteString(row[:end] + " \n") // scripts look for a flag's name and a space
		below.WriteString(strings.Join(wrap(description, indent), "\n") + "\n")
	})
	if column <= descriptionColumnMax {
		return flags.FlagUsagesWrapped(TerminalColumns)
	}
	return below.String()
}
