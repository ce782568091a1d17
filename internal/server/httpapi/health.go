package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// healthCheck is one check of /livez or /readyz, and also has its own subpath. Names and texts are etcd's.
type healthCheck struct {
	name string
	run  func(context.Context) error
}

type healthChecks []healthCheck

// livez returns the liveness checks.
//
// A member that has not caught up since its start is live, although serializable reads block. It may be waiting for
// other members to start. If all were killed for that, no leader would ever be elected.
//
// So is a member with a stalled disk. It forwards requests or renews leases, and could not start again on that disk.
func (s *endpoints) livez() healthChecks {
	return healthChecks{{"serializable_read", func(context.Context) error { return s.node.Err() }}}
}

// readyz returns the readiness checks.
func (s *endpoints) readyz() healthChecks {
	return healthChecks{
		{"data_corruption", s.checkCorrupt},
		{"serializable_read", func(context.Context) error { return cmp.Or(s.node.Err(), s.node.CheckCaughtUp()) }},
		{"linearizable_read", s.checkRead},
		{"non_learner", s.checkVoter},
	}
}

// checkRead does a linearizable read. It fails at once if the reason is known, which a timeout would hide.
func (s *endpoints) checkRead(ctx context.Context) error {
	if err := s.knownFault(); err != nil {
		return err
	}
	if s.node.Status().Repair != nil {
		if err := s.node.CheckCaughtUp(); err != nil { // the read would wait for the repair
			return err
		}
	}
	if err := s.read(ctx); err != nil {
		// The deadline is not the client's.
		return cmp.Or(s.knownFault(), etcdapi.ReadError(context.WithoutCancel(ctx), err))
	}
	return s.awaitPublished(ctx)
}

// knownFault returns a reason why this member is not ready that needs no read to find.
func (s *endpoints) knownFault() error {
	f := s.faults.Detect(s.node.Status())
	if f.NoLeader != nil && !s.isInTransfer() {
		return rpctypes.ErrGRPCNoLeader
	}
	if fault := cmp.Or(f.WritesStalled, f.Stalled); fault != nil {
		return fmt.Errorf(`%s: run "balsa doctor"`, errprefix.Trim(fault))
	}
	return nil
}

// isInTransfer lets a probe wait for the next leader. Otherwise a planned transfer would make members unready.
func (s *endpoints) isInTransfer() bool {
	s.view.Update()
	return s.view.HasLeader() || s.reads.IsInTransfer()
}

// awaitPublished keeps a new member from being ready before clients and the doctor can find it in the member list.
func (s *endpoints) awaitPublished(ctx context.Context) error {
	for s.membership.IsUnpublished() {
		if !wakeup.Sleep(ctx, part.ViewAgeMax) {
			return errors.New(`this member has not published its client URLs yet: if this lasts, run "balsa doctor"`)
		}
	}
	return nil
}

// read does a linearizable read, unless a healthy peer serves those of this member's clients.
func (s *endpoints) read(ctx context.Context) error {
	if s.config.Health.View().Proxy != 0 && s.node.CheckCaughtUp() == nil {
		return nil
	}
	_, err := s.node.Read(ctx, balsa.Linearizable)
	return err
}

func (s *endpoints) checkCorrupt(context.Context) error {
	if len(alarms.Active(s.store, pb.AlarmType_CORRUPT)) > 0 {
		return errors.New("alarm activated: CORRUPT")
	}
	return s.node.Status().Repair
}

// checkVoter fails until this member's promotion is complete. If it passed earlier, a rolling update would stop the
// next member while the quorum still depends on that one. A replica passes, since it serves clients, and so do
// both sites during a switchover.
func (s *endpoints) checkVoter(ctx context.Context) error {
	for ; ; time.Sleep(part.ViewAgeMax) {
		st := s.node.Status()
		// Any other change in progress is a joint configuration, in which the old voters still need their own quorum.
		waits := slices.ContainsFunc(st.Members, func(m node.Member) bool { return m.Promoting || m.Leaving })
		switch s.view.Observe(st); {
		case s.view.IsReplica(), part.IsSwitching(st) && !s.view.IsPlainLearner():
			return nil
		case slices.ContainsFunc(st.Members, func(m node.Member) bool { return m.ID == st.ID && m.Learner }):
			return errors.New("not supported for learner")
		case st.MembersPending == "" || waits:
			return nil
		case st.Leader == 0 || ctx.Err() != nil:
			return errors.New("a promotion is in progress")
		}
	}
}

