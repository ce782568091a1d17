package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/library"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// memorySteps is how many times the members' memory is measured.
const memorySteps = 10

func (s *scale) runMemory(ctx context.Context) error {
	return inRounds(s.runner, []string{"memory"}, func(string, int) error { return s.memoryRound(ctx) })
}

// memoryRound starts three members, each in its own process, and measures their memory while the leader handles writes.
// The members exit when their stdin is closed.
func (s *scale) memoryRound(ctx context.Context) error {
	members, err := library.FreeMembers(3)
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
	add := func(p report.Point) {
		mu.Lock()
		defer mu.Unlock()
		s.addPoint(p)
		if p.Section.X == float64(s.writes) {
			unfinished--
		}
		if unfinished == 0 {
			end.Close()
		}
	}
	return s.inDirectory(func(dir string) error {
		return load.ForEach(len(members), len(members), func(i int) error {
			defer end.Close() // after a failure, the other members would wait for this one
			cmd := s.childProcess(ctx, library.ChildSpec{Kind: "member", Dir: filepath.Join(dir, fmt.Sprint(i)),
				Member: members[i].ID, Members: members, Writes: s.writes, Step: max(1, s.writes/memorySteps)})
			cmd.Stdin = input
			return readOutput(cmd, add)
		})
	})
}
