package audit

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"time"
	"unicode"
	"unicode/utf8"
)

// Entry records a call, or the start or end of a long-running call. Empty fields are omitted from the log.
type Entry struct {
	Time time.Time
	// Event is "begin" or "end" for a long-running call, and for a watch. Stream distinguishes such calls, and
	// Watch the watches of a call.
	Event  string
	Stream int64
	Watch  *int64

	From        string // the client's address
	User        string // the authenticated user
	Certificate string // the common name in the client's certificate
	ForwardedBy string // the degraded member that the client has called, which logs the call too

	Method string
	Range
	Operations []Operation // of a transaction, or the deletes of a lease revocation

	About      string // the user or member that is changed
	Role       string // the role that is changed or granted
	Permission string // the permission that the role is granted on the keys

	Outcome Outcome
	Code    string // the gRPC status code, unless the call succeeded
	Error   string
	Took    time.Duration // 0 while the call is in flight
}

// Range is a single key or, if End is set, the range [Key, End).
type Range struct{ Key, End []byte }

// Operation is one operation of a transaction.
type Operation struct {
	Name string
	Range
}

// Outcome is the result of a call.
type Outcome string

const (
	// OK means that the call succeeded.
	OK Outcome = "ok"
	// Refused means that the server rejected the call with a reason.
	Refused Outcome = "refused"
	// Failed means that the call timed out, the client canceled it, or the server failed. A write may have been
	// applied.
	Failed Outcome = "failed"
)

const (
	// textBytesMax is the length at which a key, a name or an error is truncated.
	textBytesMax = 1 << 10
	// lineBytesMax is the line length at which further operations go to a continuation line.
	lineBytesMax = 32 << 10
	// entryBytesMax bounds the total size of one entry's lines; further operations are only counted. A transaction of
	// the default maximum size fits.
	entryBytesMax = 16 << 20
)

// appendLine appends one line of an entry with as many operations as fit, and returns the rest. part is 0 for the first
// line.
func (e *Entry) appendLine(b []byte, member string, part int64, operations []Operation) ([]byte, []Operation) {
	first := len(b)
	b = appendTime(b, e.Time, member)
	b = appendNumber(b, "continued", part)
	b = appendField(b, "event", e.Event)
	b = appendNumber(b, "stream", e.Stream)
	if e.Watch != nil {
		b = strconv.AppendInt(append(b, `,"watch":`...), *e.Watch, 10)
	}
	b = appendField(b, "from", e.From)
	b = appendField(b, "user", e.User)
	b = appendField(b, "certificate", e.Certificate)
	b = appendField(b, "forwarded_by", e.ForwardedBy)
	b = appendField(b, "method", e.Method)
	b = e.Range.appendFields(b)
	b, operations = appendOperations(b, operations, first+lineBytesMax)
	b = appendField(b, "about", e.About)
	b = appendField(b, "role", e.Role)
	b = appendField(b, "permission", e.Permission)
	b = appendField(b, "outcome", string(e.Outcome))
	b = appendField(b, "code", e.Code)
	b = appendField(b, "error", e.Error)
	if e.Took > 0 {
		b = append(b, `,"ms":`...)
		b = strconv.AppendFloat(b, float64(e.Took.Microseconds())/1000, 'f', -1, 64)
	}
	return append(b, "}\n"...), operations
}

// appendMissing appends the line that reports the number of dropped lines.
func appendMissing(b []byte, now time.Time, member string, lines int64) []byte {
	b = appendTime(b, now, member)
	return append(appendNumber(b, "missing", lines), "}\n"...)
}

func appendTime(b []byte, t time.Time, member string) []byte {
	b = append(b, `{"time":"`...)
	b = t.UTC().AppendFormat(b, "2006-01-02T15:04:05.000000Z")
	return appendField(append(b, '"'), "member", member)
}

func (r Range) appendFields(b []byte) []byte {
	b = appendField(appendField(b, "key", r.Key), "end", r.End)
	return appendDigest(appendDigest(b, "key_sha256", r.Key), "end_sha256", r.End)
}

// appendDigest identifies a key that is truncated. Without it, long keys with a common prefix look the same.
func appendDigest(b []byte, name string, key []byte) []byte {
	if len(key) <= textBytesMax {
		return b
	}
	sum := sha256.Sum256(key)
	return appendField(b, name, hex.EncodeToString(sum[:]))
}

func appendOperations(b []byte, all []Operation, limit int) (_ []byte, rest []Operation) {
	for i, o := range all {
		if i > 0 && len(b) >= limit {
			return appendNumber(append(b, ']'), "more_operations", int64(len(all)-i)), all[i:]
		}
		if i == 0 {
			b = append(b, `,"operations":[{`...)
		} else {
			b = append(b, `,{`...)
		}
		b = append(b, `"operation":"`...)
		b = append(append(b, o.Name...), '"')
		b = append(o.appendFields(b), '}')
	}
	if len(all) > 0 {
		b = append(b, ']')
	}
	return b, nil
}

func appendNumber(b []byte, name string, n int64) []byte {
	if n == 0 {
		return b
	}
	b = append(append(b, `,"`...), name...)
	return strconv.AppendInt(append(b, `":`...), n, 10)
}

func appendField[T string | []byte](b []byte, name string, text T) []byte {
	if len(text) == 0 {
		return b
	}
	b = append(append(b, `,"`...), name...)
	return append(appendText(append(b, `":"`...), text), '"')
}

// appendText appends text, escaped for a JSON string. Truncated text is followed by its length.
func appendText[T string | []byte](b []byte, text T) []byte {
	all := len(text)
	text = text[:min(all, textBytesMax)]
	for i := 0; i < len(text); {
		c := text[i]
		if ' ' <= c && c <= '~' {
			switch c {
			case '"':
				b = append(b, `\"`...)
			case '\\':
				b = append(b, `\\\\`...)
			default:
				b = append(b, c)
			}
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(string(text[i:min(i+utf8.UTFMax, len(text))]))
		if unicode.IsPrint(r) && (r != utf8.RuneError || size > 1) {
			b = utf8.AppendRune(b, r)
			i += size
			continue
		}
		for range size {
			b = append(b, `\\x`...)
			b = append(b, hexDigits[text[i]>>4], hexDigits[text[i]&15])
			i++
		}
	}
	if all > len(text) {
		b = append(strconv.AppendInt(append(b, `... (`...), int64(all), 10), ` bytes)`...)
	}
	return b
}

const hexDigits = "0123456789abcdef"
