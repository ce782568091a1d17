package disk

import "encoding/binary"

// moment is a position in the history: change sub of revision mod.
type moment struct {
	mod int64
	sub int32
}

const momentBytes = 8 + 4

func (m moment) before(n moment) bool { return m.mod < n.mod || m.mod == n.mod && m.sub < n.sub }

// earlier returns the first of two moments.
func earlier(m, n moment) moment {
	if n.before(m) {
		return n
	}
	return m
}

// later returns the last of two moments.
func later(m, n moment) moment {
	if m.before(n) {
		return n
	}
	return m
}

func (m moment) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(m.mod))
	return binary.BigEndian.AppendUint32(b, uint32(m.sub))
}

func parseMoment(b []byte) moment {
	return moment{int64(binary.BigEndian.Uint64(b)), int32(binary.BigEndian.Uint32(b[8:]))}
}
