package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// reports returns those of the running members, or none if the survey fails. They only improve what is printed.
func (c *memberChange) reports(ctx context.Context) (all []*diagnosis.Report) {
	one := c.Client
	one.Timeout = min(c.Timeout, 4*diagnosis.ReportTimeout)
	var s diagnosis.Survey
	if err := callJSON(ctx, &one, diagnosis.MethodSurvey, &s); err != nil {
		return nil
	}
	for _, o := range s.Observations {
		if o.Report != nil {
			all = append(all, o.Report)
		}
	}
	return all
}

// warnIfServing does not reject the replacement: it is also how a healthy member moves to another host.
func warnIfServing(a *cli.App, m *pb.Member, reports []*diagnosis.Report) {
	serves := func(r *diagnosis.Report) bool { return uint64(r.ID) == m.ID && r.Leader != 0 && r.Stopped == "" }
	if slices.ContainsFunc(reports, serves) {
		cli.Warnf(a.Stderr, "%s is running at %s, and is in contact with the leader. The replacement "+
			"removes it from the cluster, and its server exits.", memberText(m), strings.Join(m.PeerURLs, ","))
	}
}

// isReportedReplica reports whether a running member lists m as a replica.
func isReportedReplica(m *pb.Member, reports []*diagnosis.Report) bool {
	isIt := func(o diagnosis.Member) bool { return uint64(o.ID) == m.ID && o.Replica }
	return slices.ContainsFunc(reports, func(r *diagnosis.Report) bool { return slices.ContainsFunc(r.Members, isIt) })
}

// printStart prints how to start a new member. It prints a whole command only if that is known to lack no setting for
// TLS or backups.
func printStart(a *cli.App, added *pb.MemberAddResponse, reports []*diagnosis.Report, isReplica bool) {
	role := ""
	if isReplica {
		role = "--replica "
	}
	join := strings.Join(starter.Roster{Members: added.Members}.ClientURLs(added.Member.ID), ",")
	peer := strings.Join(added.Member.PeerURLs, ",")
	mayNeedSettings := func(r *diagnosis.Report) bool { return r.Partial || r.Backup != nil || len(r.Certificates) > 0 }
	hasTLS := strings.Contains(join+peer, "s://")
	if len(reports) > 0 && !hasTLS && !slices.ContainsFunc(reports, mayNeedSettings) {
		fmt.Fprintf(a.Stdout, "Start it on its host, with an empty data directory:\n\n"+
			"  %s server --name NAME --data-dir DIR %s--join %s"+shell.Continuation+
			"--listen-peer-urls %s --listen-client-urls http://HOST:2379\n\n",
			a.Program, role, shell.Quote(join), shell.Quote(added.Member.PeerURLs[0]))
	} else {
		fmt.Fprintln(a.Stdout, shell.Steps(
			"Copy the configuration of a member to its host, with all settings for TLS and backups.",
			"Give it its own name, listen URLs, client URLs and certificates, an empty data directory, and "+
				"--initial-advertise-peer-urls "+shell.Quote(peer)+" as its peer URL.",
			"Start it with "+role+condition.JoinFlags(join).String()+"."))
	}
	needsLogin := func(r *diagnosis.Report) bool { return r.Auth && !r.AdmitsByCertificate(added.Member.PeerURLs) }
	if slices.ContainsFunc(reports, needsLogin) {
		fmt.Fprintln(a.Stdout, condition.JoinLogin+".")
	}
}
