// Command compat runs the black-box tests of Balsa's releases against the checkout. It takes them from Git, unchanged,
// for each release in ../testdata/releases.txt from 0.4.0 on.
//
//	go run ./internal/released/compat                                   # all tests of all releases
//	go run ./internal/released/compat -release 0.4.0 -suite e2e -run TestEndpoints
//	go run ./internal/released/compat -seed 7                           # one suite of one release, as in the CI gate
//
// The suites are:
//
//	api       test/api
//	adapter   the module hashicorp
//	programs  the programs in the manual, in the directory examples, and in the packages' examples
//	e2e       cmd/balsa/e2e
//
// The first three are compiled with the checkout's library. e2e is compiled with the release's own packages, so it does
// not depend on where the checkout has its code, and it decodes the checkout's output with the release's types. All of
// its commands and servers are processes of the checkout's binary: see package shim. That needs Linux.
//
// may-fail.txt lists the tests that are left out, each with its reason.
//
// A release's tests cannot be corrected, and some assume an idle machine. So the tests that fail are repeated once, one
// at a time, and both results are printed.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/released"
)

// firstRelease is the oldest release whose tests are run.
const firstRelease = "0.4.0"

// part is one suite of one release.
type part struct {
	release released.Release
	suite   suite
}

func (p part) String() string { return p.release.Name + " " + p.suite.name }

// selection is the command line.
type selection struct {
	release, suite, tests string
	seed                  int64 // negative for all parts
	short                 bool
}

func main() {
	var s selection
	flag.StringVar(&s.release, "release", "", "run only the tests of this release")
	flag.StringVar(&s.suite, "suite", "", "run only this suite: api, adapter, programs or e2e")
	flag.StringVar(&s.tests, "run", "", "run only the tests that match, as in go test")
	flag.Int64Var(&s.seed, "seed", -1, "run only the one suite and release that this number selects")
	flag.BoolVar(&s.short, "short", false, "leave out the long tests, except for the programs of the manual")
	flag.Parse()
	if err := run(s); err != nil {
		fmt.Fprintln(os.Stderr, "compat:", err)
		os.Exit(1)
	}
}

func run(s selection) error {
	releases, err := testedReleases()
	if err != nil {
		return err
	}
	parts := s.parts(releases)
	if len(parts) == 0 || flag.NArg() > 0 {
		return errors.New("unknown release, suite or argument: see go doc ./internal/released/compat")
	}
	exceptions, err := parseExceptions(mayFail)
	if err != nil {
		return err
	}
	w, err := openWorkspace()
	if err != nil {
		return err
	}
	defer w.close()
	var failures []error
	for _, p := range parts {
		fmt.Printf("--- %s\n", p)
		start := time.Now()
		if err := w.test(p, s, exceptions.of(p.release.Name)); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w\nrepeat: go run ./internal/released/compat -release %s "+
				"-suite %s", p, err, p.release.Name, p.suite.name))
		}
		fmt.Printf("%s took %.0f s\n", p, time.Since(start).Seconds())
	}
	return errors.Join(failures...)
}

func testedReleases() ([]released.Release, error) {
	all, err := released.List()
	if err != nil {
		return nil, err
	}
	return all[slices.IndexFunc(all, func(r released.Release) bool { return r.Name == firstRelease }):], nil
}

// parts returns the selected parts.
func (s selection) parts(releases []released.Release) (selected []part) {
	for _, r := range releases {
		for _, suite := range suites {
			if (s.release == "" || s.release == r.Name) && (s.suite == "" || s.suite == suite.name) {
				selected = append(selected, part{r, suite})
			}
		}
	}
	if s.seed >= 0 && len(selected) > 0 {
		return []part{selected[s.seed%int64(len(selected))]}
	}
	return selected
}
