package library

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// oneMember runs a member until stdin is closed. If it is the leader, it issues the writes.
func oneMember(spec ChildSpec, stdin io.Reader, emit emitFunc) (err error) {
	machine := &counter{}
	n, err := openBalsaMember(spec.Dir, spec.Member, spec.Members, machine, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	ended := make(chan struct{})
	go func() {
		io.Copy(io.Discard, stdin)
		close(ended)
	}()
	filling, led := make(chan error, 1), false
	next := spec.Step
	for ticker := time.NewTicker(10 * time.Millisecond); ; {
		select {
		case <-ended:
			return nil
		case err := <-filling:
			if err != nil {
				return err
			}
		case <-ticker.C:
		}
		if !led && n.Status().Role == "leader" {
			led = true
			go func() { filling <- fillMember(n, spec.Writes) }()
		}
		for done := machine.appliedCount(); next <= done && next <= spec.Writes; next += spec.Step {
			emit(report.At("memory of a member", next, "writes"), memberName(n, led), ownMemory())
			if next+spec.Step > spec.Writes && next < spec.Writes {
				next = spec.Writes - spec.Step // the last step must end with the last write
			}
		}
	}
}

func fillMember(n *balsa.Node[[]byte, struct{}], writes uint64) error {
	made := &commands{payload: CommandBytes}
	return fill(func(ctx context.Context, _ load.Call) error {
		_, err := n.Propose(ctx, made.next())
		return err
	}, writes)
}

func memberName(n *balsa.Node[[]byte, struct{}], led bool) string {
	if led {
		return "leader"
	}
	return fmt.Sprintf("follower n%d", n.Status().ID)
}

func ownMemory() report.Figures {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	resident := cluster.ProcessMiB(os.Getpid(), cluster.Resident)
	return report.Figures{report.Resident: resident, "heap, MiB": float64(m.HeapAlloc) / (1 << 20)}
}
