package api_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// filesIn returns the files below a directory that have content, without the evidence of earlier repairs.
func filesIn(disk *memfs.FS, dir string) (files []string) {
	names, _ := disk.List(dir)
	for _, name := range names {
		if name = path.Join(dir, name); len(contentOf(disk, name)) > 0 {
			files = append(files, name)
		} else if name != "data/corrupt" {
			files = append(files, filesIn(disk, name)...)
		}
	}
	return files
}

// contentOf returns a file without its trailing zeros.
func contentOf(disk *memfs.FS, name string) string {
	f, err := disk.Open(name)
	if err != nil {
		return ""
	}
	defer f.Close()
	size, _ := f.Size()
	b := make([]byte, min(size, 1<<20))
	f.ReadAt(b, 0)
	return strings.TrimRight(string(b), "\x00")
}

// corruptAny flips a bit in, truncates or deletes one file, and describes the corruption.
func corruptAny(r *rand.Rand, disk *memfs.FS) string {
	files := filesIn(disk, []string{"data", "data/wal", "data/snapshots"}[r.IntN(3)])
	if len(files) == 0 {
		return corruptAny(r, disk)
	}
	name := files[r.IntN(len(files))]
	size := int64(len(contentOf(disk, name)))
	at := min(r.Int64N(size)&^4095+r.Int64N(64), size-1) // the rest of a frame is padding
	switch r.IntN(3) {
	case 0:
		disk.Remove(name)
		return "deleted " + name
	case 1:
		f, _ := disk.Open(name)
		f.Truncate(at)
		return fmt.Sprint("truncated ", name, " to ", at)
	}
	disk.Flip(name, at, 1)
	return fmt.Sprint("flipped ", name, " at ", at)
}

func compactingCluster(t *testing.T, n int) *revertible {
	c := &revertible{t: t, configs: configsInMemory(n)}
	for i := range c.configs {
		c.configs[i].SnapshotLogBytes, c.configs[i].LogTailBytes = 500, 200
		c.configs[i].ScrubInterval = time.Second
		c.start(i)
	}
	return c
}

func (c *revertible) kill(i int) {
	synctest.Wait() // otherwise the member could acknowledge entries that the copy is missing
	c.configs[i].FS = c.disk(i).KillClone()
	c.stop(i)
}

// addUpTo adds 1 at a member until the sum is reached.
func (c *revertible) addUpTo(i, sum int) {
	c.t.Helper()
	for n := c.members[i].machine.value() + 1; n <= sum; n++ {
		c.members[i].add(c.t, 1, n)
	}
}

func (c *revertible) expectRepaired(sum int) {
	c.t.Helper()
	time.Sleep(8 * time.Second)
	for _, m := range c.members[:len(c.configs)] {
		if m.expect(c.t, sum); m.Status().Repair != "" {
			c.t.Fatalf("member %d: %s", m.Status().ID, m.Status().Repair)
		}
	}
}

func TestRepairAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r, found := compactingCluster(t, 3), rand.New(rand.NewPCG(1, 1)), uint64(0)
		for sum := 20; sum <= 600; sum += 20 {
			i := r.IntN(3)
			if c.addUpTo(i, sum); r.IntN(2) == 0 {
				c.kill(i)
			}
			c.stop(i)
			t.Log(i, corruptAny(r, c.disk(i)))
			c.start(i)
			c.expectRepaired(sum)
			found += c.members[i].Status().Corruptions
		}
		if found == 0 {
			t.Error("no corruption was reported")
		}
	})
}

// TestRepairWhileRunning: the scrubber finds the corruption, and even a single member repairs it.
func TestRepairWhileRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r, repairs := compactingCluster(t, 1), rand.New(rand.NewPCG(2, 2)), 0
		for sum := 20; sum <= 600; sum += 20 {
			c.addUpTo(0, sum)
			synctest.Wait()
			t.Log(corruptAny(r, c.disk(0)))
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			var last error
			for e := range c.members[0].Events(ctx) {
				if e.Kind == balsa.EventRepair {
					if last = e.Err; errors.Is(last, balsa.ErrCorrupt) {
						repairs++
					}
				}
			}
			cancel()
			c.kill(0)
			c.start(0)
			if c.members[0].expect(t, sum); last != nil || c.members[0].Status().Corruptions > 0 {
				t.Fatalf("the start has found corruption, or the last event has an error: %v", last)
			}
		}
		if repairs == 0 {
			t.Error("no repair was reported")
		}
	})
}

