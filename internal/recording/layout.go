package recording

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/raft"
)

// excludedFields are the core's fields that are not recorded: those on which no decision depends, and the random
// source, whose values are in the steps.
var excludedFields = []string{"raft.Raft.scratch", "raft.cache.filled", "raft.Config.Rand"}

// removedFields are the fields that a release has recorded and that the core no longer has, with their types. A replay
// reads and drops their values. Without its line here, a field makes the recordings of that release unreadable.
var removedFields = map[string]reflect.Type{
	"flow.Window.lateSince":        reflect.TypeFor[time.Duration](),
	"flow.Window.lateSize":         reflect.TypeFor[uint64](),
	"raft.Effects.AskVersion":      reflect.TypeFor[[]raft.NodeID](),
	"raft.MachineReport.ID":        reflect.TypeFor[raft.NodeID](),
	"raft.Raft.roundsSkipLearners": reflect.TypeFor[bool](),
	"raft.Raft.windowsDrain":       reflect.TypeFor[bool](),
	"raft.machine.triedPeer":       reflect.TypeFor[raft.NodeID](),
	"raft.peerMachine.askAt":       reflect.TypeFor[uint64](),
	"raft.peerMachine.reports":     reflect.TypeFor[bool](),
}

// renamed rewrites a recorded layout to the names that the core has now. Each pair has the text in a release's layout,
// and the text that replaces it. As one of removedFields, a renamed field would be replayed as zero.
var renamed = strings.NewReplacer(
	"raft.Raft.begun ", "raft.Raft.started ",
	"raft.Raft.former ", "raft.Raft.lostLog ",
	"raft.Raft.founded ", "raft.Raft.bootstrapped ",
	"raft.Raft.refusals ", "raft.Raft.rejectedChanges ",
	"raft.Raft.sleep raft.sleep\n", "raft.Raft.quiescence raft.quiescence\n",
	"raft.Raft.votesRefused ", "raft.Raft.votesDenied ",
	"raft.forwards.unanswered ", "raft.forwards.unacknowledged ",
	"raft.inStream.answerDue ", "raft.inStream.replyDue ",
	"raft.inStream.refusal ", "raft.inStream.rejection ",
	"raft.members.history ", "raft.members.configurations ",
	"raft.peer.asleep ", "raft.peer.quiesced ",
	"raft.peer.roundBegan ", "raft.peer.roundStartedAt ",
	"raft.roundBegun", "raft.roundStart",
	"raft.sleep.asleep ", "raft.quiescence.quiesced ",
	"raft.sleep.tellAt ", "raft.quiescence.notifyAt ",
	"raft.sleep.", "raft.quiescence.",
)

// removedField is the index of one of removedFields in shape.fields.
const removedField = -1

// parseRemovedField returns the struct's name and the field's type, if a line of a layout is one of removedFields.
func parseRemovedField(line string) (owner string, _ reflect.Type) {
	name, _, _ := strings.Cut(line, " ")
	t := removedFields[name]
	if t == nil || line != fieldLine(name, t) {
		return "", nil
	}
	return name[:strings.LastIndex(name, ".")], t
}

func fieldLine(name string, t reflect.Type) string { return name + " " + t.String() + "\n" }

// layout is the schema of a recording: its fields and their order. Each part carries it as text, one line per field. So
// a later version, whose core has more fields, can replay it and leave those fields zero.
type layout struct {
	text                      string
	head, core, call, outcome *shape

	recorded []string // the recorded layout's lines; nil for this version's own layout
	shapes   map[reflect.Type]*shape
}

// shape describes how the values of a type are encoded.
type shape struct {
	form   form
	typ    reflect.Type
	of     []*shape // the fields; the element; key and element; or the types that an interface can have
	fields []int    // for a struct: the field index of each element of of
}

type form uint8

const (
	formUint form = iota
	formInt
	formBool
	formString
	formError
	formSize    // a byte slice, of which only the length is recorded
	formBytes   // an encoded configuration, recorded in full
	formEntries // hand-coded for speed, and because an entry's type determines how its data is recorded
	formBlocks  // the cache's entries, flattened: block boundaries depend on slice capacities
	formSlice
	formMap
	formPointer
	formStruct
	formOneOf
)

// currentLayout is the layout of this version.
var currentLayout = sync.OnceValue(func() *layout { return newLayout(nil) })

func newLayout(recorded []string) *layout {
	l := &layout{recorded: recorded, shapes: map[reflect.Type]*shape{}}
	l.head, l.core = l.shape(reflect.TypeFor[head]()), l.shape(reflect.TypeFor[raft.Raft]())
	l.call, l.outcome = l.shape(reflect.TypeFor[call]()), l.shape(reflect.TypeFor[Outcome]())
	return l
}

