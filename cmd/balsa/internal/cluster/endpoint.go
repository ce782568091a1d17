package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// EndpointCommand returns "balsa endpoint". Its output is etcdctl's; "balsa status" is the readable alternative.
func EndpointCommand(a *cli.App) *cobra.Command {
	cluster := false
	cmd := &cobra.Command{
		Use: "endpoint", Short: "Query individual endpoints, as etcdctl does",
		Long: `Query each of --endpoints, or every member with --cluster, and print the result
in etcdctl's format. For a readable summary, use "balsa status".`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.PersistentFlags().BoolVar(&cluster, "cluster", false, "use the endpoints of all cluster members")
	client.AddParentFlags(a, cmd)

	var revision int64
	hashKV := eachEndpointCommand(a, "hashkv", "Print a hash of each endpoint's key-value history", &cluster,
		func(ctx context.Context, a *cli.App, c *client.Client, all []target) error {
			return runEndpointHashKV(ctx, a, c, all, revision)
		})
	hashKV.Flags().Int64Var(&revision, "rev", 0, "revision to read at (default: the latest)")
	var wait time.Duration
	health := eachEndpointCommand(a, "health", "Check the health of each endpoint", &cluster,
		func(ctx context.Context, a *cli.App, c *client.Client, all []target) error {
			return runEndpointHealth(ctx, a, c, all, wait)
		})
	health.Flags().DurationVar(&wait, "wait", 0, "how long to wait for all endpoints to become healthy")
	cmd.AddCommand(health,
		eachEndpointCommand(a, "status", "Show the status of each endpoint", &cluster, runEndpointStatus), hashKV)
	return cmd
}

// target is a server that a command queries.
type target struct {
	name    string // as the user typed it
	address string // host:port
	err     error  // set if it has no usable address
	member  uint64 // set if the server at address may have to relay the requests to this member
}

// client returns a copy of c that contacts only the target.
func (t target) client(c *client.Client) *client.Client {
	one := *c
	one.Endpoints, one.Member = []string{t.address}, t.member
	return &one
}

// lacksLogin reports whether the client has a login that it does not send to the target.
func (t target) lacksLogin(c *client.Client) bool { return t.err == nil && c.WithholdsLogin(t.address) }

func eachEndpointCommand(a *cli.App, verb, short string, cluster *bool,
	run func(context.Context, *cli.App, *client.Client, []target) error) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use: verb, Short: short, Args: cli.ArgCount(0, 0, "endpoint "+verb+" [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := selectTargets(cmd.Context(), a, c, *cluster)
			if err != nil {
				return err
			}
			return run(cmd.Context(), a, c, all)
		},
	}
	client.AddFlags(a, cmd, c)
	return cmd
}

// selectTargets returns the servers of --endpoints, or with --cluster all members.
func selectTargets(ctx context.Context, a *cli.App, c *client.Client, cluster bool) ([]target, error) {
	if !cluster {
		return givenTargets(c), nil
	}
	members, err := fetchRoster(ctx, c)
	if err != nil && a.Tool != "" {
		return nil, rosterError(err)
	}
	if err != nil {
		return nil, err
	}
	members.Members = splitByURL(c, members.Members)
	if a.Tool != "" {
		return members.endpoints(ctx, c), nil
	}
	return members.routes(ctx, c), nil
}

// splitByURL lists a member once for each of its URLs if one of them gets no login. The locator tests only one URL of a
// member, and each of these needs its own route.
func splitByURL(c *client.Client, members []*pb.Member) (all []*pb.Member) {
	for _, m := range members {
		if !anyLacksLogin(c, m) {
			all = append(all, m)
			continue
		}
		for _, t := range memberTargets(c, m) {
			all = append(all, &pb.Member{ID: m.ID, Name: m.Name, ClientURLs: []string{t.name}})
		}
	}
	return all
}

func anyLacksLogin(c *client.Client, m *pb.Member) bool {
	return slices.ContainsFunc(memberTargets(c, m), func(t target) bool { return t.lacksLogin(c) })
}