// flipCommand corrupts the WAL frame with a command.
func (c *revertible) flipCommand(i, command int) {
	c.t.Helper()
	for _, name := range filesIn(c.disk(i), "data/wal") {
		if at := strings.Index(contentOf(c.disk(i), name), fmt.Sprint(command)); at >= 0 {
			c.disk(i).Flip(name, int64(at), 1)
			return
		}
	}
	c.t.Fatalf("member %d has no command %d", i, command)
}

func TestRepairOfAllMembers(t *testing.T) {
	commands := []int{1111111, 2222222, 3333333}
	write := func(c *revertible) (sum int) {
		for _, n := range commands {
			sum += n
			c.members[0].add(c.t, n, 1+sum)
			time.Sleep(time.Second)
		}
		c.members[0].add(c.t, 0, 1+sum) // after a power failure, a corrupt last frame looks like a torn write
		synctest.Wait()
		return 1 + sum
	}
	withRevertible(t, "different holes", func(t *testing.T, c *revertible) {
		sum := write(c)
		for i, n := range commands {
			c.cutPower(i)
			c.flipCommand(i, n)
		}
		c.start(0, 1, 2)
		c.expectRepaired(sum)
	})
	withRevertible(t, "the only intact copy is away", func(t *testing.T, c *revertible) {
		c.stop(2)
		sum := write(c)
		c.stop(0, 1)
		c.flipCommand(1, commands[0])
		c.start(1, 2)
		time.Sleep(20 * time.Second)
		if s := c.members[1].Status(); s.Leader != 0 || s.Repair == "" {
			t.Fatalf("leader %d, repair %q", s.Leader, s.Repair)
		}
		c.start(0)
		if c.expectRepaired(sum); len(filesIn(c.disk(1), "data/corrupt")) == 0 {
			t.Error("the corrupt WAL was not kept")
		}
	})
}

func TestCorruptLastCopyIsNotChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := compactingCluster(t, 1)
		c.members[0].add(t, 1111111, 1111111)
		c.stop(0)
		c.flipCommand(0, 1111111)
		before := c.disk(0).String()
		_, err := balsa.Open(t.Context(), c.configs[0], &adder{})
		if !errors.Is(err, balsa.ErrCorrupt) || errors.Is(err, balsa.ErrDataDirLost) || c.disk(0).String() != before {
			t.Errorf("Open: %v; the files were\n%s\nand are\n%s", err, before, c.disk(0))
		}
	})
}

func TestRepairMeetsOtherFeatures(t *testing.T) {
	const marked = 1111111
	withRevertible(t, "a reverted directory", func(t *testing.T, c *revertible) {
		c.members[0].add(t, marked, 1+marked)
		time.Sleep(time.Second)
		synctest.Wait()
		old := c.disk(1).KillClone()
		c.members[1].add(t, 1, 2+marked)
		time.Sleep(time.Second)
		c.stop(1)
		c.configs[1].FS = old
		c.flipCommand(1, marked)
		c.start(1)
		c.expectReverted(1)
	})
	withRevertible(t, "peers that were replaced", func(t *testing.T, c *revertible) {
		c.members[0].add(t, marked, 1+marked)
		for i := 1; i <= 2; i++ {
			c.stop(i)
			c.configs[i].FS, c.configs[i].AutoReplace = memfs.New(), true
			c.start(i)
			time.Sleep(20 * time.Second)
		}
		c.stop(0)
		c.flipCommand(0, marked)
		c.start(0)
		c.expectRepaired(1 + marked)
	})
	withRevertible(t, "a forced new cluster", func(t *testing.T, c *revertible) {
		c.members[0].add(t, marked, 1+marked)
		c.stop(0, 1, 2)
		c.flipCommand(0, marked)
		c.start(0)
		c.stop(0)
		_, loaded := balsa.LoadDataDir(c.configs[0], &adder{})
		_, forced := balsa.ForceNewCluster(t.Context(), c.configs[0], true)
		if !errors.Is(loaded, balsa.ErrCorrupt) || !errors.Is(forced, balsa.ErrCorrupt) {
			t.Errorf("LoadDataDir: %v; ForceNewCluster: %v", loaded, forced)
		}
	})
}
