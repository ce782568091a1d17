package codec

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"
)

// These types have the marshalers of an embedded field.
type (
	stamped struct {
		time.Time
		Key string
	}
	stampedPrivately struct {
		time.Time
		key string
	}
	stampedByPointer struct {
		*time.Time
		Key string
	}
	onlyStamped struct{ time.Time }
	addressed   struct {
		netip.Addr
		Tags []string
	}
	counted struct {
		big.Int
		Unit string
	}
	located struct {
		url.URL
		Seen bool
	}
)

// declared embeds a time.Time and declares correct marshalers, but not AppendBinary.
type declared struct {
	time.Time
	Key   string
	cache int
}

func (d declared) MarshalBinary() ([]byte, error)  { return d.MarshalJSON() }
func (d *declared) UnmarshalBinary(b []byte) error { return d.UnmarshalJSON(b) }
func (d declared) MarshalJSON() ([]byte, error)    { return json.Marshal([]any{d.Time, d.Key}) }
func (d *declared) UnmarshalJSON(b []byte) error   { return json.Unmarshal(b, &[]any{&d.Time, &d.Key}) }

// These types declare marshalers that lose data.
type (
	writeOnly struct{ n int }
	intoCopy  struct{ n int }
	forgetful struct{ A, B int }
	byAddress struct{ n int }
	clamped   int
	neverSet  struct{ N int }
)

func (w writeOnly) MarshalJSON() ([]byte, error)  { return fmt.Appendf(nil, `{"n":%d}`, w.n), nil }
func (c intoCopy) MarshalJSON() ([]byte, error)   { return json.Marshal(c.n) }
func (intoCopy) UnmarshalJSON([]byte) error       { return nil }
func (c intoCopy) MarshalBinary() ([]byte, error) { return json.Marshal(c.n) }
func (intoCopy) UnmarshalBinary([]byte) error     { return nil }
func (f forgetful) MarshalJSON() ([]byte, error)  { return json.Marshal(f.A) }
func (f *forgetful) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &f.A) }
func (a *byAddress) MarshalJSON() ([]byte, error) { return json.Marshal(map[string]int{"n": a.n}) }
func (a *byAddress) UnmarshalJSON(b []byte) error {
	var m map[string]int
	err := json.Unmarshal(b, &m)
	a.n = m["n"]
	return err
}
func (c clamped) MarshalText() ([]byte, error)  { return json.Marshal(min(int(c), 1)) }
func (c *clamped) UnmarshalText(b []byte) error { return json.Unmarshal(b, (*int)(c)) }
func (neverSet) IsZero() bool                   { return true }

// nullable is encoded as null if its embedded pointer is nil, as that pointer is.
type nullable struct {
	*inner
	Unit string
}

func (n nullable) MarshalJSON() ([]byte, error) {
	if n.inner == nil {
		return []byte("null"), nil
	}
	return json.Marshal([]any{n.N, n.Unit})
}

// ring is cyclic after decoding, too.
type ring struct{ Next *ring }

func (*ring) MarshalJSON() ([]byte, error) { return []byte("1"), nil }
func (r *ring) UnmarshalJSON([]byte) error { r.Next = r; return nil }

type box[T any] struct{ V T }

func boxed[T any](v T) box[T] { return box[T]{v} }

type optional[T any] struct {
	V T `json:",omitempty,omitzero"`
}

var newYear = time.Date(2001, 1, 1, 0, 0, 0, 5, time.UTC)

// newYearBinary is the binary encoding of newYear.
const newYearBinary = "\x01\x00\x00\x00\x0e\xb1\xe1\xbf\x80\x00\x00\x00\x05\xff\xff"

