// Package serverflags puts the settings of a server on the command line: flags, their help, and "balsa config".
package serverflags

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// NewServerCommand returns "balsa server" with a flag for each setting. The caller adds the help text and RunE.
func NewServerCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "server", Args: noArguments}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		// The flags of "etcd grpc-proxy start" are unknown, but the command is the reason.
		return cmp.Or(noArguments(cmd, cmd.Flags().Args()), unknownProtection(err), cli.FlagError(cmd, err))
	})
	AddFlags(cmd)
	cmd.Flags().SortFlags = false
	showGroups(cmd)
	return cmd
}

// unknownProtection names the protective setting that an unknown flag stands for. The nearest spelling would suggest
// --cert-file for --ca-file, and a server with that change would accept any client.
func unknownProtection(err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return nil
	}
	name := unknown.GetSpecifiedName()
	if meant := loader.MeantProtection(strings.ToLower(name)); meant != "" {
		return cli.InputError("unknown flag --%s (did you mean --%s?); see balsa server --help", name, meant)
	}
	return nil
}

func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if args[0] == "gateway" || args[0] == "grpc-proxy" {
		return cli.InputError(`"etcd %s" is not supported: run it from etcd's binary, or connect clients directly to `+
			`the members`, args[0])
	}
	if _, err := loader.ParseBool(args[0]); err == nil {
		return cli.InputError("usage: balsa server [flags]; a boolean flag takes its value as --flag=%s", args[0])
	}
	if given := Given(cmd); slices.ContainsFunc(slices.Collect(maps.Keys(given)), loader.IsSecret) {
		// The argument may be the rest of that secret.
		return cli.InputError("usage: balsa server [flags]; an argument is not a flag: quote values that have spaces")
	}
	return cli.InputError("usage: balsa server [flags]; %q is not a flag", args[0])
}

// takesSettings is the annotation of a command that has the server's flags.
const takesSettings = "takes-settings"

// AddFlags gives a command the flags of the server: one for each setting, --config-file and, hidden, etcd's flags that
// Balsa lacks. Normalize and Load then treat the command as they treat "balsa server".
func AddFlags(cmd *cobra.Command) {
	fs := cmd.Flags()
	for _, f := range loader.Flags() {
		AddTextFlag(fs, f.Name, f.Default, f.Kind, f.Usage)
		added := fs.Lookup(f.Name)
		added.Hidden, added.Value.(*textValue).repeats = !loader.IsSetting(f.Name), f.Repeats
	}
	addCompletions(cmd)
	cmd.Annotations = map[string]string{takesSettings: "true"}
}

// AddTextFlag adds a flag whose value is parsed later. kind is the placeholder in the help, or "bool".
func AddTextFlag(fs *pflag.FlagSet, name, value, kind, usage string) {
	f := fs.VarPF(&textValue{text: value, kind: kind}, name, "", usage)
	if kind == "bool" {
		f.NoOptDefVal = "true"
	}
}

// textValue is the value of a flag as text. It is parsed later, together with the values from the environment and
// the file.
type textValue struct {
	text, kind string
	repeats    bool     // each occurrence adds to a list; otherwise the last one wins
	given      []string // the value of each occurrence
}

func (v *textValue) String() string { return v.text }
func (v *textValue) Type() string   { return v.kind }

func (v *textValue) Set(s string) error {
	v.given = append(v.given, s)
	if v.repeats && v.text != "" {
		s = v.text + "," + s
	}
	v.text = s
	return nil
}

// Normalize turns -name into --name if cmd has the server's flags, because etcd accepts both.
func Normalize(cmd *cobra.Command, args []string) []string {
	if cmd.Annotations[takesSettings] == "" {
		return args
	}
	normalized, _, _ := scan(cmd.Flags(), args)
	return normalized
}

// OnlyFlags returns the settings that args sets, or nil if args contains anything but flags and their values.
func OnlyFlags(args []string) []string {
	if !slices.ContainsFunc(args, namesSetting) { // or every command would build the server's flags
		return nil
	}
	_, names, hasWords := scan(NewServerCommand().Flags(), args)
	if hasWords {
		return nil
	}
	return slices.DeleteFunc(names, func(name string) bool { return !loader.IsSetting(name) })
}

func namesSetting(arg string) bool {
	name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
	return strings.HasPrefix(arg, "-") && loader.IsSetting(name)
}

// scan splits a command line as Go's flag package does. It returns the arguments in pflag's syntax, the names of the
// flags, and whether there are other arguments. Values stay as they are: "--quota-backend-bytes -10" has one flag.
func scan(fs *pflag.FlagSet, args []string) (normalized, names []string, hasWords bool) {
	normalized = slices.Clone(args)
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return normalized, names, hasWords || i+1 < len(args)
		}
		if len(arg) < 2 || arg[0] != '-' {
			hasWords = true
			continue
		}
		text := strings.TrimPrefix(arg[1:], "-")
		name, _, hasValue := strings.Cut(text, "=")
		f := fs.Lookup(name)
		isShorthand := f == nil && arg[1] != '-' && (len(name) == 1 || fs.ShorthandLookup(arg[1:2]) != nil &&
			!strings.Contains(name, "-") && name != "help")
		if !isShorthand {
			normalized[i] = "--" + text
		}
		names = append(names, name)
		takesNext := f != nil && f.NoOptDefVal == "" ||
			f == nil && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-")
		if takesNext && !hasValue {
			i++
		}
	}
	return normalized, names, hasWords
}

// Input returns the settings on cmd's command line and in the environment.
func Input(a *cli.App, cmd *cobra.Command) loader.Input {
	in := InputOf(a, Given(cmd))
	in.EarlierFlags = map[string][]string{}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if v, ok := f.Value.(*textValue); ok {
			in.EarlierFlags[f.Name] = v.given[:len(v.given)-1]
		}
	})
	return in
}

// Given returns the values of the server's flags on cmd's command line, by name.
func Given(cmd *cobra.Command) map[string]string {
	flags := map[string]string{}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if loader.IsFlag(f.Name) { // other flags belong to the command itself
			flags[f.Name] = f.Value.String()
		}
	})
	return flags
}

// InputOf returns the settings in flags and in the environment.
func InputOf(a *cli.App, flags map[string]string) loader.Input {
	return loader.Input{
		Flags: flags, Environ: a.Environ(), ClientFlags: client.EnvFlags, JoinLogin: client.JoinLogin(a),
		Version: a.Version, AsEtcd: a.AsEtcd,
	}
}

// Load is starter.Load for a command with the server's flags.
func Load(a *cli.App, cmd *cobra.Command) (*loader.Server, []string, error) {
	c, warnings, err := starter.Load(Input(a, cmd))
	return c, warnings, cli.WithExitCode(err)
}

// ParseArgs returns a server command that has parsed args.
func ParseArgs(args []string) (*cobra.Command, error) {
	cmd := NewServerCommand()
	if err := cmd.ParseFlags(Normalize(cmd, args)); err != nil {
		return nil, cmd.FlagErrorFunc()(cmd, err)
	}
	return cmd, cmd.ValidateArgs(cmd.Flags().Args())
}

// ServerFlags returns the server's flags on cmd's command line, quoted for a shell. A boolean flag needs the form
// --name=value. It omits secrets, which only a bootstrap needs.
func ServerFlags(cmd *cobra.Command) (words []string) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if loader.IsFlag(f.Name) && !loader.IsSecret(f.Name) {
			separator := " "
			if f.NoOptDefVal != "" {
				separator = "="
			}
			words = append(words, "--"+f.Name+separator+cli.Quote(f.Value.String()))
		}
	})
	return words
}
