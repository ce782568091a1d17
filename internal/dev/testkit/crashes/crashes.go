// Package crashes lists the states in which a crash can leave a disk, for tests of the order of writes and fsyncs.
package crashes

import (
	"math/rand/v2"
	"sync"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// partialLosses is how many power failures at each step lose a random half of the unsynced changes.
const partialLosses = 4

// During runs do on a copy of disk. It returns what power failures leave at each step, and at the end.
func During(disk *memfs.FS, do func(*memfs.FS)) (all []*memfs.FS) {
	half := memfs.CrashConfig{Probability: 0.5, Rand: rand.New(rand.NewPCG(1, 1))}
	atEachStep(disk, do, func(now *memfs.FS) {
		all = append(all, now.CrashClone(memfs.CrashConfig{}), now.CrashClone(memfs.CrashConfig{Probability: 1}))
		for range partialLosses {
			all = append(all, now.CrashClone(half))
		}
	})
	return all
}

// Kills is During for a process that is killed. The next one sees changes that are not yet durable.
func Kills(disk *memfs.FS, do func(*memfs.FS)) (all []*memfs.FS) {
	atEachStep(disk, do, func(now *memfs.FS) { all = append(all, now.KillClone()) })
	return all
}

// Twice is During for do. It adds the power failures during restart, after do was killed at each step.
func Twice(disk *memfs.FS, do, restart func(*memfs.FS)) []*memfs.FS {
	all := During(disk, do)
	for _, killed := range Kills(disk, do) {
		all = append(all, During(killed, restart)...)
	}
	return all
}

// atEachStep calls visit before each fsync, rename and removal, and at the end.
func atEachStep(disk *memfs.FS, do, visit func(*memfs.FS)) {
	disk = disk.KillClone()
	var visiting sync.Mutex // do may start goroutines
	disk.SetHook(func(op memfs.Op, _ string) error {
		switch op {
		case memfs.OpSync, memfs.OpSyncDir, memfs.OpRename, memfs.OpRemove:
			visiting.Lock()
			defer visiting.Unlock()
			visit(disk)
		}
		return nil
	})
	do(disk)
	disk.SetHook(nil)
	visit(disk)
}
