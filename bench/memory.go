package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
)

// memorySteps is how many times the members' memory is measured.
const memorySteps = 10

// runMemory starts three members, each in its own process, and measures their memory while the leader handles writes.
// The members exit when their stdin is closed.
func (s *scale) runMemory(ctx context.Context) error {
	members, err := balsaMembers(3)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 4*writesTime(s.writes)+time.Minute)
	defer cancel()
	input, end, err := os.Pipe()
	if err != nil {
		return err
	}
	defer input.Close()
	defer end.Close()
	var mu sync.Mutex
	unfinished := len(members)
	add := func(p point) {
		mu.Lock()
		defer mu.Unlock()
		if s.addPoint(p); p.Section.X == float64(s.writes) {
			if unfinished--; unfinished == 0 {
				end.Close()
			}
		}
	}
	return s.inDirectory(func(dir string) error {
		return forEach(len(members), len(members), func(i int) error {
			defer end.Close() // after a failure, the other members would wait for this one
			cmd := s.childProcess(ctx, childSpec{Kind: "member", Dir: filepath.Join(dir, fmt.Sprint(i)),
				Member: members[i].ID, Members: members, Writes: s.writes, Step: max(1, s.writes/memorySteps)})
			cmd.Stdin = input
			return readOutput(cmd, add)
		})
	})
}

// oneMember runs a member until stdin is closed. If it is the leader, it issues the writes.
func oneMember(spec childSpec, stdin io.Reader, emit func(point)) (err error) {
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
			emit(memoryPoint(memberName(n, led), next))
			if next+spec.Step > spec.Writes && next < spec.Writes {
				next = spec.Writes - spec.Step // the last step must end with the last write
			}
		}
	}
}

func fillMember(n *balsa.Node[[]byte, struct{}], writes uint64) error {
	made := &commands{payload: commandBytes}
	return fill(func(ctx context.Context) error {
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

func memoryPoint(name string, writes uint64) point {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return point{section{"memory of a member", float64(writes), "writes"}, name,
		figures{valRSS: procField(os.Getpid(), "status", "VmRSS:") / 1024, "heap, MiB": float64(m.HeapAlloc) / mib}}
}
