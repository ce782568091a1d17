package etcdtool

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"
)

// globalFlags returns the flags that all of etcdctl's commands have.
func globalFlags(a *cli.App) *pflag.FlagSet {
	fs := clientCommand(a, "", "", nil).Flags()
	fs.VisitAll(func(f *pflag.Flag) { f.Hidden = false })
	fs.Lookup("write-out").Usage = formatUsage
	return fs
}

// applyEnvironment sets the global flags from BALSA_* and ETCDCTL_* variables. A flag overrides its variable.
func applyEnvironment(in *invocation) {
	names := []string{"cluster"}
	globalFlags(in.app).VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	ignoresPassword := client.UserOverridesPassword(in.app, in.flags)
	for _, name := range names {
		variable, value := client.LookupEnv(in.app, name)
		isEtcdctls := strings.HasPrefix(variable, "ETCDCTL_")
		switch {
		case value == "", in.flags.Lookup(name) == nil, name == "password" && ignoresPassword:
		case !isEtcdctls && !slices.Contains(client.EnvFlags, name): // BALSA_MAX_REQUEST_BYTES is the server's
		case !in.flags.Changed(name):
			if err := in.flags.Set(name, value); err != nil { // etcdctl continues too
				in.app.ToolLog("warn", "invalid environment variable "+variable, err)
			}
		}
	}
}

func checkTLS(in *invocation) error {
	if in.flags.Changed("cacert") && text(in.flags, "cacert") == "" {
		return badArgs("empty string is passed to --cacert option")
	}
	if cert, key := text(in.flags, "cert"), text(in.flags, "key"); (cert == "") != (key == "") {
		return badArgs("KeyFile and CertFile must both be present[key: %s, cert: %s]", key, cert)
	}
	for _, name := range []string{"cert", "key", "cacert"} {
		if text(in.flags, name) == "" {
			continue
		}
		f, err := os.Open(text(in.flags, name))
		if err != nil {
			return badArgs("%v", err)
		}
		f.Close()
	}
	return nil
}

// askLogin completes --user and --password. With either of them empty, the client is anonymous.
func askLogin(in *invocation) (err error) {
	user, password := text(in.flags, "user"), text(in.flags, "password")
	if user == "" || password != "" || text(in.flags, "auth-jwt-token") != "" {
		return nil
	}
	user, password, hasBoth := strings.Cut(user, ":")
	if !hasBoth {
		password, err = askPassword(in.ctx, in.app, "Password: ")
	}
	if password == "" {
		user = ""
	}
	set(in.flags, "user", user)
	set(in.flags, "password", password)
	return failure(err)
}

// askPassword prompts on standard output, and also accepts a pipe.
func askPassword(ctx context.Context, a *cli.App, prompt string) (string, error) {
	if a.StdinIsTerminal() {
		onStdout := *a
		onStdout.Stderr = a.Stdout
		return onStdout.AskPassword(ctx, prompt)
	}
	cli.Linef(a.Stdout, "%s", prompt)
	return readLine(ctx, a)
}

// readLine reads without a buffer, because the rest of standard input belongs to the command.
func readLine(ctx context.Context, a *cli.App) (string, error) {
	in := bounded.NewReader(&cli.InterruptibleReader{Ctx: ctx, R: a.Stdin}, "the password", bounded.PasswordBytesMax)
	var line []byte
	for b := []byte{0}; ; line = append(line, b[0]) {
		_, err := io.ReadFull(in, b)
		if errors.Is(err, io.EOF) || b[0] == '\n' {
			return strings.TrimSuffix(string(line), "\r"), nil
		}
		if err != nil {
			return "", err
		}
	}
}

// badInput returns etcdctl's error for standard input that it cannot use. etcdctl has no limit, and so no text for it.
func badInput(err error, text string) error {
	if errors.Is(err, bounded.ErrTooLarge) {
		text = err.Error()
	}
	return reword(err, exitBadArgs, text)
}

// noTimeout is effectively unlimited.
const noTimeout = 365 * 24 * time.Hour

func (c command) setConnection(in *invocation) error {
	if endpoints, _ := in.flags.GetStringSlice("endpoints"); len(endpoints) == 0 {
		return fail(cli.ExitConnect, "etcdclient: no available endpoints")
	}
	if timeout, _ := in.flags.GetDuration("dial-timeout"); timeout <= 0 {
		set(in.flags, "dial-timeout", in.flags.Lookup("dial-timeout").DefValue)
	}
	switch timeout, _ := in.flags.GetDuration("command-timeout"); {
	case c.untimed && (timeout <= 0 || !in.flags.Changed("command-timeout")):
		set(in.flags, "command-timeout", noTimeout.String())
	case timeout <= 0:
		return failure(context.DeadlineExceeded)
	}
	return nil
}

const formatUsage = "output format: simple, json, fields, protobuf or table"

func checkFormat(format string) error {
	if !slices.Contains([]string{"simple", "json", "fields", "protobuf", "table"}, format) {
		return fail(exitBadFeature, "unsupported output format")
	}
	return nil
}

func unsupported(format string) error {
	return fail(exitBadFeature, "%s not supported as output format", format)
}

// setFormat provides the format that balsa lacks. Like etcdctl, a command rejects it only when it prints, after its
// request.
func setFormat(in *invocation) error {
	format := text(in.flags, "write-out")
	if format != "protobuf" {
		return checkFormat(format)
	}
	set(in.flags, "write-out", "json")
	in.app.Encode = func(response any) ([]byte, error) {
		if m, ok := response.(proto.Message); ok {
			return proto.Marshal(m.ProtoReflect().Interface())
		}
		return nil, unsupported(format)
	}
	return nil
}