// routes returns the targets for all members. It replaces the URLs that do not lead to their members from here.
func (r roster) routes(ctx context.Context, c *client.Client) (all []target) {
	located := newLocator(ctx, c, fetchStatus).locate(ctx, r.Roster)
	for _, member := range r.Members {
		i := slices.IndexFunc(located, func(m *memberStatus) bool { return m.member == member })
		if i < 0 { // an invalid URL must still fail the command
			all = append(all, memberTargets(c, member)...)
			continue
		}
		all = append(all, located[i].targets(c)...)
	}
	return all
}

// targets returns all advertised URLs of a located member, or else the route that replaces them.
func (m *memberStatus) targets(c *client.Client) []target {
	if m.at.member != 0 || m.at.err == errOtherCluster {
		return []target{m.at}
	}
	return memberTargets(c, m.member)
}

// givenTargets returns the servers of --endpoints.
func givenTargets(c *client.Client) (all []target) {
	for i, address := range c.Endpoints {
		all = append(all, target{name: c.RawEndpoints[i], address: address})
	}
	return all
}

// endpoints returns the advertised URLs of all members, which scripts test with etcdctl's --cluster. Unlike routes, it
// replaces only a URL that responds and gets no login.
func (r roster) endpoints(ctx context.Context, c *client.Client) (all []target) {
	var located []*memberStatus
	if slices.ContainsFunc(r.Members, func(m *pb.Member) bool { return anyLacksLogin(c, m) }) {
		located = newLocator(ctx, c, fetchStatus).locate(ctx, r.Roster)
	}
	for _, member := range r.Members {
		i := slices.IndexFunc(located, func(m *memberStatus) bool { return m.member == member })
		if i >= 0 && located[i].isRerouted {
			at := located[i].at
			at.name = member.ClientURLs[0] // the only one: see splitByURL
			all = append(all, at)
			continue
		}
		all = append(all, memberTargets(c, member)...)
	}
	return all
}

// memberTargets returns a member's client endpoints, best first. During a migration to TLS, members advertise URLs with
// and without it. The scheme of the first of --endpoints then decides.
func memberTargets(c *client.Client, m *pb.Member) (all []target) {
	secure := endpoint.IsSecure(c.Endpoints[0])
	for _, u := range m.ClientURLs {
		address, err := client.NormalizeEndpoint(u)
		all = append(all, target{name: u, address: address, err: err})
	}
	rank := func(e target) int {
		switch {
		case e.err != nil:
			return 2
		case endpoint.IsSecure(e.address) != secure:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(all, func(a, b target) int { return rank(a) - rank(b) })
	if secure && len(all) > 0 && rank(all[0]) == 0 { // the plaintext port may be closed to this client
		all = slices.DeleteFunc(all, func(e target) bool { return rank(e) == 1 && e.lacksLogin(c) })
	}
	return all
}

// callEach queries all servers concurrently. It returns one error per server, in order.
func callEach(ctx context.Context, c *client.Client, all []target,
	ask func(ctx context.Context, i int, conn *grpc.ClientConn) error) []error {
	errs := make([]error, len(all))
	var wait sync.WaitGroup
	for i, e := range all {
		if errs[i] = e.err; e.err != nil {
			continue
		}
		wait.Go(func() {
			errs[i] = e.client(c).Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
				return ask(ctx, i, conn)
			})
		})
	}
	wait.Wait()
	return errs
}

// endpointHealth is the health of one server in etcdctl's JSON.
type endpointHealth struct {
	Endpoint string `json:"endpoint"`
	Health   bool   `json:"health"`
	Took     string `json:"took"`
	Error    string `json:"error,omitempty"`

	readFailed bool // on an established connection
	err        error
	elapsed    time.Duration // including the attempts to connect
}

// retryInterval is the pause between the attempts of a command that waits for the cluster.
const retryInterval = 250 * time.Millisecond

func runEndpointHealth(ctx context.Context, a *cli.App, c *client.Client, all []target, wait time.Duration) error {
	deadline := time.Now().Add(wait)
	health, unhealthy := checkHealth(ctx, a, c, all)
	reported := map[string]string{}
	for unhealthy && time.Now().Before(deadline) && wakeup.Sleep(ctx, retryInterval) {
		addStatusErrors(ctx, c, all, health)
		printWaiting(a, health, reported)
		health, unhealthy = checkHealth(ctx, a, c, all)
	}
	addStatusErrors(ctx, c, all, health)
	if a.Tool != "" {
		rewordHealth(a, health)
	}
	if err := printHealth(a, client.NewPrinter(a, c), health); err != nil || !unhealthy {
		return err
	}
	return errors.New("unhealthy cluster")
}

