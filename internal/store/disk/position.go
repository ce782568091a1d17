package disk

import "encoding/binary"

// position identifies a change in the history by its revision and sub-revision.
type position struct {
	mod int64
	sub int32
}

const positionBytes = 8 + 4

func (m position) before(n position) bool { return m.mod < n.mod || m.mod == n.mod && m.sub < n.sub }

// earlier returns the earlier of two positions.
func earlier(m, n position) position {
	if n.before(m) {
		return n
	}
	return m
}

// later returns the later of two positions.
func later(m, n position) position {
	if m.before(n) {
		return n
	}
	return m
}

func (m position) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(m.mod))
	return binary.BigEndian.AppendUint32(b, uint32(m.sub))
}

func parsePosition(b []byte) position {
	return position{int64(binary.BigEndian.Uint64(b)), int32(binary.BigEndian.Uint32(b[8:]))}
}
