package balsatest

import (
	"iter"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
)

func TestDigestThatDependsOnBatching(t *testing.T) {
	create := func() balsa.StateMachine[order, string] {
		return &planted{table: newTable(), apply: func(t *table, batch iter.Seq[balsa.Entry[order, string]]) error {
			d := balsa.Digest{Version: 1}
			for e := range batch {
				d.Sum++
				e.SetDigest(d)
				e.Reply(t.applyCommand(e.Command))
			}
			return nil
		}}
	}
	for _, c := range checks[order, string]() {
		err := runCheck(c, create, randomOrder, Options[order, string]{Commands: 60})
		if err != nil && strings.Contains(err.Error(), "gets the digest") {
			return
		}
	}
	t.Error("no check finds it")
}
