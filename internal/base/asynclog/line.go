package asynclog

import (
	"encoding"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
)

// lineBytesMin is roughly the memory of a line without its texts.
const lineBytesMin = 512

// line is a record that shares no mutable memory with the code that has logged it.
type line struct {
	output slog.Handler
	record slog.Record
	bytes  int
	// explainsStop is set for an error, and for a removal, which stops a member without being one.
	explainsStop bool
}

func newLine(output slog.Handler, r slog.Record) *line {
	l := &line{
		output: output, record: slog.NewRecord(r.Time, r.Level, r.Message, r.PC), bytes: lineBytesMin + len(r.Message),
		explainsStop: r.Level >= slog.LevelError,
	}
	for a := range r.Attrs {
		l.explainsStop = l.explainsStop || isRemoval(a)
		l.record.AddAttrs(slog.Attr{Key: a.Key, Value: l.capture(a.Value)})
	}
	return l
}

func isRemoval(a slog.Attr) bool {
	if a.Key != "cause" {
		return false
	}
	err, _ := a.Value.Any().(error)
	return condition.Of(err) == condition.Removed
}

// capture returns an immutable copy of v, and adds its size to the line's.
func (l *line) capture(v slog.Value) slog.Value {
	v = v.Resolve()
	switch v.Kind() {
	case slog.KindString:
		l.bytes += len(v.String())
	case slog.KindGroup:
		attrs := slices.Clone(v.Group())
		for i := range attrs {
			attrs[i].Value = l.capture(attrs[i].Value)
		}
		return slog.GroupValue(attrs...)
	case slog.KindAny:
		return slog.AnyValue(l.captureAny(v.Any()))
	}
	return v
}

func (l *line) captureAny(v any) any {
	text := fmt.Sprintf("%+v", v)
	l.bytes += 2 * len(text)
	switch v := v.(type) {
	case error: // immutable by convention, and a handler may unwrap it
		return v
	case []string:
		return slices.Clone(v)
	case []byte:
		return slices.Clone(v)
	}
	value := reflect.ValueOf(v)
	isScalar := value.Kind() <= reflect.Complex128 || value.Kind() == reflect.String
	if isScalar || value.IsZero() {
		return v
	}
	if m, ok := v.(encoding.TextMarshaler); ok {
		if b, err := m.MarshalText(); err == nil {
			text = string(b)
		}
	}
	encoded, err := json.Marshal(v)
	if err != nil {
		return text
	}
	return formatted{text, string(encoded)}
}

// formatted is a value as slog's text and JSON handlers would have written it.
type formatted struct{ text, json string }

func (f formatted) String() string               { return f.text }
func (f formatted) MarshalJSON() ([]byte, error) { return []byte(f.json), nil }
