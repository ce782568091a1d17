package datadir

import (
	"fmt"
	"path"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// PlanName is the recovery plan among the files that an apply or an abort is about to install. It is not installed.
const PlanName = "plan.json"

// The suffixes of the subdirectories of an abort. Those of an apply have others.
const abortClearing, abortFilling = ".abort", ".revert"

// Recovery returns the layout of "balsa recover apply" for a new cluster.
func Recovery(cluster fmt.Stringer) Layout {
	id := cluster.String()
	filling := "recovery-" + id + ".install"
	return Layout{
		Clearing: "recovery-" + id + ".ready", Old: "before-" + id, Filling: filling, Work: filling,
		Stay: []string{IdentityName, FenceFile.Name},
	}
}

// RecoveryAbort returns the layout of "balsa recover abort". Its new files are the Old ones of Recovery.
func RecoveryAbort(cluster fmt.Stringer) Layout {
	prefix := "recovery-" + cluster.String()
	return Layout{
		Clearing: prefix + abortClearing, Old: RecoveryScratchDir, Filling: prefix + abortFilling,
		Work: prefix + abortFilling, Stay: []string{IdentityName},
	}
}

// AppliedPlanPath returns the copy of the plan in a directory that a recovery has created.
func AppliedPlanPath(dir string) string { return fspath.Join(dir, AppliedPlanName) }

// InterruptedCommand returns the subcommand of "balsa recover" that has left a directory Recovering.
func (s State) InterruptedCommand() string {
	if s.isAborting() {
		return "abort"
	}
	return "apply"
}

func (s State) isAborting() bool {
	suffix := path.Ext(fspath.Dir(s.Plan))
	return suffix == abortClearing || suffix == abortFilling
}

// interruptedRecovery returns the condition of a directory that is Recovering.
func (s State) interruptedRecovery() error {
	action := remedy.CompleteRecovery
	if s.isAborting() {
		action = remedy.AbortRecovery
	}
	return condition.New(condition.RecoveryInterrupted,
		errorf(`%w: "balsa recover %s" was interrupted`, ErrFenced, s.InterruptedCommand()),
		remedy.Args{File: s.Plan, Dir: s.Dir}.Do(action, "Complete it with\n  {command}"))
}

// canceledRecovery returns the condition of a directory that is Canceled.
func (s State) canceledRecovery() error {
	abort := remedy.Args{File: AppliedPlanPath(s.Dir), Dir: s.Dir}
	return condition.New(condition.RecoveryCanceled,
		errorf("%w: the recovery is canceled, because cluster %x was serving at the first start of the new cluster, "+
			"and may have newer writes", ErrFenced, s.Successor),
		remedy.Join(
			abort.Show(remedy.AbortRecovery, "Abort the recovery here"),
			remedy.Text("\nThen do the same on each other survivor, and start them as usual. If that cluster is lost "+
				"again, abort likewise, and then make new reports and a new plan")))
}
