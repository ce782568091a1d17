package usage

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestCuts(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		Query
		key, want string
	}{
		{Query{"", "/", 8}, "/registry/pods/default/web-1", "/registry/ /registry/pods/ /registry/pods/default/"},
		{Query{"", "/", 2}, "/registry/pods/default/web-1", "/registry/ /registry/pods/"},
		{Query{"", "/", 8}, "service//batman/leader", "service/ service//batman/"},
		{Query{"/registry/", "/", 8}, "/registry/pods/default/web-1", "/registry/pods/ /registry/pods/default/"},
		{Query{"/registry", "/", 1}, "/registry/pods/default/web-1", "/registry/pods/"},
		{Query{"/registry/po", "/", 1}, "/registry/pods/default/web-1", "/registry/pods/"},
		{Query{"/registry/pods/default/", "/", 8}, "/registry/pods/default/web-1", "/registry/pods/default/web-"},
		{Query{"", "::", 8}, "a::b:c::d", "a:: a::b:c::"},
		{Query{"", ":", 8}, "/a/b:c", "/a/b:"},
		{Query{"", "/", 8}, "user00017", "user"},
		{Query{"", "/", 8}, "user.17", "user."},
		{Query{"", "/", 8}, "müller7", "müller"},
		{Query{"", "/", 8}, "config", ""},
		{Query{"", "/", 8}, "a17", ""},
		{Query{"", "/", 8}, "4711", ""},
		{Query{"", "/", 8}, "", ""},
		{Query{"", "/", 8}, "/", ""},
		{Query{"", "/", 8}, "a/", "a/"},
	} {
		var got []string
		for _, end := range test.prefixEnds(nil, test.key) {
			got = append(got, test.key[:end])
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%+v cuts %q into %q, want %s", test.Query, test.key, got, test.want)
		}
	}
}

// TestPrefixes compares with a plain map. Prefixes with more than a thousandth of the total are reported exactly, and
// the rest use no memory.
func TestPrefixes(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		keys := map[string]Counts{}
		for range 50_000 {
			// A few names are frequent and many are rare. No name is also a whole key.
			name := func() string { return fmt.Sprint(int(random.ExpFloat64() * 20 * random.ExpFloat64())) }
			key := "/" + name() + "/" + name() + "/k" + fmt.Sprint(random.IntN(1_000_000))
			keys[key] = Counts{Keys: 1, Bytes: int64(random.ExpFloat64() * 1000),
				writes: int64(random.IntN(100) / 99)}
		}
		keys["/7/8/large"] = Counts{Keys: 1, Bytes: 10_000_000}
		p := NewPrefixes(Query{"", "/", 8})
		want := map[string]*Counts{}
		most := 0
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			u := keys[key]
			p.Add(key, &u)
			most = max(most, len(p.kept))
			for _, prefix := range []string{"", key[:strings.Index(key[1:], "/")+2],
				key[:strings.LastIndex(key, "/")+1], key} {
				if want[prefix] == nil {
					want[prefix] = &Counts{}
				}
				want[prefix].add(&u)
			}
		}
		maps.DeleteFunc(want, func(_ string, u *Counts) bool { return !u.heavy(&p.total) })
		got := p.Result(1)
		if len(got) != len(want) || len(want) < 100 || most > 2*keptMin {
			t.Errorf("seed %d: %d prefixes, want %d; %d were kept", seed, len(got), len(want), most)
		}
		for _, g := range got {
			u := Counts{g.Keys, g.Bytes, g.OldBytes, int64(g.Reads), int64(g.Writes)}
			w := want[string(g.Prefix)]
			isKey := strings.Count(string(g.Prefix), "/") == 3 && !strings.HasSuffix(string(g.Prefix), "/")
			if w == nil || *w != u || g.Key != isKey {
				t.Errorf("seed %d: %q has %v, want %v", seed, g.Prefix, u, w)
			}
		}
	}
}

// TestWordsInParts: other keys may sort between the keys of a word prefix.
func TestWordsInParts(t *testing.T) {
	t.Parallel()
	p := NewPrefixes(Query{"", "/", 8})
	for _, key := range []string{"user1", "user1a/x", "user2", "user3"} {
		p.Add(key, &Counts{Keys: 1})
	}
	for _, g := range p.Result(1) {
		if string(g.Prefix) == "user" && g.Keys == 3 {
			return
		}
	}
	t.Error("the prefix user does not have its three keys")
}

// TestKeyEqualsPrefix: clients sum the rows by their text, so a second row for the prefix would double its figures.
// Every range over a prefix starts at such a key.
func TestKeyEqualsPrefix(t *testing.T) {
	p := NewPrefixes(Query{"/jobs/", "/", 8})
	p.Add("/jobs/", &Counts{reads: 300})
	p.Add("/jobs/a", &Counts{reads: 100})
	sums := map[string]float64{}
	for _, row := range p.Result(1) {
		sums[string(row.Prefix)] += row.Reads
	}
	if sums["/jobs/"] != 400 || sums["/jobs/a"] != 100 {
		t.Errorf("reads by prefix: %v", sums)
	}
}
