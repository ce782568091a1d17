package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// serverBench compares servers of the etcd API. Each system is three processes with default settings, which start with
// empty directories in each round. The clients share the machine with them.
type serverBench struct {
	loads          []serverLoad
	clients        []int // sorted
	connections    int
	keys, size     int
	warmUp, length time.Duration
	rounds         int
	tls, users     bool
	dir            string
	profile        string // the directory for CPU profiles; none if empty

	work     string // a temporary directory in dir
	progress io.Writer
	results  ratioTable
}

// parse adds the flags that server and compare share to fs, and parses args. defaults are the flags in which a
// command differs from server.
func (b *serverBench) parse(fs *flag.FlagSet, about string, defaults map[string]string, args []string) error {
	fs.SetOutput(b.progress)
	fs.Usage = func() {
		fmt.Fprintf(b.progress, "%s\n\nLoads:\n", about)
		for _, l := range serverLoads {
			fmt.Fprintf(b.progress, "  %-16s%s\n", l.name, l.about)
		}
		fmt.Fprint(b.progress, "\nFlags:\n")
		fs.PrintDefaults()
	}
	loads := fs.String("loads", "put,get,txn,watch,kubernetes", "a `list` of loads, or all")
	clients := fs.String("clients", "1,64,256",
		"a `list` of numbers of concurrent clients; the loads after watch use only the largest")
	fs.IntVar(&b.connections, "connections", 9, "how many gRPC connections the clients share, over all members")
	fs.IntVar(&b.keys, "keys", 10_000, "how many keys there are")
	fs.IntVar(&b.size, "size", valueBytes, "`bytes` of a value; kubernetes has its own sizes")
	seconds := fs.Float64("seconds", 2, "how long each load is measured")
	warmUp := fs.Float64("warm-up", 0.5, "how many `seconds` each load runs before that")
	fs.IntVar(&b.rounds, "rounds", 3, "how many times each system is measured")
	fs.BoolVar(&b.tls, "tls", false, "use mTLS for clients and peers")
	fs.BoolVar(&b.users, "users", false, "enable authentication, and send the requests as a user with a role")
	fs.StringVar(&b.dir, "dir", os.TempDir(), "the `directory` for temporary data; it must be on a disk")
	fs.StringVar(&b.profile, "profile", "", "a `directory` for a CPU profile of each member under each load")
	for name, value := range defaults {
		f := fs.Lookup(name)
		f.DefValue = value
		if err := f.Value.Set(value); err != nil {
			return err
		}
	}
	if err := fs.Parse(args); err != nil {
		return err
	}
	b.length, b.warmUp = secondsOf(*seconds), secondsOf(*warmUp)
	var loadsErr, clientsErr error
	b.loads, loadsErr = loadsNamed(*loads)
	b.clients, clientsErr = concurrencies("-clients", *clients)
	return errors.Join(loadsErr, clientsErr, b.check(fs.Args()))
}

func (b *serverBench) check(more []string) error {
	switch {
	case len(more) > 0:
		return fmt.Errorf("%q is not a flag: see -help", more[0])
	case len(b.clients) == 0:
		return errors.New("-clients must list a number")
	case b.connections < 1 || b.connections > 10_000:
		return errors.New("-connections must be within 1..10000")
	case b.keys < 10 || b.keys > 1e9:
		return errors.New("-keys must be within 10..1000000000")
	case b.size < 1 || b.size > mib:
		return fmt.Errorf("-size must be within 1..%d", mib)
	case b.length <= 0 || b.warmUp < 0 || b.length+b.warmUp > time.Hour:
		return errors.New("-seconds must be positive, -warm-up not negative, and their sum at most an hour")
	case b.rounds < 1:
		return errors.New("-rounds must be at least 1")
	}
	return nil
}

// within calls do while the temporary directory b.work exists.
func (b *serverBench) within(do func() error) (err error) {
	m, err := describeMachine(b.dir)
	if err != nil {
		return err
	}
	fmt.Fprintln(b.progress, m)
	if b.work, err = os.MkdirTemp(b.dir, "balsa-bench-*"); err != nil {
		return err
	}
	defer os.RemoveAll(b.work)
	return do()
}

