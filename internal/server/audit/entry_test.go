package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2026, 12, 20, 12, 0, 0, 345678000, time.FixedZone("", 3600))

func TestLine(t *testing.T) {
	t.Parallel()
	const start = `{"time":"2026-12-20T11:00:00.345678Z","member":"8e9e"`
	for _, test := range []struct {
		entry Entry
		want  string
	}{
		{Entry{}, `}`},
		{Entry{From: "10.0.0.7:5123", User: "alice", Certificate: "app", Method: "Range",
			Range: Range{[]byte("/a/"), []byte("/a0")}, Outcome: OK, Took: 1234567}, `,"from":"10.0.0.7:5123",` +
			`"user":"alice","certificate":"app","method":"Range","key":"/a/","end":"/a0","outcome":"ok","ms":1.234}`},
		{Entry{Event: "begin", Stream: 3, Watch: new(int64), Method: "Watch"},
			`,"event":"begin","stream":3,"watch":0,"method":"Watch"}`},
		{Entry{Method: "Txn", Operations: []Operation{
			{"compare", Range{Key: []byte("a")}}, {"delete", Range{[]byte("b"), []byte{0}}}}},
			`,"method":"Txn","operations":[{"operation":"compare","key":"a"},` +
				`{"operation":"delete","key":"b","end":"\\x00"}]}`},
		{Entry{Method: "UserGrantRole", About: "bob", Role: "r", Permission: "READ", Outcome: Refused,
			Code: "PermissionDenied", Error: "no"}, `,"method":"UserGrantRole","about":"bob","role":"r",` +
			`"permission":"READ","outcome":"refused","code":"PermissionDenied","error":"no"}`},
	} {
		test.entry.Time = noon
		if got := string(test.entry.firstLine("8e9e")); got != start+test.want+"\n" {
			t.Errorf("got  %swant %s", got, start+test.want)
		}
	}
}

func (e *Entry) firstLine(member string) []byte {
	line, _ := e.appendLine(nil, member, 0, e.Operations)
	return line
}

// TestLongKeysDiffer: keys that are truncated to the same text remain distinguishable.
func TestLongKeysDiffer(t *testing.T) {
	t.Parallel()
	key := []byte(strings.Repeat("k", textBytesMax) + "1")
	line := (&Entry{Range: Range{Key: key}}).firstLine("")
	if want := fmt.Sprintf(`"key_sha256":"%x"`, sha256.Sum256(key)); !strings.Contains(string(line), want) {
		t.Errorf("no %s in %s", want, line)
	}
}

// TestLinesAreBounded: a large transaction must not push other lines out of memory.
func TestLinesAreBounded(t *testing.T) {
	t.Parallel()
	worst := bytes.Repeat([]byte{0}, 10*textBytesMax)
	text, all := string(worst), Range{worst, worst}
	e := Entry{From: text, User: text, Certificate: text, Range: all, About: text, Role: text, Error: text}
	for range 1000 {
		e.Operations = append(e.Operations, Operation{"put", all})
	}
	line := e.firstLine("")
	if len(line) > 2*lineBytesMax {
		t.Errorf("a line of %d bytes: truncateTornLine searches only the last %d", len(line), 2*lineBytesMax)
	}
	text = string(line)
	if !strings.Contains(text, `],"more_operations":99`) || !strings.Contains(text, "... (10240 bytes)") {
		t.Errorf("the line does not report the omitted operations: %s", line[len(line)-100:])
	}
}

// FuzzText: for any key, the entry is one line of JSON, and two keys never look the same.
func FuzzText(f *testing.F) {
	for _, key := range []string{
		"", "/a", "a\nb", `"`, `\x00`, "\x00", "\xff\xfe", "é世\u202e\u2028", "{}\",\"user\":\"root",
	} {
		f.Add([]byte(key))
	}
	f.Fuzz(func(t *testing.T, key []byte) {
		line := (&Entry{Range: Range{Key: key}}).firstLine("m")
		if bytes.Count(line, []byte("\n")) != 1 || line[len(line)-1] != '\n' {
			t.Fatalf("%q is no line", line)
		}
		var got map[string]string
		if err := json.Unmarshal(line, &got); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if len(key) > textBytesMax {
			return
		}
		if back := fromText(got["key"]); back != string(key) {
			t.Errorf("%q is %q in the log, which is the text of %q", key, got["key"], back)
		}
	})
}

// fromText unescapes a text of the log.
func fromText(text string) string {
	var out []byte
	for text != "" {
		var c byte
		switch {
		case strings.HasPrefix(text, `\\`):
			out, text = append(out, '\\'), text[2:]
		case strings.HasPrefix(text, `\x`):
			fmt.Sscanf(text[2:4], "%02x", &c)
			out, text = append(out, c), text[4:]
		default:
			out, text = append(out, text[0]), text[1:]
		}
	}
	return string(out)
}

func BenchmarkAdd(b *testing.B) {
	l, err := Open(Config{File: b.TempDir() + "/log", Bytes: 64 << 20, Member: "8e9e05c52164694d"})
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	e := Entry{Time: noon, From: "127.0.0.1:51234", Method: "Put", Outcome: OK, Took: time.Millisecond,
		Range: Range{Key: []byte("/registry/pods/default/a-pod-of-some-length")}}
	b.ReportAllocs()
	for b.Loop() {
		l.Add(&e)
	}
}
