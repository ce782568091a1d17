package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/internal/base/suggest"
)

// flagHints are hints for commands whose arguments can look like flags.
var flagHints = map[string]string{
	"put":   "; put -- before a value that starts with -",
	"grant": "; the TTL must be at least 1 second",
	"lock":  "; put -- before a command that has flags",
	"watch": "; put -- before a command that has flags",
}

// FlagError turns a flag parsing error into one with a suggestion.
func FlagError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidSyntaxError](err); ok {
		name, _, _ := strings.Cut(invalid.GetSpecifiedFlag(), "=") // the value may be a secret
		return InputError("bad flag syntax: %s; a flag starts with two dashes", name)
	}
	var missing *pflag.NotExistError
	if !errors.As(err, &missing) {
		return &ExitError{ExitInput, err}
	}
	if cmd.HasSubCommands() { // "balsa gte --prefix k" names no command, whatever its flags are
		if err := UnknownCommand(cmd, cmd.Flags().Args()); err != nil {
			return err
		}
	}
	name, also := missing.GetSpecifiedName(), flagHints[cmd.Name()]
	if len(name) == 1 {
		return InputError("unknown flag -%s; see %s --help%s", name, cmd.CommandPath(), also)
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return InputError("unknown flag --%s%s; see %s --help", name, suggest.DidYouMean(name, names, "--"),
		cmd.CommandPath())
}
