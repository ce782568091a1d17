package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// application is the membership of an application, as its endpoints report it.
type application struct {
	client    *client.Client
	survey    diagnosis.Survey
	list      client.MemberList
	hasLeader bool
}

func fetchApplication(ctx context.Context, c *client.Client) (*application, error) {
	e := examineApplication(ctx, c)
	if e.err != nil {
		return nil, e.err
	}
	d := diagnosis.Diagnose(e.survey, diagnosis.Options{})
	if len(d.Foreign) > 0 {
		return nil, fmt.Errorf("the endpoints are not one cluster: check %s", strings.Join(d.Foreign, ", "))
	}
	app := &application{client: c, survey: e.survey, hasLeader: d.Cluster.Leader != ""}
	app.list.MemberListResponse = &pb.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: uint64(d.Cluster.ID)}}
	source := e.find(d, func(r *diagnosis.Report) bool { return app.hasLeader && r.Leader == r.ID }).Report
	source = cmp.Or(source, e.find(d, func(r *diagnosis.Report) bool { return r.Leader != 0 }).Report,
		e.find(d, func(r *diagnosis.Report) bool { return len(r.Members) > 0 }).Report)
	if source == nil {
		return nil, errors.New("the application there waits to be added, and knows no members: pass a member in " +
			"--endpoints")
	}
	app.list.Pending = source.Pending
	if app.hasLeader {
		app.list.Leader = uint64(source.Leader)
	}
	for _, m := range source.Members {
		listed := &pb.Member{ID: uint64(m.ID), IsLearner: m.Learner, PeerURLs: []string{}}
		if !m.Unstarted || m.Name != "" { // as in etcd, a member without a name has not started
			listed.Name = cmp.Or(m.Name, m.ID.String())
		}
		listed.PeerURLs = append(listed.PeerURLs, m.PeerURLs...)
		if m.Promoting {
			app.list.CatchingUp = append(app.list.CatchingUp, m.ID.String())
		}
		app.list.Members = append(app.list.Members, listed)
	}
	return app, nil
}

func listApplication(ctx context.Context, a *cli.App, c *client.Client, linearizable bool) error {
	app, err := fetchApplication(ctx, c)
	if err != nil {
		return err
	}
	if linearizable && !app.hasLeader {
		return errors.New(`no leader is known, so the list may be stale: pass --consistency s, or run "balsa doctor"`)
	}
	return printMembers(client.NewPrinter(a, c), app.list)
}

// find fails for an ID that is another member's name. Small numbers are common as both.
func (app *application) find(nameOrID string) (*pb.Member, error) {
	found, err := roster{starter.Roster{Members: app.list.Members}}.find(nameOrID)
	for _, other := range app.list.Members {
		if err == nil && other != found && other.Name == nameOrID {
			return nil, cli.InputError("%q is the ID of %s, and the name of %s: pass an ID with 0x", nameOrID,
				memberText(found), memberText(other))
		}
	}
	return found, err
}

// applicationMemberText does not repeat an ID that stands in for a name.
func applicationMemberText(m *pb.Member) string {
	if id := fmt.Sprintf("%x", m.ID); m.Name == id {
		return id
	}
	return memberText(m)
}

// endpointFor prefers a member that knows a leader, and is not about to be removed. Its application may exit before it
// has responded.
func (app *application) endpointFor(change adminapi.Change) string {
	rank := func(url string) int {
		i := slices.IndexFunc(app.survey.Observations, func(o diagnosis.Observation) bool { return o.Endpoint == url })
		if i < 0 { // a host that relays the requests for a group
			return 2
		}
		switch r := app.survey.Observations[i].Report; {
		case r == nil:
			return 4
		case r.Leader == 0:
			return 3
		case change.Action == adminapi.Remove && r.ID == change.Member:
			return 1
		}
		return 0
	}
	return slices.MinFunc(app.client.AdminURLs(), func(a, b string) int { return rank(a) - rank(b) })
}

// send sends a change once, and then prints what done returns, or the response as JSON.
func (app *application) send(
	ctx context.Context, a *cli.App, change adminapi.Change, done func(diagnosis.ID) string,
) error {
	var changed adminapi.Changed
	change.Timeout = app.client.Timeout
	err := app.client.CallAdmin(ctx, app.endpointFor(change), &change, &changed)
	rejected, hasResponse := errors.AsType[*client.AdminError](err)
	switch {
	case err == nil && app.client.Format == "json":
		return client.NewPrinter(a, app.client).JSON(changed)
	case err == nil:
		fmt.Fprintln(a.Stdout, done(changed.Member))
		return nil
	case errors.As(err, new(*client.ConnectError)):
		return &cli.ExitError{Code: cli.ExitConnect, Err: err}
	case hasResponse && rejected.Status == http.StatusBadRequest:
		return cli.InputError("%s", rejected)
	case hasResponse && (rejected.Status < http.StatusInternalServerError || rejected.IsUnavailable()):
		return rejected
	}
	return fmt.Errorf(`%v: the change may or may not have been applied; check "balsa members" before you retry`, err)
}

// changeApplication applies an action to an existing member. done has a %s for that member.
func changeApplication(
	ctx context.Context, a *cli.App, c *client.Client, change adminapi.Change, nameOrID, done string,
) error {
	app, err := fetchApplication(ctx, c)
	if err != nil {
		return err
	}
	m, err := app.find(nameOrID)
	if errors.Is(err, errNoMember) && !app.hasLeader { // --if-exists must not take a stale list for a removal
		return fmt.Errorf(`no leader is known, and member %q is not in the last list: run "balsa doctor"`, nameOrID)
	}
	if err != nil {
		return err
	}
	change.Member = diagnosis.ID(m.ID)
	return app.send(ctx, a, change, func(diagnosis.ID) string { return fmt.Sprintf(done, applicationMemberText(m)) })
}

// addToApplication takes ID=HOST:PORT, or an ID and --peer-urls. The member of a group has only an ID.
func addToApplication(ctx context.Context, a *cli.App, c *memberChange, arg, address string, isLearner bool) error {
	name := arg
	if address == "" {
		name, address, _ = strings.Cut(arg, "=")
	}
	if name == "" || address == "" && c.Group == 0 {
		return cli.InputError("an application's member needs its ID and its peer address: members add ID=HOST:PORT")
	}
	address = strings.TrimPrefix(strings.TrimPrefix(address, "http://"), "https://")
	app, err := fetchApplication(ctx, &c.Client)
	if err != nil {
		return err
	}
	change := adminapi.Change{Action: adminapi.Add, Name: name, Address: address, Learner: isLearner, Force: c.force}
	return app.send(ctx, a, change, func(id diagnosis.ID) string {
		start := fmt.Sprintf("Start the application at %s with an empty data directory, and with that ID (%d in "+
			"decimal).", escape.Line(address), uint64(id))
		if c.Group != 0 {
			start = fmt.Sprintf("The application there must start group %d.", c.Group)
		}
		promotion := "It is promoted to a voter automatically once it has caught up."
		if isLearner {
			promotion = strings.TrimSpace(fmt.Sprintf("It stays a learner until you promote it: %s members promote "+
				"%s %s", a.Program, id, c.flags))
		}
		return fmt.Sprintf("Member %s added. %s\n%s", id, start, promotion)
	})
}
