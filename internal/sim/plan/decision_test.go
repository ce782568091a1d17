package plan

import "testing"

// TestDecisionsText: a set of decisions has one canonical text form.
func TestDecisionsText(t *testing.T) {
	for _, test := range []struct{ in, out string }{
		{"", ""},
		{"loss,power", "power,loss"},
		{"nothing", "nothing"},
		{"calls,f3,f2,f5-6,f7,a3", "calls,a3,f2-3,f5-7"},
		{"keys,delay.append,loss.vote,loss.append.vote,bursts,loss", "loss,loss.vote.append,delay.append,bursts,keys"},
		{"loss.but.append,duplicate.but.read.vote", "loss.but.append,duplicate.but.vote.read"},
		{"simple,values", "simple"},
		{"m1/2.append.17,m12/3.vote.1,m1/2.append.18-19,f1", "m12/3.vote.1,m1/2.append.17-19,f1"},
		{"c1000.4-6,c3,c2.5,c3.1", "c3,c2.5,c1000.4-6"},
	} {
		o, err := ParseDecisions(test.in)
		if err != nil || o.String() != test.out {
			t.Errorf("%q becomes %q, %v; want %q", test.in, o, err, test.out)
		}
	}
	for _, in := range []string{
		"x", "f", "f0", "f3-2", "f1-99999999", "f-3", "f1.2", "c", "cx", "c1.", "c1.0", "c99999999", "none",
		"loss.", "loss.x", "kill.append", "loss.but.", "loss.but.x",
		"m", "m1", "m1/2", "m1/2.append", "m1/2.x.3", "m1/200.append.3", "m1/2.append.0",
	} {
		if o, err := ParseDecisions(in); err == nil {
			t.Errorf("%q becomes %q", in, o)
		}
	}
}

func FuzzDecisions(f *testing.F) {
	f.Add("calls,f3,f2,f5-6,f7,c1,c2.3-4,loss")
	f.Fuzz(func(t *testing.T, in string) {
		o, err := ParseDecisions(in)
		if err != nil {
			return
		}
		if again, err := ParseDecisions(o.String()); err != nil || again.String() != o.String() {
			t.Errorf("%q becomes %q and then %q, %v", in, o, again, err)
		}
	})
}
