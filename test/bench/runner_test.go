package main

import (
	"context"
	"io"
	"strings"
	"testing"
)

func TestFlags(t *testing.T) {
	for _, test := range []struct{ args, want string }{
		{"-systems etcd,paxos", `system "paxos"`},
		{"-ops write,fly", `operation "fly"`},
		{"-conc 0", "1 to 100000"},
		{"-conc many", "1 to 100000"},
		{"-conc ,", "must list a number"},
		{"-payload 0", "-payload"},
		{"balsa", "not a flag"},
		{"groups -idle 0", "-idle"},
		{"backup -parts fly", `part "fly"`},
		{"server -loads put,fly", `load "fly"`},
		{"server -loads put,put", `repeated load "put"`},
		{"server -loads ,", "must not be empty"},
		{"server -systems paxos", `unknown system "paxos"`},
		{"server -systems a=a,a=b", "twice"},
		{"server -clients 0", "-clients"},
		{"server -connections 0", "-connections"},
		{"server -keys 0", "-keys"},
		{"server -size 0", "-size"},
		{"server -seconds 0", "-seconds"},
		{"server -rounds 0", "-rounds"},
		{"server put", "not a flag"},
		{"compare -rev no-such-commit", "not a commit"},
		{"reference -only fly", `experiment "fly"`},
		{"slow -parts fly", `part "fly"`},
		{"compare -ops fly", `"fly"`},
		{"compare -ops , -loads ,", "both be empty"},
	} {
		err := run(context.Background(), strings.Fields(test.args), io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q in it", test.args, err, test.want)
		}
	}
}

func TestRoundsAlternate(t *testing.T) {
	var order string
	err := inRounds(&runner{rounds: 3, progress: io.Discard}, []string{"a", "b"}, func(system string, _ int) error {
		order += system
		return nil
	})
	if err != nil || order != "abbaab" {
		t.Errorf("got %s (%v), want abbaab", order, err)
	}
}
