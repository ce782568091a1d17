package recording

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/balsa-raft/balsa/raft"
)

// A recording is append-only, so a crash of its writer leaves a prefix of it:
//
//	recording = "BALSAREC" | version u8 | ( image | steps ... ) ... | end
//	frame     = kind u8 | length u32 | body | CRC-32C of all before it in the frame u32
const (
	magic    = "BALSAREC"
	preamble = magic + "\x01"

	kindImage = 1 // head, raft.Raft
	kindSteps = 2 // ( call, Outcome ) ...
	kindEnd   = 3 // the reason, as text

	frameHeadBytes = 5
	// frameBytesMax bounds the body of a frame.
	frameBytesMax = 64 << 20
)

// head is the header of a part. It is read before the layout is known, so a new field needs a new format version.
type head struct {
	Layout   string
	Program  string // see ownProgram
	NoValues bool
	Zero     int64      // the Unix time, in nanoseconds, at which the core's clock was zero
	Clock    raft.Nanos // the core's clock at the start of the part
	Steps    uint64     // the number of steps before this part, including dropped ones
}

// call is the input half of a step.
type call struct {
	Input  Input
	Values []string
}

type frame struct {
	kind byte
	body []byte
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

func (f frame) appendTo(b []byte) []byte {
	from := len(b)
	b = binary.LittleEndian.AppendUint32(append(b, f.kind), uint32(len(f.body)))
	b = append(b, f.body...)
	return binary.LittleEndian.AppendUint32(b, checksum(b[from:]))
}

// frameReader reads the frames of a recording.
type frameReader struct {
	r   io.Reader
	at  int64        // the file offset of raw
	raw bytes.Buffer // the last frame; grows as bytes arrive, so a corrupt length cannot force an allocation
}

func newFrameReader(r io.Reader) (*frameReader, error) {
	fr := &frameReader{r: r}
	err := fr.read(len(preamble))
	b := fr.raw.Bytes()
	switch n := min(len(b), len(magic)); {
	case string(b[:n]) != magic[:n]:
		return nil, fmt.Errorf("%w: it starts with %q", ErrFormat, b)
	case err != nil:
		return nil, err
	case string(b) != preamble:
		return nil, fmt.Errorf("%w: it has version %d, not %d", ErrFormat, b[n], preamble[n])
	}
	return fr, nil
}

// next returns the next frame, whose body is valid until the next call.
func (fr *frameReader) next() (frame, error) {
	fr.at += int64(fr.raw.Len())
	fr.raw.Reset()
	if err := fr.read(frameHeadBytes); err != nil {
		return frame{}, err
	}
	kind, n := fr.raw.Bytes()[0], binary.LittleEndian.Uint32(fr.raw.Bytes()[1:])
	first := fr.at == int64(len(preamble))
	if n > frameBytesMax || kind < kindImage || kind > kindEnd || first && kind != kindImage {
		return frame{}, fr.corruptionError(fmt.Errorf("a frame of kind %d with %d bytes", kind, n))
	}
	if err := fr.read(int(n) + crc32.Size); err != nil {
		return frame{}, err
	}
	b, end := fr.raw.Bytes(), frameHeadBytes+n
	if checksum(b[:end]) != binary.LittleEndian.Uint32(b[end:]) {
		return frame{}, fr.corruptionError(errors.New("checksum mismatch"))
	}
	return frame{kind, b[frameHeadBytes:end]}, nil
}

func (fr *frameReader) read(n int) error {
	_, err := io.CopyN(&fr.raw, fr.r, int64(n))
	if err == io.EOF {
		return fmt.Errorf("%w after %d bytes", ErrCut, fr.at+int64(fr.raw.Len()))
	}
	return err
}

func (fr *frameReader) corruptionError(err error) error {
	return fmt.Errorf("%w from byte %d on: %w", ErrDamaged, fr.at, err)
}