// TestLossIsRejected: a value that would be decoded as another one is rejected, with the field's name.
func TestLossIsRejected(t *testing.T) {
	lossy := stamped{newYear, "k"}
	reject(t, lossy, "stamped.Key would be lost")
	reject(t, &lossy, "stamped.Key would be lost")
	reject(t, (*stamped)(nil), "is nil")
	reject(t, struct{ stamped }{lossy}, ".stamped.Key")
	reject(t, boxed(map[string][]*stamped{"a": {nil, &lossy}}), `.V["a"][1].Key`)
	reject(t, boxed(map[stamped]int{lossy: 1}), ".Key")
	reject(t, stampedPrivately{newYear, "k"}, ".key")
	reject(t, boxed(stampedPrivately{newYear, "k"}), ".V.key")
	reject(t, stampedByPointer{&newYear, "k"}, ".Key")
	reject(t, stampedByPointer{}, "panic")
	reject(t, boxed(stampedByPointer{&newYear, "k"}), ".V.Key")
	reject(t, addressed{netip.IPv6Loopback(), []string{"a"}}, ".Tags")
	reject(t, &counted{*big.NewInt(5), "kg"}, ".Unit")
	reject(t, located{url.URL{Host: "a"}, true}, ".Seen")

	for _, v := range []any{
		1, int64(1<<53 + 1), float32(1), []byte("a"), plain{}, (*plain)(nil), []string{}, []any(nil), lossy, newYear,
		errors.New("a"), json.Number("1"), kind("a"), func() {}, math.Inf(1), "\xff",
	} {
		reject(t, boxed(v), "].V ")
		reject(t, boxed[any](map[string]any{"a": []any{v}}), `.V["a"][0] `)
	}
	reject(t, boxed(errors.New("a")), ".V ")

	reject(t, boxed(writeOnly{1}), ".V.n")
	reject(t, boxed(intoCopy{1}), ".V.n")
	reject(t, intoCopy{1}, "intoCopy.n")
	reject(t, boxed(forgetful{1, 2}), ".V.B")
	reject(t, boxed(byAddress{1}), ".V.n")
	reject(t, boxed(clamped(2)), ".V would be decoded as a different value")
	reject(t, boxed(map[clamped]int{1: 1, 2: 1}), ".V")
	reject(t, optional[neverSet]{neverSet{1}}, ".V.N")

	type shadowed struct {
		inner
		N string
	}
	reject(t, shadowed{inner{1}, "a"}, ".inner.N")
	reject(t, unexported{amount: 1}, ".amount")
	reject(t, boxed(new(*int)), ".V would be lost")
	reject(t, boxed(new([]int)), ".V would be lost")
	reject(t, boxed([]float64{0, math.NaN()}), ".V[1] cannot be encoded")
	reject(t, boxed(map[string]int{"\xff": 1}), `.V would lose the key "\xff"`)
	reject(t, boxed(newYear.AddDate(9000, 0, 0)), ".V cannot be encoded")
	reject(t, boxed(newYear.In(time.FixedZone("", 61))), ".V ") // JSON has no seconds in an offset
	cycle := map[string]any{}
	cycle["a"] = cycle
	reject(t, cycle, "cycle")
}

