package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
)

// Checkpoints enables checkpoints for three in four registers that have a journal, so most clusters are mixed.
func (r soleRegister) Checkpoints() checkpoint.Store {
	if !r.Keeps() || r.Embedded != nil || loop.Mix(r.M.W.Options.Seed, uint64(r.M.ID))%4 == 0 {
		return nil
	}
	return registerFiles{r.Register}
}

// registerFiles is a checkpoint.Store. The files are the parts of a snapshot, each followed by its checksum.
type registerFiles struct{ r *Register }

const (
	checkpointFiles = 3
	sumBytes        = 4
)

func (registerFiles) CheckpointFormat() uint64          { return 1 }
func (registerFiles) Compressor() checkpoint.Compressor { return nil }
func (registerFiles) CheckSpace(int64) error            { return nil }

func (s registerFiles) Checkpoint() (checkpoint.Checkpoint, error) {
	var state bytes.Buffer
	write, err := s.r.Snapshot()
	if err == nil {
		err = write(&state)
	}
	c := &pinnedState{content: map[string][]byte{}}
	for i := range checkpointFiles {
		name, b := fmt.Sprint("file", i), bytes.Clone(state.Next(state.Len()/(checkpointFiles-i)))
		c.content[name] = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, journalTable))
		c.files = append(c.files, checkpoint.File{Name: name, Size: int64(len(b) + sumBytes)})
	}
	return c, err
}

func (registerFiles) VerifyFile(f checkpoint.File, content io.ReaderAt) error {
	_, err := readPart(f, content)
	return err
}

// readPart verifies a file's checksum, and returns its part of the snapshot.
func readPart(f checkpoint.File, content io.ReaderAt) ([]byte, error) {
	b, err := io.ReadAll(io.NewSectionReader(content, 0, f.Size))
	if err != nil {
		return nil, err
	}
	n := len(b) - sumBytes
	if n < 0 || crc32.Checksum(b[:n], journalTable) != binary.LittleEndian.Uint32(b[n:]) {
		return nil, fmt.Errorf("%w: checksum mismatch in %s", snapshot.ErrCorrupt, f.Name)
	}
	return b[:n], nil
}

// snapshotIn returns the snapshot in a checkpoint's files, or from itself if it is not a checkpoint.
func snapshotIn(from io.Reader) (io.Reader, error) {
	files, ok := from.(*checkpoint.Received)
	if !ok {
		return from, nil
	}
	var state bytes.Buffer
	for i, f := range files.Files {
		content, err := files.Open(i)
		if err != nil {
			return nil, err
		}
		b, err := readPart(f, content)
		if err := errors.Join(err, content.Close()); err != nil {
			return nil, err
		}
		state.Write(b)
	}
	return &state, nil
}

// pinnedState is a checkpoint.Checkpoint in memory.
type pinnedState struct {
	files   []checkpoint.File
	content map[string][]byte
}

func (c *pinnedState) Files() []checkpoint.File     { return c.files }
func (c *pinnedState) Verify(checkpoint.File) error { return nil }
func (c *pinnedState) Err() error                   { return nil }
func (c *pinnedState) Close()                       { c.content = nil }

func (c *pinnedState) Open(f checkpoint.File) (checkpoint.Content, error) {
	return struct {
		io.ReaderAt
		io.Closer
	}{bytes.NewReader(c.content[f.Name]), io.NopCloser(nil)}, nil
}
