package codec

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
)

// payment is the command of an old release, and withFee that of a new one.
type (
	payment        struct{ Amount int }
	withFee[T any] struct {
		Amount int
		Fee    T
	}
	withoutFee struct {
		_      struct{} `balsa:"dropped=Tip,Fee"`
		Amount int
	}
)

// level has a zero value that does not look like one, and another value that does.
type level int

func (l level) MarshalText() ([]byte, error) { return []byte([]string{"none", ""}[l]), nil }
func (l *level) UnmarshalText(b []byte) error {
	*l = map[string]level{"": 1}[string(b)]
	return nil
}

// expectLoss encodes a command, and decodes it as an Old. want is a part of the error, or "" for none.
func expectLoss[Old, New any](t *testing.T, c New, want string) {
	t.Helper()
	j, err := For[New]().Append(nil, c)
	if err != nil {
		t.Fatalf("%+v: %v", c, err)
	}
	if _, err := For[New]().Decode(j); err != nil {
		t.Errorf("its own type rejects %q: %v", j, err)
	}
	_, err = For[Old]().Decode(j)
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%q as a %T: got %v, want %q", j, *new(Old), err, want)
	}
}

// expectFee adds a field of type T. Its zero value passes, and each of the values stops the old release.
func expectFee[T any](t *testing.T, values ...T) {
	t.Helper()
	expectLoss[payment](t, withFee[T]{Amount: 1}, "")
	for _, v := range values {
		expectLoss[payment](t, withFee[T]{1, v}, "payment.Fee has a value")
		expectLoss[withoutFee](t, withFee[T]{1, v}, "")
	}
}

func TestNewField(t *testing.T) {
	type quoted struct {
		N int `json:",string"`
	}
	expectFee(t, 30, -1)
	expectFee(t, "0", `\"`)
	expectFee(t, true)
	expectFee(t, 1e-300)
	expectFee(t, []int{0})
	expectFee(t, []byte{0})
	expectFee(t, [2]int{0, 1})
	expectFee(t, newYear)
	expectFee(t, inner{1})
	expectFee(t, quoted{1})
	expectFee(t, level(1))
	expectFee(t, netip.IPv6Loopback())
	expectFee(t, new(0))
	expectFee(t, &struct{}{})
	expectFee(t, &box[level]{})
	expectFee(t, boxed(new(false)))
	expectFee(t, map[string]bool{"a": false})
	expectFee[any](t, "", 0.0)
	expectLoss[payment](t, withFee[[]int]{Fee: []int{}}, "")
	expectLoss[payment](t, withFee[map[int]int]{Fee: map[int]int{}}, "")
}

func TestLossIsNamed(t *testing.T) {
	type (
		embeds    struct{ payment }
		embedsTag struct{ withoutFee }
		ignores   struct {
			Amount int
			Fee    int `json:"-"`
		}
		lowerCase struct {
			Amount int `json:"amount"`
		}
		escaped struct {
			N int `json:"<n>"`
		}
		grownTree struct {
			Children []*grownTree
			Fee      int
		}
	)
	fee := withFee[int]{1, 30}
	expectLoss[*payment](t, fee, "payment.Fee has a value")
	expectLoss[box[[]*payment]](t, boxed([]withFee[int]{{}, fee}), ".V[1].Fee has a value")
	expectLoss[map[string]payment](t, map[string]withFee[int]{"a": fee}, `["a"].Fee has a value`)
	expectLoss[tree](t, grownTree{Children: []*grownTree{{Fee: 1}}}, "tree.Children[0].Fee")
	expectLoss[embeds](t, fee, "embeds.Fee has a value")
	expectLoss[embedsTag](t, fee, "")
	expectLoss[ignores](t, fee, `balsa:"dropped=Fee"`)
	expectLoss[lowerCase](t, payment{1}, "")
	expectLoss[escaped](t, escaped{1}, "")
	expectLoss[payment](t, escaped{1}, "payment.<n> has a value")
	expectLoss[payment](t, struct{ Amount, AMOUNT int }{1, 0}, "payment.Amount would get two values")
	expectLoss[[2]int](t, []int{1, 2, 0}, "")
	expectLoss[[2]int](t, []int{1, 2, 3}, "[2] does not fit")
	expectLoss[box[int8]](t, boxed(300), "V of type int8")
	expectLoss[box[float64]](t, boxed(int64(1<<53)), "")
	expectLoss[box[float64]](t, boxed(int64(1<<53+1)), ".V has more digits than a float64")
	expectLoss[[]float32](t, []float64{0.1, 1e30, math.Pi}, "[2] has more digits than a float32")
	expectLoss[float32](t, 1e-300, "more digits")
	expectLoss[box[json.RawMessage]](t, boxed(fee), "")
	expectLoss[box[any]](t, boxed(fee), "")
}

// These types have marshalers of their own.
type (
	aliased  struct{ Amount int }
	labelled struct{ Amount int } // writes a key that it does not read
	renamed  struct{ Total int }  // reads a key that it does not write
	relaxed  withoutFee
)

