package timeline

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"maps"
	"slices"
	"time"
)

// The file is a log of records:
//
//	file   = "BALSATL1", records
//	record = length u16, type u8, body, crc32c u32     the length counts type and body; the checksum covers all three
//	point  = time varint, a varint for each column
//
// A rewrite stores the tiers as they are, and later records are appended. Reading stops at the first record that is
// torn or corrupt, so a crash loses only the end.
const magic = "BALSATL1"

const (
	recordMinute = 1 // a point of the minute tier
	recordFine   = 2 // a point of the fine tier, which the minute tier already includes
	recordSample = 3 // a point for both tiers
	recordEvent  = 4 // an Event in JSON
	recordState  = 5 // tiers.lastAlive as a varint, and tiers.running as a byte
)

// textBytesMax bounds each text of an event. A longer one is truncated.
const textBytesMax = 100

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendRecord(b []byte, kind byte, body []byte) []byte {
	start := len(b)
	b = binary.LittleEndian.AppendUint16(b, uint16(1+len(body)))
	b = append(append(b, kind), body...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

func appendPoint(b []byte, kind byte, p point) []byte {
	body := binary.AppendVarint(make([]byte, 0, 128), p.at)
	for _, v := range p.values {
		body = binary.AppendVarint(body, v)
	}
	return appendRecord(b, kind, body)
}

func appendEvent(b []byte, e Event) []byte {
	body, err := json.Marshal(e)
	if err != nil {
		return b // the clock is beyond the year 9999
	}
	return appendRecord(b, recordEvent, body)
}

// encode returns a whole file.
func (t *tiers) encode() []byte {
	b := []byte(magic)
	for _, p := range t.minutes {
		b = appendPoint(b, recordMinute, p)
	}
	for _, p := range t.fine {
		b = appendPoint(b, recordFine, p)
	}
	for _, kind := range slices.Sorted(maps.Keys(t.events)) {
		for _, e := range t.events[kind] {
			b = appendEvent(b, e)
		}
	}
	state := append(binary.AppendVarint(nil, t.lastAlive.UnixMilli()), 0)
	if t.running {
		state[len(state)-1] = 1
	}
	return appendRecord(b, recordState, state)
}

// decode returns a file's contents up to its first invalid record, and whether all records were valid.
func decode(file []byte) (t tiers, intact bool) {
	records, ok := bytes.CutPrefix(file, []byte(magic))
	intact = ok && t.replay(records)
	return t, intact
}

// replay applies records, and reports whether all were valid.
func (t *tiers) replay(b []byte) bool {
	for len(b) >= 2 {
		end := 2 + int(binary.LittleEndian.Uint16(b))
		if end == 2 || len(b) < end+4 || crc32.Checksum(b[:end], castagnoli) != binary.LittleEndian.Uint32(b[end:]) {
			return false
		}
		t.apply(b[2], b[3:end])
		b = b[end+4:]
	}
	return len(b) == 0
}

// apply skips the records that it does not understand, which a later release may have written.
func (t *tiers) apply(kind byte, body []byte) {
	switch kind {
	case recordMinute:
		t.minutes = push(t.minutes, decodePoint(body), minutePointsMax)
	case recordFine:
		t.fine = push(t.fine, decodePoint(body), finePointsMax)
	case recordSample:
		t.addSample(decodePoint(body))
	case recordEvent:
		if e := (Event{}); json.Unmarshal(body, &e) == nil {
			t.addEvent(truncated(e))
		}
	case recordState:
		if at, n := binary.Varint(body); n > 0 && n < len(body) {
			t.lastAlive, t.running = time.UnixMilli(at), body[n] == 1
		}
	}
}

// decodePoint leaves missing columns zero, and ignores unknown ones.
func decodePoint(body []byte) (p point) {
	next := func() int64 {
		v, n := binary.Varint(body)
		body = body[max(n, 0):]
		return v
	}
	p.at = next()
	for col := range p.values {
		p.values[col] = next()
	}
	return p
}

func truncated(e Event) Event {
	cut := func(s string) string { return string(bytes.ToValidUTF8([]byte(s[:min(len(s), textBytesMax)]), nil)) }
	e.Kind, e.Name, e.Text = Kind(cut(string(e.Kind))), cut(e.Name), cut(e.Text)
	return e
}