func runServer(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	b := &serverBench{progress: stderr}
	fs := flag.NewFlagSet("server", flag.ContinueOnError)
	systems := fs.String("systems", "etcd,balsa", "a `list` of etcd, balsa, floor, and NAME=PATH for a balsa binary; "+
		"a name that ends with -tls uses mTLS; ratios are to the first")
	etcd := fs.String("etcd", "", "the `path` of etcd (default: build "+etcdProgram+" from Go modules, once)")
	chart := fs.String("chart", "", "an SVG `file` for the ratios of the second system to the first in the load day")
	if err := b.parse(fs, "Compare Balsa's server with etcd: three members of each, by turns.", nil, args); err != nil {
		return err
	}
	if len(b.loads) == 0 || len(list(*systems)) == 0 {
		return errors.New("-loads and -systems must not be empty")
	}
	hasDay := slices.ContainsFunc(b.loads, func(l serverLoad) bool { return l.name == "day" })
	if *chart != "" && (!hasDay || len(list(*systems)) < 2) {
		return errNoChart
	}
	return b.within(func() error {
		engines, err := b.engines(ctx, list(*systems), *etcd)
		if err != nil {
			return err
		}
		defer b.results.write(stdout)
		if err := b.measure(ctx, engines); err != nil || *chart == "" {
			return err
		}
		svg, err := b.results.dayChart()
		if err != nil {
			return err
		}
		return os.WriteFile(*chart, svg, 0o644)
	})
}

// engines builds the systems of the flag -systems.
func (b *serverBench) engines(ctx context.Context, systems []string, etcd string) (all []engine, err error) {
	certs, err := newCertificates(b.work)
	if err != nil {
		return nil, err
	}
	for _, system := range systems {
		name, path, _ := strings.Cut(system, "=")
		kind, encrypted := strings.CutSuffix(name, "-tls")
		e := engine{program: path, args: []string{"server"}}
		switch {
		case slices.ContainsFunc(all, func(e engine) bool { return e.name == name }):
			err = fmt.Errorf("-systems names %q twice", name)
		case kind == "etcd":
			if e = (engine{program: cmp.Or(path, etcd)}); e.program == "" {
				fmt.Fprintf(b.progress, "building %s, unless it is cached\n", etcdProgram)
				e.program, err = buildEtcd(ctx)
			}
		case kind == "floor":
			e, err = floorEngine(b.size)
		case path != "":
		case kind == "balsa":
			fmt.Fprintln(b.progress, "building the working tree")
			e.program = filepath.Join(b.work, "balsa")
			err = buildServer(ctx, checkout, e.program)
		default:
			err = fmt.Errorf("unknown system %q: use etcd, balsa, floor or NAME=PATH", name)
		}
		if err != nil {
			return nil, err
		}
		if e.name = name; encrypted || b.tls {
			e.certs = certs
		}
		if b.profile != "" {
			e.args = append(e.args, "--enable-pprof=true")
		}
		all = append(all, e)
	}
	return all, nil
}

// measure runs all loads on each engine in each round, and stops at the first failure.
func (b *serverBench) measure(ctx context.Context, engines []engine) error {
	// The loads that share a cluster come first, as one group.
	groups := [][]serverLoad{nil}
	for _, l := range b.loads {
		if l.shared {
			groups[0] = append(groups[0], l)
		} else {
			groups = append(groups, []serverLoad{l})
		}
	}
	for round := 1; round <= b.rounds; round++ {
		for _, loads := range groups {
			for _, e := range inTurns(engines, round) {
				if err := b.measureCluster(ctx, e, round, loads); err != nil {
					return fmt.Errorf("%s, round %d: %w", e.name, round, err)
				}
			}
		}
	}
	return nil
}

// inTurns reverses the order in every second round, so that a drift in the machine's speed favours no system.
func inTurns[T any](systems []T, round int) []T {
	systems = slices.Clone(systems)
	if round%2 == 0 {
		slices.Reverse(systems)
	}
	return systems
}