func (a *aliased) UnmarshalJSON(j []byte) error { return json.Unmarshal(j, (*payment)(a)) }
func (r *relaxed) UnmarshalJSON(j []byte) error { return json.Unmarshal(j, (*withoutFee)(r)) }

func (l labelled) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"Amount": l.Amount, "Kind": "payment"})
}

func (r *renamed) UnmarshalJSON(j []byte) error {
	var both struct{ Amount, Total int }
	err := json.Unmarshal(j, &both)
	r.Total = both.Amount + both.Total
	return err
}

func TestOwnMarshalers(t *testing.T) {
	fee := withFee[int]{1, 30}
	expectLoss[aliased](t, withFee[int]{Amount: 1}, "")
	expectLoss[aliased](t, fee, "aliased.Fee has a value")
	expectLoss[box[[]aliased]](t, boxed([]withFee[int]{fee}), ".V[0].Fee has a value")
	expectLoss[relaxed](t, fee, "")
	expectLoss[labelled](t, labelled{1}, "")
	expectLoss[labelled](t, fee, "labelled.Fee has a value")
	expectLoss[renamed](t, payment{1}, "")
	expectLoss[renamed](t, fee, "renamed.Fee has a value")
}

func TestProbesAreBounded(t *testing.T) {
	p := ownProbe{t: reflect.TypeFor[aliased](), tree: map[string]any{"Fee": "1"}, decoded: &aliased{}}
	for i := range probesMax + 1 {
		if got := p.isIgnored(p.tree.(map[string]any), "Fee"); got != (i < probesMax) {
			t.Errorf("probe %d: %t", i, got)
		}
	}
}

// TestResultsAreUnchecked: members of all releases must store the same bytes for a result, and read each other's.
func TestResultsAreUnchecked(t *testing.T) {
	j, err := ForResults(For[withFee[*int]]()).Append(nil, withFee[*int]{1, new(0)})
	if string(j) != `{"Amount":1,"Fee":0}` || err != nil {
		t.Errorf("got %q, %v", j, err)
	}
	if _, err := ForResults(For[payment]()).Decode([]byte(`{"Fee":1}`)); err != nil {
		t.Error(err)
	}
}

// TestOwnCommandsPass: no value that a type writes stops that type, with or without the marks.
func TestOwnCommandsPass(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 1))
		v := reflect.New(randomType(r, 3)).Elem()
		fillRandomly(r, v)
		j, err := json.Marshal(v.Interface())
		if err != nil || json.Unmarshal(j, reflect.New(v.Type()).Interface()) != nil {
			continue
		}
		s := shapeOf(v.Type())
		marked := appendMarked(nil, j, s)
		if withoutMarks(marked) != string(j) {
			t.Errorf("seed %d: %s is marked as %q", seed, j, marked)
		}
		for _, j := range [][]byte{j, marked} {
			finder := lossFinder{cursor: cursor{b: j}, probesOwn: true}
			if loss := finder.find(s); loss != nil {
				t.Errorf("seed %d: %v as %q: %v", seed, v.Type(), j, loss)
			}
		}
	}
}

type (
	// transfer is a typical command.
	transfer struct {
		ID, From, To string
		Amount       int64
	}
	// oneOf has optional parts, so its encoder looks for values that need a mark.
	oneOf struct {
		Transfer *transfer
		Close    *payment
	}
	everything struct {
		oneOf
		Own    []aliased
		Floats map[string]float32
		Pair   [2]*everything
		At     time.Time
		Any    any
	}
)

// FuzzDecode: the cursor relies on json.Unmarshal for validation, and must not panic on anything that that accepts.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"Own":[{"Amount":1,"x":{}}],"Floats":{"\"":1e-3},"Pair":[null,{},0],"Any":["]\\"],"y":{"z":[]}}`))
	f.Add([]byte(" {\n\"transfer\" : { \"Id\" :\t\"a\" } , \"x\":\r[1] } "))
	codec := For[everything]()
	f.Fuzz(func(t *testing.T, j []byte) {
		c, err := codec.Decode(j)
		if err != nil {
			return
		}
		if again, err := codec.Append(nil, c); err == nil {
			if _, err := codec.Decode(again); err != nil {
				t.Errorf("%q: %v", again, err)
			}
		}
	})
}

// BenchmarkJSON compares the codec of commands with that of results, which lacks the marks and the search for losses.
func BenchmarkJSON(b *testing.B) {
	one := transfer{"3f2b8c1e-5d47-4a9b-8e21-7c6d5f4a3b2c", "alice", "bob", 12500}
	benchmarkJSON(b, "struct", one)
	benchmarkJSON(b, "pointers", oneOf{Transfer: &one})
	benchmarkJSON(b, "own", aliased{12500})
}

func benchmarkJSON[C any](b *testing.B, name string, c C) {
	for _, variant := range []struct {
		name  string
		codec Codec[C]
	}{{"unchecked", ForResults(For[C]())}, {"checked", For[C]()}} {
		j, _ := variant.codec.Append(nil, c)
		b.Run(name+"/Append/"+variant.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				variant.codec.Append(j[:0], c)
			}
		})
		b.Run(name+"/Decode/"+variant.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				variant.codec.Decode(j)
			}
		})
	}
}
