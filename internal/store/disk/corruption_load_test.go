package disk

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestCorruptBlockUnderLoad overwrites a random block of any file, under reads, deletes, compactions and rewrites of
// blob files. The store never serves a wrong value, and is intact after at most one restart. The seed fixes the
// choices, but not the timing of Pebble's background work.
func TestCorruptBlockUnderLoad(t *testing.T) { corruptBlocksUnderLoad(t, 0, 10) }

func TestManyCorruptBlocksUnderLoad(t *testing.T) {
	long.Test(t)
	corruptBlocksUnderLoad(t, 10, 200)
}

func corruptBlocksUnderLoad(t *testing.T, firstSeed, endSeed uint64) {
	restarts := 0
	for seed := firstSeed; seed < endSeed; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &loadedMember{t: t, r: rand.New(rand.NewPCG(seed, 0)), fs: memfs.New(), want: memdisk.NewStore()}
			defer m.close()
			m.run()
			restarts += m.restarts
		})
	}
	t.Logf("%d of %d blocks have caused a restart", restarts, endSeed-firstSeed)
}

// loadedMember does what a server does with its store, and repairs it from a log that has all commands.
type loadedMember struct {
	t    *testing.T
	r    *rand.Rand
	fs   *memfs.FS
	log  []kv.Command
	want *kv.Store

	disk     *store
	store    *kv.Store
	restarts int
}

func (m *loadedMember) run() {
	const steps = 12
	noError(m.t, m.open())
	corruptAt := 2 + m.r.IntN(steps/2)
	for step := range steps {
		var background sync.WaitGroup
		store, key := m.store, m.key()
		background.Go(func() { m.read(store, key) })
		if step == corruptAt {
			background.Go(m.chooseCorruption())
		}
		m.extendLog()
		err := m.step()
		background.Wait()
		m.restartIfCorrupt(err)
	}
	m.restartIfCorrupt(scrubOnce(m.disk))
	m.restartIfCorrupt(m.step())
	noError(m.t, errors.Join(scrubOnce(m.disk), m.step()))
}

func (m *loadedMember) open() error {
	o := repairingOptions(m.fs, "")
	o.MemtableBytes, o.rewriteAge = 256<<10, time.Nanosecond
	d, err := Open(o)
	noError(m.t, err)
	m.disk = d.(*store)
	m.store, err = kv.Open(d, 1<<10)
	return err
}

func (m *loadedMember) close() {
	if m.store != nil {
		m.store.Close() // the error is that of the corruption
	}
	m.disk.Close()
}

func (m *loadedMember) restartIfCorrupt(err error) {
	m.disk.report(err)
	if err == nil && m.disk.dataDir.found.Load() == nil {
		return
	}
	_, cause := m.disk.Corruption()
	m.restarts++
	if cause == nil || m.restarts > 1 {
		m.t.Fatalf("restart %d, after %v; the corruption is %v", m.restarts, err, cause)
	}
	m.close()
	noError(m.t, errors.Join(m.open(), m.step()))
}

func (m *loadedMember) key() []byte { return fmt.Appendf(nil, "%03d", m.r.IntN(200)) }

// valueOfKey is small enough for a table, or goes to a blob file.
func valueOfKey(key []byte) []byte {
	seed := sha256.Sum256(key)
	value := make([]byte, []int{50, 500, 5000}[seed[0]%3])
	rand.NewChaCha8(seed).Read(value)
	return value
}

// extendLog adds puts, deletes, and a compaction of the history.
func (m *loadedMember) extendLog() {
	var commands []kv.Command
	for range 60 {
		key := m.key()
		commands = append(commands, kv.Command{Put: &kv.PutRequest{Key: key, Value: valueOfKey(key)}},
			deleteCommand(string(m.key()), ""))
	}
	current, _ := m.want.Revision()
	commands = append(commands, kv.Command{Compact: &kv.CompactRequest{Revision: current}})
	applyCommands(m.t, m.want, len(commands), func(i int) kv.Command { return commands[i] })
	m.log = append(m.log, commands...)
}

// step applies the rest of the log, frees the garbage, and compares all keys.
func (m *loadedMember) step() error {
	applied, _, err := m.store.Applied()
	if err != nil {
		return err
	}
	var entries []balsa.Entry[kv.Command, kv.Response]
	for i := int(applied); i < len(m.log); i++ {
		entries = append(entries, balsa.Entry[kv.Command, kv.Response]{
			Index: balsa.Index(i + 1), Term: 1, Command: m.log[i],
		})
	}
	if err := errors.Join(m.store.Apply(slices.Values(entries)), m.store.Sync()); err != nil {
		return err
	}
	for m.store.Trim() && !m.disk.Stopped() {
	}
	if len(m.log)%3 == 0 && m.disk.acquire() == nil {
		if err := errors.Join(m.disk.compactAll(0), m.disk.release()); err != nil {
			return wrap(err)
		}
	}
	all := kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	got, err := m.store.Range(all)
	if want, _ := m.want.Range(all); err == nil && !reflect.DeepEqual(got, want) {
		m.t.Fatalf("the store serves %d keys at revision %d, which differ from the oracle's %d", len(got.KVs),
			got.Revision, len(want.KVs))
	}
	return err
}

// read may fail, but must not be wrong.
func (m *loadedMember) read(s *kv.Store, from []byte) {
	for range 5 {
		got, err := s.Range(kv.RangeRequest{Key: from, RangeEnd: []byte{0}, Limit: 20})
		for _, found := range got.KVs {
			if err == nil && !bytes.Equal(found.Value, valueOfKey(found.Key)) {
				m.t.Errorf("the store serves a wrong value of %s", found.Key)
			}
		}
	}
}

// chooseCorruption returns a function that overwrites a block. Each kind of file gets its share.
func (m *loadedMember) chooseCorruption() func() {
	const sectorBytes = 4096
	kinds := []string{pebblefmt.BlobSuffix, pebblefmt.BlobSuffix, pebblefmt.TableSuffix, pebblefmt.ManifestPrefix, ""}
	kind, choice := kinds[m.r.IntN(5)], m.r.Int64()
	return func() {
		var names []string
		for _, dir := range []string{"d", "d/store-1"} {
			listed, _ := m.fs.List(dir)
			for _, name := range listed {
				if strings.Contains(name, kind) {
					names = append(names, path.Join(dir, name))
				}
			}
		}
		name := names[choice%int64(len(names))]
		file, err := m.fs.Open(name)
		if err != nil { // it is a directory, or Pebble has just removed it
			return
		}
		defer file.Close()
		size, _ := file.Size()
		offset := choice >> 16 % max(size, 1) / sectorBytes * sectorBytes
		garbage := make([]byte, min(sectorBytes, size-offset))
		rand.NewChaCha8([32]byte{byte(choice)}).Read(garbage)
		_, err = file.WriteAt(garbage, offset)
		m.t.Logf("overwrote %d bytes of %s at offset %d: %v", len(garbage), name, offset, err)
	}
}