// printWaiting prints the errors that have changed. reported has the previous error of each endpoint.
func printWaiting(a *cli.App, all []endpointHealth, reported map[string]string) {
	for _, h := range all {
		if !h.Health && h.Error != reported[h.Endpoint] {
			cli.Linef(a.Stderr, "Waiting for %s: %s", h.Endpoint, h.Error)
		}
		reported[h.Endpoint] = h.Error
	}
}

func checkHealth(ctx context.Context, a *cli.App, c *client.Client, all []target) (_ []endpointHealth, unhealthy bool) {
	health, started := make([]endpointHealth, len(all)), time.Now()
	errs := callEach(ctx, c, all, func(ctx context.Context, i int, conn *grpc.ClientConn) error {
		start := time.Now()
		_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("health")})
		if a.Tool != "" && etcdapi.IsError(err, rpctypes.ErrGRPCPermissionDenied) {
			err = nil // a probe's user often has no roles
		}
		health[i].Took, health[i].readFailed = time.Since(start).String(), err != nil
		if err != nil {
			return err
		}
		alarms, err := pb.NewMaintenanceClient(conn).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
		if err == nil && len(alarms.Alarms) > 0 {
			health[i].Error = "Active Alarm(s): "
			for _, alarm := range alarms.Alarms {
				health[i].Error += alarm.Alarm.String() + " "
			}
		}
		return err
	})
	for i, err := range errs {
		health[i].Endpoint, health[i].err, health[i].elapsed = all[i].name, err, time.Since(started)
		if err != nil {
			health[i].Error = reason(err)
		}
		health[i].Health = health[i].Error == ""
		unhealthy = unhealthy || !health[i].Health
	}
	return health, unhealthy
}

// addStatusErrors adds the cause to each failed read. At a member with a fault, the read only times out.
func addStatusErrors(ctx context.Context, c *client.Client, all []target, health []endpointHealth) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var wait sync.WaitGroup
	for i, at := range all {
		if !health[i].readFailed {
			continue
		}
		wait.Go(func() {
			m := &memberStatus{Endpoint: at.address, at: at}
			fetchStatus(ctx, c, m)
			if faults := m.Status.GetErrors(); len(faults) > 0 {
				health[i].Error += " (" + strings.Join(faults, "; ") + ")"
			}
		})
	}
	wait.Wait()
}

func printHealth(a *cli.App, p *client.Printer, all []endpointHealth) error {
	var rows [][]string
	for _, h := range all {
		switch {
		case p.Format == "fields":
			p.QuotedField("Endpoint", h.Endpoint)
			p.Field("Health", h.Health)
			p.Field("Took", h.Took)
			p.Field("Error", h.Error)
			fmt.Fprintln(p.W)
		case p.Format == "simple" && h.Health:
			cli.Linef(a.Stdout, "%s is healthy: successfully committed proposal: took = %s", h.Endpoint, h.Took)
		case p.Format == "simple":
			cli.Linef(a.Stderr, "%s is unhealthy: failed to commit proposal: %s", h.Endpoint, h.Error)
		}
		rows = append(rows, []string{h.Endpoint, fmt.Sprint(h.Health), h.Took, h.Error})
	}
	switch p.Format {
	case "json":
		return p.JSON(all)
	case "table":
		p.Table([]string{"endpoint", "health", "took", "error"}, rows)
	}
	return nil
}

// collectResponses returns the successful responses, and one error for all failures.
func collectResponses[T any](what string, all []target, responses []T, errs []error) ([]T, error) {
	var kept []T
	var failed []string
	for i, err := range errs {
		if err == nil {
			kept = append(kept, responses[i])
			continue
		}
		failed = append(failed, fmt.Sprintf("%s (%s)", all[i].name, reason(err)))
	}
	if len(failed) == 0 {
		return kept, nil
	}
	return kept, fmt.Errorf("no %s from %s", what, strings.Join(failed, ", "))
}

