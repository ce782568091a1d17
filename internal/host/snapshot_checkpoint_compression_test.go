package host

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
)

// dictionary replaces two of three chunks by their number. No real algorithm shrinks the small chunks of these tests.
type dictionary struct{ chunks [][]byte }

func (d *dictionary) Compress(_, chunk []byte) []byte {
	d.chunks = append(d.chunks, bytes.Clone(chunk))
	if len(d.chunks)%3 == 0 {
		return make([]byte, len(chunk))
	}
	return binary.LittleEndian.AppendUint32(nil, uint32(len(d.chunks)-1))
}

func (d *dictionary) Decompress(buffer, compressed []byte, _ int) ([]byte, error) {
	if i := int(binary.LittleEndian.Uint32(compressed)); i < len(d.chunks) {
		return append(buffer[:0], d.chunks[i]...), nil
	}
	return nil, errors.New("corrupt")
}

func TestCheckpointCompression(t *testing.T) {
	d := &dictionary{}
	for _, sides := range [][2]checkpoint.Compressor{{d, d}, {d, nil}, {nil, d}} {
		c, leader, away := lagBehind(t)
		leader.files.compressor, away.files.compressor = sides[0], sides[1]
		away.start()
		compressed := 0
		c.stepUntil(away.caughtUp, func(chunk *raft.InstallSnapshot) {
			if chunk.Size&checkpoint.CompressedFlag != 0 {
				compressed++
			}
		})
		expect(t, "compression", compressed > 0, sides[0] == sides[1])
		c.expectCheckpointed(away)
	}
}
