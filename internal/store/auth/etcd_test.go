package auth

import (
	"bufio"
	"fmt"
	"os"
	"testing"
)

// TestAsEtcd replays a recording by testdata/record.go: random changes, the responses of etcd 3.7.3, and its read,
// write and admin decisions in between.
func TestAsEtcd(t *testing.T) {
	f, err := os.Open("testdata/etcd.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r := replayer{State: New()}
	lines := bufio.NewScanner(f)
	for n := 1; lines.Scan(); n++ {
		var kind, got string
		line := lines.Text()
		fmt.Sscan(line, &kind)
		switch kind {
		case "new":
			r.State, got = New(), line
		case "change":
			got = r.change(line)
		case "may":
			got = r.may(line)
		}
		if got != line {
			t.Fatalf("line %d:\n%s, and here\n%s\n%+v", n, line, got, r.Parts())
		}
	}
	if r.allowed < 100 || r.denied < 100 {
		t.Errorf("%d ranges were allowed and %d denied: too few for a meaningful test", r.allowed, r.denied)
	}
}

// replayer replays the recorded lines, and formats its results as the recording does.
type replayer struct {
	*State
	allowed, denied int
}

func (r *replayer) change(line string) string {
	var c Change
	p := &c.Permission
	fmt.Sscanf(line, "change %d %q %q %q %q %d:", &c.Op, &c.User, &c.Role, &p.Key, &p.RangeEnd, &p.Access)
	next, err := r.Change(&c)
	if err == nil {
		r.State = next
	}
	return fmt.Sprintf("change %d %q %q %q %q %d: %d %q",
		c.Op, c.User, c.Role, p.Key, p.RangeEnd, p.Access, r.Revision(), message(err))
}

func (r *replayer) may(line string) string {
	var user, key, end string
	fmt.Sscanf(line, "may %q %q %q:", &user, &key, &end)
	by := Caller{user, r.Revision()}
	read := r.MayRead(by, []byte(key), []byte(end))
	if read != nil {
		r.denied++
	} else if r.Enabled() && user != Root {
		r.allowed++
	}
	return fmt.Sprintf("may %q %q %q: %q %q %q", user, key, end,
		message(read), message(r.MayWrite(by, []byte(key), []byte(end))), message(r.MayAdminister(by)))
}

func message(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
