package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
)

// topFlags are the flags of "balsa top".
type topFlags struct {
	request usagepb.Question
	sort    string
	once    bool
}

// topSorts are the columns to sort by. The first name of each is canonical; the others are aliases.
var topSorts = [][]string{
	{"size", "bytes", "space"}, {"keys", "count"}, {"reads", "read"}, {"writes", "write"}, {"traffic"},
	{"scans", "scanned"},
}

// TopCommand returns "balsa top".
func TopCommand(a *cli.App) *cobra.Command {
	c, f := &client.Client{}, &topFlags{}
	var depth int32
	var separator string
	cmd := &cobra.Command{
		Use:   "top [PREFIX]",
		Short: "Show size and request rates by prefix, and the busiest clients",
		Long: `Show key count, size and request rates by key prefix, the busiest clients, and
the slowest requests. PREFIX limits the prefixes and requests to the keys under it.

Keys are split into prefixes at each /, and the largest and busiest prefixes are
shown. OLD is the share of the size that compaction would free. BYTES/S counts
written values, responses and watch events, and SCAN/S the keys that ranges visit.
The rates are summed over all members and averaged over the last ten seconds, or
four for clients. CALLS are those in flight, open streams included.

On a terminal the view refreshes until q or Ctrl-C; s, k, r, w and t sort it
by size, keys, reads, writes and traffic.`,
		Example: `  balsa top
  balsa top /registry/pods/ --sort writes
  balsa top --separator : --once`,
		Args: cli.ArgCount(0, 1, "top [PREFIX] [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.request = usagepb.Question{Separator: separator, Depth: depth, Prefix: []byte(strings.Join(args, ""))}
			if err := f.check(); err != nil {
				return err
			}
			return runTop(cmd.Context(), a, c, f)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&f.sort, "sort", "size", "sort by size, keys, reads, writes, traffic or scans")
	fs.StringVar(&separator, "separator", "/", "separator at which keys are split into prefixes")
	fs.Int32Var(&depth, "depth", 0, "maximum depth of a prefix; 0: automatic")
	fs.BoolVar(&f.once, "once", false, "print once and exit")
	client.AddFlags(a, cmd, c)
	client.AddTextFormat(a, cmd, c)
	return cmd
}

func (f *topFlags) check() error {
	i := slices.IndexFunc(topSorts, func(names []string) bool {
		return slices.Contains(names, strings.ToLower(f.sort))
	})
	switch {
	case i < 0:
		return cli.InputError("--sort %q: choose size, keys, reads, writes, traffic or scans", f.sort)
	case f.request.Separator == "":
		return cli.InputError(`--separator must not be empty; "--depth 1" shows one level`)
	case f.request.Depth < 0:
		return cli.InputError("--depth must not be negative")
	}
	f.sort = topSorts[i][0]
	return nil
}

func runTop(ctx context.Context, a *cli.App, c *client.Client, f *topFlags) error {
	if c.Format == "fields" {
		return cli.InputError("--write-out fields: choose text, simple, json or table")
	}
	if c.Format == "text" && !f.once && a.IsTerminal(a.Stdout) {
		return topScreen(ctx, a, c, f)
	}
	u := &usage{request: &f.request}
	var spaceErr error
	var wait sync.WaitGroup
	wait.Go(func() { u.space, spaceErr = fetchSpace(ctx, c, &f.request) })
	err := u.fetchRequests(ctx, c)
	wait.Wait()
	if err = errors.Join(err, spaceErr); err != nil {
		return firstOf(err)
	}
	switch c.Format {
	case "json":
		err = client.NewPrinter(a, c).JSON(u.json())
	case "text":
		_, err = io.WriteString(a.Stdout, strings.Join(u.lines(f.sort, cli.TerminalColumns, topRowsOnce), "\n")+"\n")
	default:
		printUsage(client.NewPrinter(a, c), u.rows(f.sort, topRowsOnce))
		if c.Format == "table" { // scripts read the lines of the format "simple" as prefixes
			printClients(client.NewPrinter(a, c), u.clients(topClientsOnce))
		}
	}
	if missing := u.missing(); err == nil && len(missing) > 0 {
		return fmt.Errorf("request statistics of %d of %d members are missing: %s",
			len(missing), len(u.members), strings.Join(missing, "; "))
	}
	return err
}

// topRowsOnce is the number of prefixes shown when no screen limits it.
const topRowsOnce = 40

// multiError is an error from errors.Join.
type multiError interface{ Unwrap() []error }

// firstOf returns the first of several joined errors. The others repeat it for the same servers.
func firstOf(err error) error {
	if all, ok := err.(multiError); ok {
		return all.Unwrap()[0]
	}
	return err
}

// usage holds the members' request statistics and the space that the keys use.
type usage struct {
	request *usagepb.Question
	space   *usagepb.SpaceAnswer // nil: not known yet
	members []memberRequests
}

// memberRequests is one member's request statistics, or the error from fetching them.
type memberRequests struct {
	name, endpoint string
	response       *usagepb.RequestsAnswer
	err            string
}

// fetchRequests queries all members concurrently. It fails if none responds.
func (u *usage) fetchRequests(ctx context.Context, c *client.Client) error {
	all, err := newLocator(ctx, c, fetchStatus).discover(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(m *memberStatus) bool { return m.unstarted })
	u.members = make([]memberRequests, len(all))
	endpoints := make([]target, len(all))
	for i, m := range all {
		u.members[i] = memberRequests{name: m.title(), endpoint: m.Endpoint}
		endpoints[i] = m.at
	}
	errs := callEach(ctx, c, endpoints, func(ctx context.Context, i int, conn *grpc.ClientConn) error {
		resp := &usagepb.RequestsAnswer{}
		err := explainUnimplemented(conn.Invoke(ctx, "/balsa.usage.Usage/Requests", u.request, resp))
		if err == nil {
			u.members[i].response = resp
		}
		return err
	})
	responses := 0
	for i, err := range errs {
		if err != nil {
			u.members[i].err = reason(err)
			continue
		}
		responses++
	}
	if responses == 0 && len(errs) > 0 {
		return errs[0]
	}
	return nil
}

// explainUnimplemented returns a clearer error for a server that does not count requests.
func explainUnimplemented(err error) error {
	if status.Code(err) == codes.Unimplemented {
		return status.Error(codes.Unimplemented,
			"this server does not report usage: it is etcd, or an older Balsa")
	}
	return err
}

// missing lists the members that did not respond.
func (u *usage) missing() (all []string) {
	for _, m := range u.members {
		if m.err != "" {
			all = append(all, escape.Line(m.name)+": "+m.err)
		}
	}
	return all
}

// fetchSpace queries the first reachable server. Counting a large store is slow, so it waits as long as the server
// replies to keepalive pings.
func fetchSpace(ctx context.Context, c *client.Client, q *usagepb.Question) (*usagepb.SpaceAnswer, error) {
	var errs []error
	for _, e := range c.Endpoints {
		conn, err := c.Dial(ctx, e, client.KeepAlive)
		if err == nil {
			resp := &usagepb.SpaceAnswer{}
			err = explainUnimplemented(conn.Invoke(ctx, "/balsa.usage.Usage/Space", q, resp))
			conn.Close()
			if err == nil {
				return resp, nil
			}
			err = client.CallError(err, true)
		}
		if ctx.Err() != nil {
			return nil, interrupt.ErrNothingDone
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}