// probeGrace is how long a probe waits although a fault is known. It is less than kubelet's default timeout of a
// second, so that the reason reaches it.
const probeGrace = 800 * time.Millisecond

// probe gives all checks of a request one deadline. It detaches them from the request's context: net/http cancels that
// when the client half-closes the connection, as netcat does, and a healthy member would fail.
func (s *endpoints) probe(serve http.HandlerFunc) http.HandlerFunc {
	return get(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), s.config.Timeout)
		defer cancel()
		go func() {
			defer cancel()
			s.awaitFault(ctx)
		}()
		serve(w, r.WithContext(ctx))
	})
}

// awaitFault returns when a probe should stop waiting. A read that is merely slow, as on a distant link, must pass.
func (s *endpoints) awaitFault(ctx context.Context) {
	for wait := probeGrace; wakeup.Sleep(ctx, wait) && s.knownFault() == nil; {
		wait = s.config.HeartbeatInterval
	}
}

// serveAll runs the checks that ?exclude= does not name.
func (checks healthChecks) serveAll(w http.ResponseWriter, r *http.Request) {
	excluded := r.URL.Query()["exclude"]
	isExcluded := func(c healthCheck) bool { return slices.Contains(excluded, c.name) }
	slices.DeleteFunc(slices.Clone(checks), isExcluded).serve(w, r)
}

// serve runs the checks. It lists all results if one fails, or with ?verbose.
func (checks healthChecks) serve(w http.ResponseWriter, r *http.Request) {
	var report strings.Builder
	failed := false
	for _, c := range checks {
		if err := c.run(r.Context()); err != nil {
			failed = true
			fmt.Fprintf(&report, "[-]%s failed: %v\n", c.name, err)
		} else {
			fmt.Fprintf(&report, "[+]%s ok\n", c.name)
		}
	}
	if failed {
		http.Error(w, report.String(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.URL.Query().Has("verbose") {
		fmt.Fprint(w, report.String())
	}
	fmt.Fprint(w, "ok\n")
}

// serveHealth reports whether this member can serve reads and writes or, with ?serializable=true, whether it is
// live. As in etcd, an alarm makes it unhealthy either way, unless ?exclude= names the alarm.
func (s *endpoints) serveHealth(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	reason := s.activeAlarm(query["exclude"])
	if reason == "" {
		reason = s.unhealthy(r.Context(), query.Get("serializable") == "true")
	}
	healthy, code, count := "true", http.StatusOK, s.metrics.Healthy
	if reason != "" {
		healthy, code, count = "false", http.StatusServiceUnavailable, s.metrics.Unhealthy
	}
	count.Inc()
	listener.WriteJSON(w, code, struct {
		Health string `json:"health"`
		Reason string `json:"reason"`
	}{healthy, reason})
}

// activeAlarm returns etcd's text for an active alarm that is not excluded, or "".
func (s *endpoints) activeAlarm(excluded []string) string {
	for _, a := range alarms.Active(s.store, pb.AlarmType_NONE) {
		if name := a.Alarm.String(); !slices.Contains(excluded, name) {
			return "ALARM " + name
		}
	}
	return ""
}

// unhealthy returns why this member is unhealthy, in etcd's words, or "". With serializable it checks only liveness,
// because old versions of kubeadm restart members that fail this check: see livez.
func (s *endpoints) unhealthy(ctx context.Context, serializable bool) string {
	select {
	case <-s.node.Done():
		return "SERVER STOPPED: " + s.node.Err().Error()
	default:
	}
	if serializable {
		return ""
	}
	st := s.node.Status()
	switch f := s.faults.Detect(st); {
	case f.Repair != nil:
		return "CORRUPT: " + node.ErrorText(st.Repair)
	case f.NoLeader != nil && !s.isInTransfer():
		return "RAFT NO LEADER"
	case f.WritesStalled != nil:
		return "WRITES STALLED: " + errprefix.Trim(f.WritesStalled)
	case f.Stalled != nil:
		return "STALLED: " + errprefix.Trim(f.Stalled)
	}
	err := s.read(ctx)
	if err == nil {
		err = s.faults.AwaitHealthy(ctx)
	}
	if err != nil {
		return "RANGE ERROR:" + cmp.Or(s.knownFault(), err).Error()
	}
	return ""
}
