package etcdtool

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/keys"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

const (
	rangeArgs = " command needs one argument as key and an optional argument as range_end"
	putArgs   = "put command needs 1 argument and input from stdin or 2 arguments"
)

// operations are the commands that a transaction may contain.
var operations = []command{
	{path: "get", build: keys.GetCommand, args: arity{1, 2, "get" + rangeArgs, ""}, check: checkGet},
	{path: "put", build: keys.PutCommand, args: arity{1, 2, putArgs, ""}, check: checkPut},
	{path: "del", build: keys.DelCommand, args: arity{1, 2, "del" + rangeArgs, "del" + rangeArgs}, check: checkDel},
}

var keyCommands = append([]command{
	{path: "txn", build: txnCommand, args: exactly(0, "txn command does not accept argument"), untimed: true},
	{path: "compaction", args: exactly(1, "compaction command needs 1 argument"), check: checkRevision},
}, operations...)

var leaseCommands = []command{
	{path: "lease grant", args: exactly(1, "lease grant command needs TTL argument"), check: checkTTL,
		failed: failsWith(cli.ExitFailure, "failed to grant lease (%s)")},
	{path: "lease revoke", args: exactly(1, "lease revoke command needs 1 argument"), check: checkLeaseID,
		failed: failsWith(cli.ExitFailure, "failed to revoke lease (%s)")},
	{path: "lease timetolive", args: exactly(1, "lease timetolive command needs lease ID as argument"),
		check: checkLeaseID, failed: failsWith(cli.ExitConnect, "%s"), untimed: true},
	{path: "lease keep-alive", args: exactly(1, "lease keep-alive command needs lease ID as argument"),
		check: checkLeaseID, failed: failsWith(cli.ExitConnect, "%s")},
	{path: "lease list", failed: failsWith(cli.ExitConnect, "%s"), untimed: true},
}

func checkExclusive(in *invocation, a, b string) error {
	if isOn(in.flags, a) && isOn(in.flags, b) {
		return errExclusive(a, b)
	}
	return nil
}

func errExclusive(a, b string) error {
	return badArgs("`--%s` and `--%s` cannot be set at the same time, choose one", a, b)
}

func checkRange(in *invocation) error {
	if len(in.args) > 1 && isOn(in.flags, "prefix") != isOn(in.flags, "from-key") {
		return badArgs("too many arguments, only accept one argument when `--prefix` or `--from-key` is set")
	}
	return checkExclusive(in, "prefix", "from-key")
}

func checkGet(in *invocation) error {
	return cmp.Or(checkRange(in), checkExclusive(in, "keys-only", "count-only"), checkConsistency(in),
		checkSort(in, "order", "order", "ASCEND", "DESCEND"),
		checkSort(in, "sort-by", "target", "CREATE", "KEY", "MODIFY", "VALUE", "VERSION"),
		checkFilter(in, "Create"), checkFilter(in, "Mod"), checkGetFormat(in))
}

func checkConsistency(in *invocation) error {
	if value := text(in.flags, "consistency"); value != "l" && value != "s" {
		return fail(exitBadFeature, "unknown consistency flag %q", value)
	}
	return nil
}

func checkSort(in *invocation, flag, noun string, valid ...string) error {
	if value := text(in.flags, flag); value != "" && !slices.Contains(valid, strings.ToUpper(value)) {
		return fail(exitBadFeature, "bad sort %s %s", noun, value)
	}
	return nil
}

func checkFilter(in *invocation, kind string) error {
	suffix := "-" + strings.ToLower(kind) + "-rev"
	switch least, most := number(in.flags, "min"+suffix), number(in.flags, "max"+suffix); {
	case most < 0:
		set(in.flags, "max"+suffix, "0")
	case most > 0 && least > most:
		return fail(exitBadFeature, "getMin%sRev(=%d) > getMax%[1]sRev(=%[3]d)", kind, least, most)
	}
	return nil
}

func checkGetFormat(in *invocation) error {
	switch format := text(in.flags, "write-out"); {
	case checkFormat(format) != nil: // it has its own error; an operation in a transaction has no format
	case isOn(in.flags, "count-only") && format != "fields":
		return badArgs("--count-only is only for `--write-out=fields`")
	case isOn(in.flags, "print-value-only") && format != "simple":
		return badArgs("print-value-only is only for `--write-out=simple`")
	}
	return nil
}

func checkPut(in *invocation) error {
	switch keepsValue := isOn(in.flags, "ignore-value"); {
	case keepsValue && len(in.args) > 1:
		return badArgs("put command needs only 1 argument when 'ignore-value' is set")
	case !keepsValue && len(in.args) == 1:
		in.hasReadInput = true
		value, err := in.app.ReadValue(in.ctx)
		if err != nil || len(value) == 0 {
			return badInput(err, putArgs)
		}
		in.args = append(in.args, string(value))
	}
	if _, err := strconv.ParseInt(text(in.flags, "lease"), 16, 64); err != nil {
		return badArgs("bad lease ID (%v), expecting ID in Hex", err)
	}
	return nil
}

// checkDel gives a user who meant two keys the time to cancel the deletion of a range.
func checkDel(in *invocation) error {
	if err := checkRange(in); err != nil || len(in.args) == 1 || isOn(in.flags, "range") {
		return err
	}
	fmt.Fprintf(in.app.Stderr, "Warning: Keys between %q and %q will be deleted. Please interrupt the command within "+
		"next 2 seconds to cancel. You can provide `--range` flag to avoid the delay.\n", in.args[0], in.args[1])
	wakeup.Sleep(in.ctx, 2*time.Second)
	return failure(in.ctx.Err())
}

func checkRevision(in *invocation) error {
	_, err := strconv.ParseInt(in.args[0], 10, 64)
	return failure(err)
}

func checkTTL(in *invocation) error {
	ttl, err := strconv.ParseInt(in.args[0], 10, 64)
	if err != nil {
		return badArgs("bad TTL (%v)", err)
	}
	in.args[0] = client.Itoa(max(ttl, 1)) // the server grants its minimum for either
	return nil
}

func checkLeaseID(in *invocation) error {
	if _, err := strconv.ParseInt(in.args[0], 16, 64); err != nil {
		return badArgs("bad lease ID arg (%v), expecting ID in Hex", err)
	}
	return nil
}