// endpointState is the status of one server in etcdctl's JSON.
type endpointState struct {
	Endpoint string             `json:"Endpoint"`
	Status   *pb.StatusResponse `json:"Status"`
}

func runEndpointStatus(ctx context.Context, a *cli.App, c *client.Client, all []target) error {
	states := make([]endpointState, len(all))
	errs := callEach(ctx, c, all, func(ctx context.Context, i int, conn *grpc.ClientConn) (err error) {
		states[i].Endpoint = all[i].name
		states[i].Status, err = pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		return err
	})
	states, missing := collectResponses("status", all, states, errs)
	if a.Tool != "" {
		missing = alreadyReported(reportEach(a, "Failed to get the status of endpoint %s (%s)", all, errs))
	}
	return errors.Join(printEndpointStatus(client.NewPrinter(a, c), states), missing)
}

func printEndpointStatus(p *client.Printer, all []endpointState) error {
	switch p.Format {
	case "json":
		return p.JSON(all)
	case "fields":
		for _, e := range all {
			p.StatusFields(e.Endpoint, e.Status)
		}
		return nil
	}
	var rows [][]string
	for _, e := range all {
		s := e.Status
		rows = append(rows, []string{
			e.Endpoint, fmt.Sprintf("%x", s.GetHeader().GetMemberId()), s.Version, s.StorageVersion,
			client.BytesText(s.DbSize), client.BytesText(s.DbSizeInUse),
			fmt.Sprintf("%d%%", 100-s.DbSizeInUse*100/max(1, s.DbSize)),
			client.BytesText(s.DbSizeQuota),
			fmt.Sprint(s.Leader == s.GetHeader().GetMemberId()), fmt.Sprint(s.IsLearner), fmt.Sprint(s.RaftTerm),
			fmt.Sprint(s.RaftIndex),
			fmt.Sprint(s.RaftAppliedIndex), strings.Join(s.Errors, ", "),
			s.GetDowngradeInfo().GetTargetVersion(), fmt.Sprint(s.GetDowngradeInfo().GetEnabled()),
		})
	}
	p.Rows([]string{
		"endpoint", "id", "version", "storage version", "db size", "in use", "percentage not in use", "quota",
		"is leader", "is learner",
		"raft term", "raft index", "raft applied index", "errors", "downgrade target version", "downgrade enabled",
	}, rows)
	return nil
}

// endpointHash is the hash of one server's data in etcdctl's JSON.
type endpointHash struct {
	Endpoint string             `json:"Endpoint"`
	HashKV   *pb.HashKVResponse `json:"HashKV"`
}

func runEndpointHashKV(ctx context.Context, a *cli.App, c *client.Client, all []target, revision int64) error {
	hashes := make([]endpointHash, len(all))
	errs := callEach(ctx, c, all, func(ctx context.Context, i int, conn *grpc.ClientConn) (err error) {
		hashes[i].Endpoint = all[i].name
		hashes[i].HashKV, err = pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		return err
	})
	hashes, missing := collectResponses("hash", all, hashes, errs)
	if a.Tool != "" {
		missing = reportEach(a, "Failed to get the hash of endpoint %s (%s)", all, errs)
	}
	return errors.Join(printEndpointHashKV(client.NewPrinter(a, c), hashes), missing)
}

func printEndpointHashKV(p *client.Printer, all []endpointHash) error {
	var rows [][]string
	for _, e := range all {
		if p.Format == "fields" {
			p.HeaderFields(e.HashKV.Header)
			p.QuotedField("Endpoint", e.Endpoint)
			p.Field("Hash", e.HashKV.Hash)
			p.Field("HashRevision", e.HashKV.HashRevision)
			fmt.Fprintln(p.W)
		}
		rows = append(rows, []string{e.Endpoint, fmt.Sprint(e.HashKV.Hash), fmt.Sprint(e.HashKV.HashRevision)})
	}
	switch p.Format {
	case "json":
		return p.JSON(all)
	case "simple", "table":
		p.Rows([]string{"endpoint", "hash", "hash_revision"}, rows)
	}
	return nil
}
