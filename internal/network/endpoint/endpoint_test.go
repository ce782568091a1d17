package endpoint

import (
	"errors"
	"testing"
)

// TestParsers shows where the parsers differ. An empty result means that the input is rejected.
func TestParsers(t *testing.T) {
	for _, c := range []struct {
		in, listen, client, peer string
		flag, member             bool
	}{
		{"a:1", "a:1", "a:1", "", false, false},
		{"a", "a", "", "", false, false},
		{"unixbox:1", "unixbox:1", "unixbox:1", "", false, false},
		{"http://unixbox:1", "unixbox:1", "unixbox:1", "http://unixbox:1", true, true},
		{"http://A:01", "A:01", "A:01", "http://a:1", true, true},
		{"https://a:1/", "a:1", "https://a:1", "https://a:1", true, false},
		{"http://a:1/x", "a:1", "a:1", "", false, false},
		{"http://a:1#x", "a:1", "a:1", "", true, true},
		{"http://a", "a", "", "", false, false},
		{"http://a:0", "a:0", "a:0", "", true, false},
		{"http://0.0.0.0:1", "0.0.0.0:1", "0.0.0.0:1", "", true, false},
		{"ftp://a:1", "", "", "", false, false},
		{"unix:", "", "", "", false, false},
		{"unix:/s", "/s", "unix:///s", "unix:///s", true, true},
		{"unixs:///s", "/s", "unixs:///s", "unixs:///s", true, true},
		{"unix:///a b", "/a b", "unix:///a b", "", true, false},
	} {
		if e, err := ParseListen(c.in); e.Address != c.listen || (err != nil) != (c.listen == "") {
			t.Errorf("ParseListen(%q) = %+v, %v", c.in, e, err)
		}
		if got, err := Normalize(c.in, false); got != c.client || (err != nil) != (c.client == "") {
			t.Errorf("Normalize(%q) = %q, %v", c.in, got, err)
		}
		if got, err := PeerURL(c.in); got != c.peer || (err != nil) != (c.peer == "") {
			t.Errorf("PeerURL(%q) = %q, %v", c.in, got, err)
		}
		if err := CheckURL(c.in); (err == nil) != c.flag {
			t.Errorf("CheckURL(%q) = %v", c.in, err)
		}
		if err := CheckMemberURL(c.in, true); (err == nil) != c.member {
			t.Errorf("CheckMemberURL(%q) = %v", c.in, err)
		}
	}
	if err := CheckMemberURL("https://a:1", false); err == nil || errors.Is(err, ErrMalformed) {
		t.Errorf("https without peer TLS: %v", err)
	}
}

func TestServerName(t *testing.T) {
	for in, want := range map[string]string{"https://a:1": "a", "unixs:///run/a:1": "a", "unixs:///run/s": "s"} {
		if got := Of(in).ServerName(); got != want {
			t.Errorf("%s: %q, want %q", in, got, want)
		}
	}
}

func TestRedact(t *testing.T) {
	for s, want := range map[string]string{
		"http://a:1": "http://a:1", "https://ann:p@a:1": "https://***@a:1", "ann:p/@#@a:1": "***@a:1",
		"unix:///run/a@b": "unix:///run/a@b", "unix:@abstract": "unix:@abstract",
	} {
		if got := Redact(s); got != want {
			t.Errorf("%s: got %s, want %s", s, got, want)
		}
	}
}
