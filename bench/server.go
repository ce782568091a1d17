package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

// serverBench compares servers of the etcd API. Each system is three processes with default settings, which start with
// empty directories in each round. The clients run on the same host.
type serverBench struct {
	*runner
	loads       []serverLoad
	clients     []int // sorted
	connections int
	keys, size  int
	tls, users  bool
	profile     string // the directory for CPU profiles; none if empty
}

// parse adds the flags that server and compare share to fs, and parses args.
func (b *serverBench) parse(fs *flag.FlagSet, about string, defaults map[string]string, args []string) error {
	about += "\n\nLoads:\n"
	for _, l := range serverLoads {
		about += fmt.Sprintf("  %-16s%s\n", l.name, l.about)
	}
	loads := fs.String("loads", "put,get,txn,watch,kubernetes", "a `list` of loads, or all")
	clients := fs.String("clients", "1,64,256",
		"a `list` of numbers of concurrent clients; the loads after watch use only the largest")
	fs.IntVar(&b.connections, "connections", 9, "how many gRPC connections the clients share, over all members")
	fs.IntVar(&b.keys, "keys", 10_000, "how many keys there are")
	fs.IntVar(&b.size, "size", valueBytes, "`bytes` of a value; kubernetes has its own sizes")
	fs.BoolVar(&b.tls, "tls", false, "use mTLS for clients and peers")
	fs.BoolVar(&b.users, "users", false, "enable authentication, and send the requests as a user with a role")
	fs.StringVar(&b.profile, "profile", "", "a `directory` for a CPU profile of each member under each load")
	if err := b.runner.parse(fs, about, defaults, args); err != nil {
		return err
	}
	var loadsErr, clientsErr error
	if b.loads = serverLoads; *loads != "all" {
		b.loads, loadsErr = choose("load", *loads, serverLoads)
	}
	b.clients, clientsErr = numbers("-clients", *clients)
	return cmp.Or(loadsErr, clientsErr, within("-connections", b.connections, 1, 10_000),
		within("-keys", b.keys, 10, 1e9), within("-size", b.size, 1, mib))
}

func runServer(ctx context.Context, r *runner, args []string) error {
	b := &serverBench{runner: r}
	fs := flag.NewFlagSet("server", flag.ContinueOnError)
	systems := fs.String("systems", "etcd,balsa", "a `list` of etcd, balsa, floor, and NAME=PATH for a balsa binary; "+
		"a name that ends with -tls uses mTLS; ratios are to the first")
	etcd := fs.String("etcd", "", "the `path` of etcd (default: build "+etcdProgram+" from Go modules, once)")
	chart := fs.String("chart", "", "an SVG `file` for the ratios of the second system to the first in the load day")
	if err := b.parse(fs, "Compare Balsa's server with etcd, with three members each.", nil, args); err != nil {
		return err
	}
	if len(b.loads) == 0 || len(list(*systems)) == 0 {
		return errors.New("-loads and -systems must not be empty")
	}
	hasDay := slices.ContainsFunc(b.loads, func(l serverLoad) bool { return l.name == "day" })
	if *chart != "" && (!hasDay || len(list(*systems)) < 2) {
		return errNoChart
	}
	return r.run(func() error {
		engines, err := b.engines(ctx, list(*systems), *etcd)
		if err != nil {
			return err
		}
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

// engines builds the systems that -systems names.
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
			if e = (engine{program: cmp.Or(path, etcd), isEtcd: true}); e.program == "" {
				fmt.Fprintf(b.progress, "building %s, unless it is cached\n", etcdProgram)
				e.program, err = buildEtcd(ctx, etcdProgram)
			}
		case kind == "floor":
			e, err = floorEngine(b.size)
		case path != "":
		case kind == "balsa":
			e.program, err = b.buildTree(ctx)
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
	for _, loads := range groups {
		if len(loads) == 0 {
			continue
		}
		if err := inRounds(b.runner, engines, func(e engine, round int) error {
			return b.inDirectory(func(dir string) error { return b.measureCluster(ctx, e, dir, round, loads) })
		}); err != nil {
			return err
		}
	}
	return nil
}