// layoutOf returns the layout of a part. It fails if the part has a field that this version does not know.
func layoutOf(h head) (*layout, error) {
	if h.Layout == currentLayout().text {
		return currentLayout(), nil
	}
	recorded := strings.SplitAfter(renamed.Replace(h.Layout), "\n")
	known := strings.SplitAfter(currentLayout().text, "\n")
	for name, t := range removedFields {
		known = append(known, fieldLine(name, t))
	}
	for _, line := range recorded {
		i := slices.Index(known, line)
		if i < 0 {
			return nil, fmt.Errorf("%w: the member's Raft core had %.80q, which this one lacks; replay it with the "+
				"binary of %s, which recorded it", ErrFormat, strings.TrimSpace(line), h.release())
		}
		known = slices.Delete(known, i, i+1)
	}
	return newLayout(recorded), nil
}

func (l *layout) shape(t reflect.Type) *shape {
	if s := l.shapes[t]; s != nil {
		return s
	}
	s := &shape{typ: t}
	l.shapes[t] = s
	switch kind, zero := t.Kind(), reflect.Zero(t); {
	case t == reflect.TypeFor[error]():
		s.form = formError
	case t == reflect.TypeFor[Input]():
		l.oneOf(s, inputs)
	case t == reflect.TypeFor[raft.Message]():
		l.oneOf(s, messages)
	case t == reflect.TypeFor[[]raft.Entry]():
		s.form, s.of = formEntries, []*shape{l.shape(t.Elem())}
	case t == reflect.TypeFor[[][]raft.Entry]():
		s.form = formBlocks
	case kind == reflect.Slice && t.Elem() == reflect.TypeFor[byte]():
		s.form = formSize
	case kind == reflect.Slice:
		s.form, s.of = formSlice, []*shape{l.shape(t.Elem())}
	case kind == reflect.Pointer:
		s.form, s.of = formPointer, []*shape{l.shape(t.Elem())}
	case kind == reflect.Map && t.Key().Kind() == reflect.Uint64:
		s.form, s.of = formMap, []*shape{l.shape(t.Key()), l.shape(t.Elem())}
	case kind == reflect.Struct:
		l.structure(s)
	case kind == reflect.String:
		s.form = formString
	case kind == reflect.Bool:
		s.form = formBool
	case zero.CanInt():
		s.form = formInt
	default:
		must.Be(zero.CanUint(), "a recording has a form for %v", t)
	}
	return s
}

func (l *layout) oneOf(s *shape, values []any) {
	s.form = formOneOf
	for i, v := range values {
		l.text += fmt.Sprintf("%v %d %T\n", s.typ, i+1, v)
		s.of = append(s.of, l.shape(reflect.TypeOf(v)))
	}
}

func (l *layout) structure(s *shape) {
	s.form = formStruct
	var lines []string
	index := map[string]int{}
	for i := range s.typ.NumField() {
		f := s.typ.Field(i)
		if name := s.typ.String() + "." + f.Name; !slices.Contains(excludedFields, name) {
			line := fieldLine(name, f.Type)
			lines, index[line] = append(lines, line), i
		}
	}
	l.text += strings.Join(lines, "")
	if l.recorded != nil {
		lines = l.recorded
	}
	for _, line := range lines {
		if i, ok := index[line]; ok {
			of := l.shape(s.typ.Field(i).Type)
			if strings.HasPrefix(line, "raft.InstallSnapshot.Configuration ") {
				of = &shape{form: formBytes, typ: of.typ}
			}
			s.fields, s.of = append(s.fields, i), append(s.of, of)
		} else if owner, t := parseRemovedField(line); owner == s.typ.String() {
			s.fields, s.of = append(s.fields, removedField), append(s.of, l.shape(t))
		}
	}
}

// field returns the value in the struct v that s.of[i] describes. For a removed field, that is a new zero value.
func (s *shape) field(v reflect.Value, i int) reflect.Value {
	if s.fields[i] == removedField {
		return reflect.New(s.of[i].typ).Elem()
	}
	return exposed(v.Field(s.fields[i]))
}

// exposed makes a field readable and settable, even if it is unexported.
func exposed(field reflect.Value) reflect.Value {
	if field.CanInterface() {
		return field
	}
	return reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
}

// nestedField returns a pointer to the core's field outer.inner.
func nestedField[T any](r *raft.Raft, outer, inner string) *T {
	return exposed(reflect.ValueOf(r).Elem().FieldByName(outer).FieldByName(inner)).Addr().Interface().(*T)
}
