package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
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
	b.loads = serverLoads
	if *loads != "all" {
		b.loads, loadsErr = choose("load", *loads, serverLoads)
	}
	b.clients, clientsErr = numbers("-clients", *clients)
	return cmp.Or(loadsErr, clientsErr, within("-connections", b.connections, 1, 10_000),
		within("-keys", b.keys, 10, 1e9), within("-size", b.size, 1, mib))
}

func runServer(ctx context.Context, r *runner, args []string) error {
	b := &serverBench{runner: r}
	fs := flag.NewFlagSet("server", flag.ContinueOnError)
	systems := fs.String("systems", "etcd,balsa", "a `list` of etcd, balsa, and NAME=PATH for a balsa binary; "+
		"a name that ends with -tls uses mTLS; ratios are to the first")
	etcd := fs.String("etcd", "", "the `path` of etcd (default: build "+etcdProgram+" from Go modules, once)")
	if err := b.parse(fs, "Compare Balsa's server with etcd, with three members each.", nil, args); err != nil {
		return err
	}
	if len(b.loads) == 0 || len(list(*systems)) == 0 {
		return errors.New("-loads and -systems must not be empty")
	}
	return r.run(func() error {
		servers, err := b.servers(ctx, list(*systems), *etcd)
		if err != nil {
			return err
		}
		return b.measure(ctx, servers)
	})
}

// servers builds the systems that -systems names.
func (b *serverBench) servers(ctx context.Context, names []string, etcd string) (all []cluster.Server, _ error) {
	certificates, err := cluster.NewCertificates(b.work)
	if err != nil {
		return nil, err
	}
	for _, entry := range names {
		name, path, _ := strings.Cut(entry, "=")
		if slices.ContainsFunc(all, func(s cluster.Server) bool { return s.Name == name }) {
			return nil, fmt.Errorf("-systems names %q twice", name)
		}
		kind, isEncrypted := strings.CutSuffix(name, "-tls")
		server, err := b.buildKind(ctx, kind, path, etcd)
		if err != nil {
			return nil, err
		}
		server.Name = name
		if isEncrypted || b.tls {
			server.TLS = certificates
		}
		if b.profile != "" {
			server = server.With("--enable-pprof=true")
		}
		all = append(all, server)
	}
	return all, nil
}

func (b *serverBench) buildKind(ctx context.Context, kind, path, etcd string) (server cluster.Server, err error) {
	switch {
	case kind == "etcd":
		server = cluster.Server{Program: cmp.Or(path, etcd), IsEtcd: true}
		if server.Program == "" {
			fmt.Fprintf(b.progress, "building %s, unless it is cached\n", etcdProgram)
			server.Program, err = buildEtcd(ctx, etcdProgram)
		}
		return server, err
	case kind == "balsa" || path != "":
		return b.balsaServer(ctx, path)
	}
	return server, fmt.Errorf("unknown system %q: use etcd, balsa or NAME=PATH", kind)
}

func (b *serverBench) mostClients() int { return slices.Max(b.clients) }

// measure runs all loads on each server in each round, and stops at the first failure.
func (b *serverBench) measure(ctx context.Context, servers []cluster.Server) error {
	// The loads that share a cluster come first, as one group.
	groups := [][]serverLoad{nil}
	for _, l := range b.loads {
		if l.isShared() {
			groups[0] = append(groups[0], l)
		} else {
			groups = append(groups, []serverLoad{l})
		}
	}
	for _, loads := range groups {
		if len(loads) == 0 {
			continue
		}
		err := inRounds(b.runner, servers, func(server cluster.Server, round int) error {
			return b.measureLoads(ctx, server, round, loads)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