// TestOrdinaryValuesAreAccepted: they are encoded exactly as 0.2.0 did, except for the marks.
func TestOrdinaryValuesAreAccepted(t *testing.T) {
	now := time.Now().In(time.FixedZone("east", 3600))
	testCodec(t, onlyStamped{newYear}, newYearBinary)
	testCodec(t, &onlyStamped{newYear}, newYearBinary)
	testCodec(t, stamped{Time: newYear}, newYearBinary)
	testCodec(t, declared{Time: newYear, Key: "k"}, `["2001-01-01T00:00:00.000000005Z","k"]`)
	accept(t, onlyStamped{time.Now()})
	accept(t, declared{now, "k", 1})
	accept(t, located{URL: url.URL{Path: "/a b", RawPath: "/a b"}})
	acceptAsJSON(t, boxed(time.Now()))
	acceptAsJSON(t, boxed(map[time.Time]*time.Time{now: &now, time.Now().Add(time.Hour): nil}))
	acceptAsJSON(t, boxed(onlyStamped{now}))
	acceptAsJSON(t, boxed([]declared{{now, "k", 1}}))
	acceptAsJSON(t, boxed[any](map[string]any{"a": []any{"<\ufffd>", true, 1.5, nil, []any{}, map[string]any{}}}))
	acceptAsJSON(t, boxed([]*big.Int{big.NewInt(-5), new(big.Int).Sub(big.NewInt(1), big.NewInt(1))}))
	acceptAsJSON(t, boxed([]*big.Rat{big.NewRat(1, 3), big.NewRat(2, 1), {}}))
	acceptAsJSON(t, boxed([]net.IP{{127, 0, 0, 1}, nil}))
	acceptAsJSON(t, boxed(map[netip.Addr]netip.Prefix{netip.IPv6Loopback(): netip.MustParsePrefix("10.0.0.0/8")}))
	acceptAsJSON(t, boxed([]json.RawMessage{nil, []byte(`{ "a": "<" }`)}))
	acceptAsJSON(t, boxed(map[json.Number][]any{"": nil}))
	acceptAsJSON(t, struct {
		N json.Number
		V any
	}{})
	acceptAsJSON(t, &box[byAddress]{byAddress{1}})
	acceptAsJSON(t, optional[[]any]{[]any{}})
	acceptAsJSON(t, optional[map[string]any]{map[string]any{}})
	acceptAsJSON(t, optional[*any]{})
	acceptAsJSON(t, boxed[any](nil))
	acceptAsJSON(t, struct {
		Lock lockable
		V    any
	}{Lock: lockable{note: "tagged"}})
	r := &ring{}
	r.Next = r
	acceptAsJSON(t, r)
}

func accept[C any](t *testing.T, c C) []byte {
	t.Helper()
	b, err := For[C]().Append(nil, c)
	if err != nil {
		t.Errorf("%T is rejected: %v", c, err)
	}
	return b
}

func acceptAsJSON[C any](t *testing.T, c C) {
	t.Helper()
	want, _ := json.Marshal(c)
	if got := accept(t, c); withoutMarks(got) != string(want) {
		t.Errorf("%T is encoded as %s, want %s", c, got, want)
	}
}

func withoutMarks(j []byte) string {
	return strings.NewReplacer(":\t", ":", ":\r", ":").Replace(string(j))
}

// TestLosslessTypesAreNotVerified: their values are encoded once, and not decoded.
func TestLosslessTypesAreNotVerified(t *testing.T) {
	type order struct {
		inner
		Key   string `json:"key,omitempty"`
		Value []byte
		Parts map[int][]*plain
	}
	if codec := For[order](); !codec.(jsonCodec[order]).lossless {
		t.Errorf("a plain struct has %#v", codec)
	}
	if codec := For[packed](); codec != (binaryCodec[packed]{}) {
		t.Errorf("a type that declares its binary methods has %#v", codec)
	}
	if codec := For[tree](); codec.(jsonCodec[tree]).lossless {
		t.Errorf("a recursive type has %#v", codec)
	}
}

