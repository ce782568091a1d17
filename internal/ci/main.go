// Command ci does the parts of .ci/run that are hard to do in a shell.
//
//	ci plan SEED WARM COLD CHANGED changes|rotation <SUITES  # chooses the suites that the gate runs
//	go test -json ... | ci report TIMES                      # prints the results, and appends the times to TIMES
package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "ci:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 6 && args[0] == "plan":
		return runPlan(args[1:], os.Stdin, os.Stdout)
	case len(args) == 2 && args[0] == "report":
		times, err := os.OpenFile(args[1], os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
		if err != nil {
			return err
		}
		return errors.Join(report(os.Stdin, os.Stdout, times, repeatCommand()), times.Close())
	}
	return errors.New("unknown arguments: see go doc ./internal/ci")
}
