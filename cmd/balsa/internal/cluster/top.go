package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/server/usagepb"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// topFlags are the flags of "balsa top".
type topFlags struct {
	request usagepb.Question
	sort    string
	once    bool
}

// topSorts are the columns to sort by. The first name of each is its own, the others can be used as well.
var topSorts = [][]string{{"size", "bytes", "space"}, {"keys", "count"}, {"reads", "read"}, {"writes", "write"}}

func TopCommand(a *cli.App) *cobra.Command {
	c, f := &client.Client{}, &topFlags{}
	var depth int32
	var separator string
	cmd := &cobra.Command{
		Use:   "top [PREFIX]",
		Short: "Show who uses the store: keys, size and requests by prefix",
		Long: `Show who uses the store: keys, size and requests by prefix, and the slowest
requests. With PREFIX only what is below it.

Keys are cut at every / into prefixes, and those that have most are shown. OLD is
the part of the size that a compaction frees. READS/S and WRITES/S are what all
members together have answered, of the last ten seconds.

On a terminal it goes on until q or Ctrl-C. s, k, r and w sort.`,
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
	fs.StringVar(&f.sort, "sort", "size", "size, keys, reads or writes")
	fs.StringVar(&separator, "separator", "/", "where keys are cut")
	fs.Int32Var(&depth, "depth", 0, "how many separators deep to look; 0: as deep as it tells more")
	fs.BoolVar(&f.once, "once", false, "print it once, and end")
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
		return cli.InputError("--sort %q: choose size, keys, reads or writes", f.sort)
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
	}
	if missing := u.missing(); err == nil && len(missing) > 0 {
		return fmt.Errorf("the requests of %d of %d members are missing: %s",
			len(missing), len(u.members), strings.Join(missing, "; "))
	}
	return err
}

// topRowsOnce is how many prefixes are shown if there is no screen that limits them.
const topRowsOnce = 40

// firstOf returns the first of several joined errors. The others say the same about the same servers.
func firstOf(err error) error {
	if all, ok := err.(interface{ Unwrap() []error }); ok {
		return all.Unwrap()[0]
	}
	return err
}

// usage is what the members say about their clients, and about the space that the data take.
type usage struct {
	request *usagepb.Question
	space   *usagepb.SpaceAnswer // nil: not known yet
	members []memberRequests
}

// memberRequests is what one member says about the requests of its clients, or why it says nothing.
type memberRequests struct {
	name, endpoint string
	response       *usagepb.RequestsAnswer
	err            string
}

// fetchRequests asks all members at the same time. It fails if none of them answers.
func (u *usage) fetchRequests(ctx context.Context, c *client.Client) error {
	all, err := discover(ctx, c)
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
		answer := &usagepb.RequestsAnswer{}
		err := explainUnimplemented(conn.Invoke(ctx, "/balsa.usage.Usage/Requests", u.request, answer))
		if err == nil {
			u.members[i].response = answer
		}
		return err
	})
	answers := 0
	for i, err := range errs {
		if err != nil {
			u.members[i].err = reason(err)
			continue
		}
		answers++
	}
	if answers == 0 && len(errs) > 0 {
		return errs[0]
	}
	return nil
}

// explainUnimplemented returns a clearer error for a server that does not count requests.
func explainUnimplemented(err error) error {
	if status.Code(err) == codes.Unimplemented {
		return status.Error(codes.Unimplemented,
			"this server is etcd, or an older Balsa, and does not count who uses it")
	}
	return err
}

// missing names the members that have said nothing.
func (u *usage) missing() (all []string) {
	for _, m := range u.members {
		if m.err != "" {
			all = append(all, m.name+": "+m.err)
		}
	}
	return all
}

// fetchSpace asks the first server that answers. A large store takes long to count, so askSpace waits for as long as
// the server shows signs of life.
func fetchSpace(ctx context.Context, c *client.Client, q *usagepb.Question) (*usagepb.SpaceAnswer, error) {
	var errs []error
	for _, e := range c.Endpoints {
		conn, err := c.Dial(ctx, e, client.KeepAlive)
		if err == nil {
			answer := &usagepb.SpaceAnswer{}
			err = explainUnimplemented(conn.Invoke(ctx, "/balsa.usage.Usage/Space", q, answer))
			conn.Close()
			if err == nil {
				return answer, nil
			}
			err = client.CallError(err, true)
		}
		if ctx.Err() != nil {
			return nil, cli.ErrInterrupted
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}
