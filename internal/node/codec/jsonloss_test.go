package codec

import (
	"encoding/json"
	"math"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"
)

type (
	inner    struct{ N int }
	number   int
	tree     struct{ Children []tree }
	lockable struct {
		N    int
		note string `json:"-"`
		_    [0]func()
	}
	unexported struct {
		Key    string
		amount int
	}
	deep struct{ All map[string][]*unexported }
)

// TestJSONLoss: types that lose data in every value are detected, and all others are accepted.
func TestJSONLoss(t *testing.T) {
	type sound struct {
		inner     // its fields are seen
		*big.Int  `json:"int"`
		ByPointer *big.Int
		At        time.Time
		Any       any
		Err       error
		Numbers   map[int]*float64
		Bytes     []byte
		Left      func()   `json:"-"`
		Never     chan int `json:",omitzero"`
		Lock      lockable
		Times     map[time.Time]bool
		Raw       json.RawMessage
		hidden    struct{}
	}
	type hides struct {
		inner
		N string
	}
	type left struct{ N int }
	twins := reflect.StructOf([]reflect.StructField{ // written out, go vet would reject it
		{Name: "A", Type: reflect.TypeFor[int](), Tag: `json:"x"`},
		{Name: "B", Type: reflect.TypeFor[int](), Tag: `json:"x"`},
	})
	for _, test := range []struct {
		is   any
		want string
	}{
		{sound{Lock: lockable{note: "left"}, hidden: struct{}{}}, ""},
		{tree{}, ""}, {hides{}, ""}, {0, ""}, {"", ""}, {time.Time{}, ""}, {[]any{}, ""},
		{unexported{amount: 5}, "unexported.amount is not exported"},
		{deep{}, "deep.All[][].amount is not exported"},
		{struct{ number }{}, ".number is not exported"},
		{struct{ N big.Int }{}, ".N.neg is not exported"}, // its MarshalJSON needs a pointer
		{struct{ F func() }{}, ".F is a func"},
		{struct{ C []chan int }{}, ".C[] is a chan"},
		{struct{ M map[float64]int }{}, ".M has keys of type float64"},
		{reflect.Zero(twins).Interface(), `.A has the same name in JSON, "x"`},
		{struct {
			inner
			left
		}{}, `.inner.N has the same name in JSON, "N"`},
		{struct {
			time.Time
			Amount int
		}{}, ".Amount is left out by the MarshalJSON of an embedded field"},
	} {
		got := jsonLoss(reflect.TypeOf(test.is), false)
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%T: %q, want %q", test.is, got, test.want)
		}
	}
}

// TestValuesThatJSONLoses: if only some values of a type lose data, those values are rejected.
func TestValuesThatJSONLoses(t *testing.T) {
	reject(t, math.NaN(), "NaN")
	reject(t, map[string]string{"\xff": ""}, "not UTF-8")
	testCodec(t, map[string]string{"\ufffd": `\ufffd`}, "{\"\ufffd\":\"\\\\ufffd\"}")
	testCodec(t, json.RawMessage(`"\ufffd"`), `"\ufffd"`)
}
