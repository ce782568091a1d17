package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
)

const module = "github.com/balsa-raft/balsa"

// event is a line of go test -json: see go doc cmd/test2json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// reporter prints what go test prints without -v. It buffers a test's output, and prints it only if the test fails.
type reporter struct {
	out, times io.Writer
	repeat     func(pkg, test string) string
	output     map[string]map[string][]string // by package and unfinished top-level test
	passed     int
	failed     bool
}

// report fails if a test has failed, or if none has passed: a pattern that matches nothing must not look like success.
func report(in io.Reader, out, times io.Writer, repeat func(pkg, test string) string) error {
	r := &reporter{out: out, times: times, repeat: repeat, output: map[string]map[string][]string{}}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			e = event{Action: "build-output", Output: lines.Text() + "\n"}
		}
		r.handle(e)
	}
	switch {
	case lines.Err() != nil:
		return lines.Err()
	case r.failed:
		return errors.New("tests failed")
	case r.passed == 0:
		return errors.New("no test ran")
	}
	return nil
}

func (r *reporter) handle(e event) {
	if r.output[e.Package] == nil {
		r.output[e.Package] = map[string][]string{}
	}
	output := r.output[e.Package]
	test, _, isSubtest := strings.Cut(e.Test, "/")
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") && e.Output != "PASS\n" {
			output[test] = append(output[test], e.Output)
		}
	case "run":
		output[test] = append(output[test], "") // a test that hangs may print nothing
	case "pass", "fail", "skip":
		if test == "" {
			r.finishPackage(e, output)
		} else if !isSubtest {
			r.finishTest(e, output[test])
			delete(output, test)
		}
	}
}

func (r *reporter) finishTest(e event, output []string) {
	fmt.Fprintf(r.times, "%.1f %s %s.%s\n", e.Elapsed, e.Action, strings.TrimPrefix(e.Package, module+"/"), e.Test)
	switch e.Action {
	case "pass":
		r.passed++
	case "fail":
		r.failed = true
		fmt.Fprintf(r.out, "%srepeat: %s\n", strings.Join(output, ""), r.repeat(e.Package, e.Test))
	}
}

// finishPackage also prints the tests that have not finished. After a timeout or a crash they have the stack traces.
func (r *reporter) finishPackage(e event, output map[string][]string) {
	if e.Action == "skip" {
		return // it has no tests
	}
	r.failed = r.failed || e.Action == "fail"
	for _, test := range slices.Sorted(maps.Keys(output)) {
		if text := strings.Join(output[test], ""); test != "" && text != "" {
			fmt.Fprintf(r.out, "%s did not finish:\n%srepeat: %s\n", test, text, r.repeat(e.Package, test))
		}
	}
	fmt.Fprint(r.out, strings.Join(output[""], ""))
}

// repeatCommand returns a function that makes the command for one test. REPEAT has the command without the test, with
// %s for the package.
func repeatCommand() func(pkg, test string) string {
	command := cmp.Or(os.Getenv("REPEAT"), "go test %s")
	return func(pkg, test string) string {
		return strings.Replace(command, "%s", pkg, 1) + " -run '^" + test + "$'"
	}
}
