package etcdtool

import (
	"cmp"
	"errors"
	"math"
	"os/exec"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/keys"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

const electArgs = "elect takes one election name argument and an optional proposal argument"

// streamCommands run until they are stopped.
var streamCommands = []command{
	{path: "watch", args: arity{most: math.MaxInt}, check: checkWatch, failed: watchFailed},
	{path: "lock",
		args:  arity{1, math.MaxInt, "lock takes a lock name argument and an optional command to execute", ""},
		check: checkLock, failed: sessionFailed("session expired")},
	{path: "elect", args: arity{1, 2, electArgs, electArgs}, check: checkElect,
		failed: sessionFailed("elect: session expired")},
	{path: "make-mirror", build: mirrorCommand, args: exactly(1, "make-mirror takes one destination argument"),
		untimed: true},
}

func checkWatch(in *invocation) error {
	const badNumber = "bad number of arguments"
	_, key := client.LookupEnv(in.app, "watch-key")
	_, end := client.LookupEnv(in.app, "watch-range-end")
	bounds, dash := len(in.args), in.flags.ArgsLenAtDash()
	if dash >= 0 {
		bounds = dash
	}
	switch {
	case key == "" && end != "":
		return badArgs("ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=%q", end)
	case isOn(in.flags, "interactive"):
		in.args = nil
	case dash == len(in.args):
		return badArgs(badNumber + " (found separator --, but no commands)")
	case bounds == 0 && key == "":
		return badArgs(badNumber)
	case bounds > 0 && key != "":
		return badArgs(badNumber + " (found conflicting environment key)")
	case isOn(in.flags, "prefix") && (bounds == 2 || end != ""):
		return badArgs("`range_end` and `--prefix` are mutually exclusive")
	case bounds > 2 && dash < 0:
		in.args = in.args[:1]
	}
	return nil
}

func watchFailed(in *invocation, err error) error {
	if errors.Is(err, keys.ErrEndOfInput) {
		return fail(cli.ExitInput, "error reading watch request line: EOF")
	}
	canceled, ok := errors.AsType[*client.CanceledError](err)
	if !ok {
		return failure(err)
	}
	reason := rpctypes.ErrCompacted
	if r := canceled.Response; r.CompactRevision == 0 {
		reason = errors.New(r.CancelReason)
	}
	cli.Linef(in.app.Stderr, "watch was canceled (%v)", reason)
	return reword(err, cli.ExitCanceled, "watch is canceled by the server")
}

func checkLock(in *invocation) error {
	if number(in.flags, "ttl") <= 0 {
		set(in.flags, "ttl", "60") // the default of a session in etcd's client
	}
	if len(in.args) == 1 {
		return nil
	}
	_, err := exec.LookPath(in.args[1])
	return failure(err)
}

func checkElect(in *invocation) error {
	switch listens := isOn(in.flags, "listen"); {
	case !listens && len(in.args) == 1:
		return badArgs("no proposal argument but -l not set")
	case listens && len(in.args) == 2:
		return badArgs("proposal given but -l is set")
	}
	return nil
}

func sessionFailed(expired string) func(*invocation, error) error {
	return func(in *invocation, err error) error {
		switch exit, exited := errors.AsType[*cli.CommandExitError](err); {
		case exited && exit.Signal != 0:
			return fail(exitCommandKilled, "%s", exit.ToolText())
		case exited:
			return fail(exit.Code, "%s", exit.ToolText())
		case errors.Is(err, client.ErrSessionLost):
			return reword(err, cli.ExitFailure, expired)
		}
		return failure(cmp.Or(in.ctx.Err(), err))
	}
}