// TestRandomTypes checks the verification against reflect.DeepEqual: it accepts a value if and only if that decodes to
// itself, and so does every value of a type that is considered lossless.
func TestRandomTypes(t *testing.T) {
	outcomes := map[string]int{}
	for seed := range uint64(1500) {
		r := rand.New(rand.NewPCG(seed, 0))
		typ := randomType(r, 3)
		v, back := reflect.New(typ).Elem(), reflect.New(typ)
		fillRandomly(r, v)
		j, err := json.Marshal(v.Interface())
		equal := err == nil && json.Unmarshal(j, back.Interface()) == nil &&
			reflect.DeepEqual(v.Interface(), back.Elem().Interface())
		_, rejected := roundTrip(nil, v.Interface(), false, json.Marshal, func(j []byte, c *any) error {
			p := reflect.New(typ)
			defer func() { *c = p.Elem().Interface() }()
			return json.Unmarshal(j, p.Interface())
		})
		unverified := isLosslessJSON(typ, nil) && err == nil && !hasReplacement(j)
		if equal != (rejected == nil) || unverified && !equal {
			t.Errorf("seed %d: %v as %s: equal %t, unverified %t, error %v", seed, typ, j, equal, unverified, rejected)
		}
		outcomes[fmt.Sprint("equal ", equal, ", unverified ", unverified)]++
	}
	for _, n := range outcomes {
		if n < 100 || len(outcomes) != 3 {
			t.Fatalf("the types are too alike: %v", outcomes)
		}
	}
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func randomLeaf(r *rand.Rand) any {
	return pick[any](r, true, 0, int8(-3), uint64(math.MaxUint64), float32(0.1), 1.5, "", "null", "a<\ufffd",
		pick[any](r, "\xff", math.NaN(), clamped(2), forgetful{1, 2}, unexported{"a", 1}, stamped{newYear, "k"}),
		[]byte{0xff}, newYear, inner{1}, netip.IPv6Loopback())
}

func randomType(r *rand.Rand, depth int) reflect.Type {
	if depth == 0 {
		return pick(r, reflect.TypeOf(randomLeaf(r)), reflect.TypeOf(randomLeaf(r)), reflect.TypeFor[any]())
	}
	elem := func() reflect.Type { return randomType(r, r.IntN(depth)) }
	switch r.IntN(7) {
	case 0:
		return reflect.PointerTo(elem())
	case 1:
		return reflect.SliceOf(elem())
	case 2:
		return reflect.ArrayOf(r.IntN(3), elem())
	case 3:
		return reflect.MapOf(reflect.TypeOf(pick[any](r, "", 0, clamped(0), newYear, 1.5)), elem())
	}
	fields := make([]reflect.StructField, 1+r.IntN(3))
	for i := range fields {
		tag := pick(r, "", "", "", "A", "a", "B", `\\`) + pick(r, "", ",omitempty", ",omitzero", ",string")
		f := reflect.StructField{Name: "ABC"[i : i+1], Type: elem(), Tag: reflect.StructTag(`json:"` + tag + `"`)}
		f.Anonymous = f.Type.Kind() == reflect.Struct && f.Type.Name() == ""
		fields[i] = f
	}
	return reflect.StructOf(fields)
}

// fillRandomly makes no empty slices or maps, which may be decoded as nil.
func fillRandomly(r *rand.Rand, v reflect.Value) {
	t := v.Type()
	filled := func(t reflect.Type) reflect.Value {
		v := reflect.New(t).Elem()
		fillRandomly(r, v)
		return v
	}
	switch k := t.Kind(); {
	case r.IntN(5) == 0:
	case k == reflect.Pointer:
		v.Set(filled(t.Elem()).Addr())
	case k == reflect.Slice:
		v.Set(reflect.Append(v, filled(t.Elem()), filled(t.Elem())))
	case k == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(filled(t.Key()), filled(t.Elem()))
	case k == reflect.Array:
		for i := range v.Len() {
			fillRandomly(r, v.Index(i))
		}
	case k == reflect.Struct && t.Name() == "":
		for i := range v.NumField() {
			fillRandomly(r, v.Field(i))
		}
	default:
		for range 50 {
			if leaf := reflect.ValueOf(randomLeaf(r)); leaf.Type().AssignableTo(t) {
				v.Set(leaf)
				return
			}
		}
	}
}

// TestEmbeddedLoss: Open finds a field that a promoted marshaler leaves out, and accepts declared ones.
func TestEmbeddedLoss(t *testing.T) {
	for _, lost := range []string{TypeLoss(For[stamped](), false), TypeLoss(For[*stamped](), true)} {
		if !strings.Contains(lost, "stamped.Key is left out by the MarshalBinary") {
			t.Errorf("a struct with an embedded time loses %q", lost)
		}
	}
	for _, lost := range []string{
		TypeLoss(For[declared](), false), TypeLoss(For[box[declared]](), false),
		TypeLoss(For[onlyStamped](), false), TypeLoss(For[nullable](), false),
	} {
		if lost != "" {
			t.Error(lost)
		}
	}
}
