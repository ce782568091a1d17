package record

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

func TestReadTraceErrors(t *testing.T) {
	const header = `{"format":"balsa-trace","version":1,"seed":1}` + "\n"
	stop := errors.New("enough")
	for _, test := range []struct {
		in, want string
		f        error
	}{
		{"", "no header", nil},
		{"{}\n", "not a Balsa trace", nil},
		{"hello\n", "not a Balsa trace", nil},
		{`{"format":"balsa-trace","version":2}`, "version 2", nil},
		{header + "x\n", "line 2", nil},
		{header + `{"t":1,"kind":"start","later":[1]}` + "\n" + `{"t":"x"}`, "line 3", nil},
		{header + strings.Repeat("x", traceLineMax+1), "line 2", nil},
		{header + `{"t":1}`, "enough", stop},
		{header, "", nil},
	} {
		_, err := ReadTrace(strings.NewReader(test.in), func(TraceLine) error { return test.f })
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%.60q is read with %v; want %q", test.in, err, test.want)
		}
	}
}

func FuzzReadTrace(f *testing.F) {
	f.Add([]byte(`{"format":"balsa-trace","version":1,"seed":1}` + "\n" +
		`{"t":1,"kind":"status","status":{"voters":[1]},"links":[{"from":1}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		ReadTrace(bytes.NewReader(b), func(TraceLine) error { return nil })
	})
}
