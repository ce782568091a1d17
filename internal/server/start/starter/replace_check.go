package starter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
)

// A dry run logs in, and a rejected one is an entry in an audit log. So a member repeats it when one of its inputs has
// changed, and otherwise rarely.
const (
	// inputsInterval is how often a member compares the inputs. That sends nothing.
	inputsInterval = time.Second
	// dryRunInterval covers what this member cannot see, such as DNS, firewalls, and the files of other members.
	dryRunInterval = time.Hour
	// After a dry run that did not succeed, the pause doubles between these.
	dryRunRetryMin, dryRunRetryMax = 2 * time.Second, 15 * time.Minute
	// After dryRunsBurstMax dry runs in a row, each further one waits for dryRunGap.
	dryRunsBurstMax = 20
	dryRunGap       = 30 * time.Second
	// dryRunWait is short, because a member whose report is late counts as down.
	dryRunWait = 600 * time.Millisecond
)

// replaceCheck finds out whether --auto-replace would work, before it is needed.
type replaceCheck struct {
	*Member
	requests chan chan struct{} // run closes the inner channel when result is current
	result   atomic.Pointer[diagnosis.AutoReplace]

	inputs    string        // of the last dry run: see describeInputs
	connected []node.Member // at the last comparison
	due       time.Time     // of the next dry run; zero once an input has changed
	pause     time.Duration // before a retry
	budget    time.Time     // each dry run advances it by dryRunGap
	lostPeers bool          // the last dry run has found no peer, although all members were connected
	logged    string
}

func newReplaceCheck(m *Member) *replaceCheck {
	c := &replaceCheck{Member: m, requests: make(chan chan struct{})}
	c.result.Store(&diagnosis.AutoReplace{Cause: "the member has had no leader yet"})
	return c
}

// report returns the result, after the dry run that is due, unless that is slow.
func (c *replaceCheck) report(ctx context.Context) *diagnosis.AutoReplace {
	ctx, cancel := context.WithTimeout(ctx, dryRunWait)
	defer cancel()
	done := make(chan struct{})
	select {
	case c.requests <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
	return c.result.Load()
}

// run returns when ctx ends.
func (c *replaceCheck) run(ctx context.Context) {
	for {
		select {
		case done := <-c.requests:
			c.update(ctx)
			close(done)
		case <-time.After(inputsInterval):
			c.update(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// update makes a dry run if one is due.
func (c *replaceCheck) update(ctx context.Context) {
	st := c.Status()
	if len(st.Members) == 1 { // nobody could replace it
		c.result.Store(nil)
		c.inputs = ""
		return
	}
	c.compareInputs(st)
	now := time.Now()
	if st.Leader == 0 || now.Before(c.due) || c.budget.Sub(now) >= dryRunsBurstMax*dryRunGap {
		return
	}
	c.budget = now.Add(max(0, c.budget.Sub(now)) + dryRunGap)
	missing, err := c.dryRun(ctx, st, c.connected)
	if ctx.Err() != nil {
		return
	}
	c.publish(c.judge(st, missing, err))
	c.due = time.Now().Add(dryRunInterval)
	if err != nil {
		c.pause = min(max(2*c.pause, dryRunRetryMin), dryRunRetryMax)
		c.due = time.Now().Add(c.pause)
	} else {
		c.pause = 0
	}
}

// compareInputs makes a dry run due if its result may have changed. A member that goes down changes no setting, but one
// that comes back may have others.
func (c *replaceCheck) compareInputs(st node.Status) {
	connections := c.Connections()
	connected := slices.DeleteFunc(slices.Clone(st.Members), func(m node.Member) bool {
		return !slices.ContainsFunc(connections, func(to node.Connection) bool {
			return to.ID == m.ID && to.Connected && !to.Down
		})
	})
	isBack := func(m node.Member) bool {
		return !slices.ContainsFunc(c.connected, func(before node.Member) bool { return before.ID == m.ID })
	}
	//mutant:false dry-run-is-not-repeated
	if inputs := c.describeInputs(st); inputs != c.inputs || slices.ContainsFunc(connected, isBack) {
		c.inputs, c.due, c.pause = inputs, time.Time{}, 0
		if last := c.result.Load(); last == nil || last.Works {
			c.result.Store(&diagnosis.AutoReplace{Cause: "the cluster has changed since the last dry run"})
		}
	}
	c.connected = connected
}

// describeInputs returns a text that changes with the members, this server's certificates, and its users.
func (c *replaceCheck) describeInputs(st node.Status) string {
	var text strings.Builder
	users := c.Auth()
	describeUser := func(name string) {
		user, _ := users.User(name)
		fmt.Fprintln(&text, user.Hash, user.Roles)
	}
	fmt.Fprintln(&text, users.Enabled(), c.Others())
	for _, m := range st.Members {
		fmt.Fprintln(&text, m.ID, m.Address, m.Learner, m.Name)
	}
	if login := c.start.JoinLogin; login != nil {
		describeUser(login.User)
	}
	for _, side := range []string{"client", "peer"} {
		if inUse := c.start.Certificates[side]; inUse != nil {
			for _, certificate := range inUse() {
				fmt.Fprintln(&text, certificate.Signature, time.Now().After(certificate.NotAfter))
				describeUser(certificate.Subject.CommonName)
			}
		}
	}
	return text.String()
}

// judge turns the outcome of a dry run into a result.
func (c *replaceCheck) judge(st node.Status, missing condition.Kind, err error) diagnosis.AutoReplace {
	// The members that the settings name may only be down, or one response may have been late.
	hadLostPeers := c.lostPeers
	c.lostPeers = missing == condition.NoPeer && len(c.connected) == len(st.Members)-1
	//mutant:false stopped-peer-is-a-missing-setting
	if missing == condition.NoPeer && !(c.lostPeers && hadLostPeers) {
		missing = ""
	}
	switch last := c.result.Load(); {
	case missing != "":
		return diagnosis.AutoReplace{Missing: missing, Cause: err.Error()}
	case err != nil && last != nil && last.Missing != "": // nothing has shown that it is corrected
		return *last
	case err != nil:
		return diagnosis.AutoReplace{Cause: err.Error()}
	case !hasQuorumWithout(st.Members, st.ID):
		return diagnosis.AutoReplace{Cause: "the other voters are no quorum, which a replacement needs"}
	}
	return diagnosis.AutoReplace{Works: true}
}

func hasQuorumWithout(members []node.Member, self node.NodeID) bool {
	voters := slices.DeleteFunc(slices.Clone(members), func(m node.Member) bool { return m.Learner })
	return len(voters) > 2 || !slices.ContainsFunc(voters, func(m node.Member) bool { return m.ID == self })
}

// publish stores a result, and logs it if it is new.
func (c *replaceCheck) publish(r diagnosis.AutoReplace) {
	c.result.Store(&r)
	state, log := fmt.Sprint(r.Works, r.Missing), c.start.Logger
	switch isRetry := c.pause > 0; {
	case state == c.logged:
		return
	case r.Works:
		log.Info("a dry run of --auto-replace has succeeded")
	case r.Missing != "":
		log.Warn("--auto-replace could not replace this member's data directory", "cause", r.Cause,
			"advice", r.Missing.SupplyMissing(condition.Member{Endpoints: strings.Join(c.Others(), ",")}).String())
	case !isRetry: // after each start and each change, some member is not ready yet
		return
	default:
		log.Info("--auto-replace is not known to work", "cause", r.Cause)
	}
	c.logged = state
}
