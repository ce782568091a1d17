package backuppolicy

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const day = 24 * time.Hour

// host has all directories except those that are named after another host.
type host struct {
	Archives
	name string
}

func (h host) IsMissing(_ context.Context, url string) bool {
	return strings.HasPrefix(url, "/host") && url != "/host"+h.name
}

func (host) IsSameBucket(a, b string) bool { return strings.HasPrefix(a, "s3:") && a[:4] == b[:4] }

// cluster is the policies of three voters.
type cluster [3]Policy

func (c *cluster) peersOf(i int) []Policy { return slices.Delete(slices.Clone(c[:]), i, i+1) }

// restart starts some members with flags, and lets all exchange their policies.
func (c *cluster) restart(t *testing.T, flags map[int]Flags) {
	for i, f := range flags {
		c[i] = c[i].WithFlags(f)
	}
	for range 4 {
		before := *c
		for i := range c {
			c[i] = c[i].Inherit(t.Context(), c.peersOf(i), host{name: string(rune('0' + i))})
		}
		if *c == before {
			return
		}
	}
	t.Fatalf("the policies do not converge: %+v", *c)
}

// TestInheritText: a step restarts the members that it names, as MEMBER=VALUE.
func TestInheritText(t *testing.T) {
	for _, c := range []struct{ name, steps, want string }{
		{"nobody has a flag", "0=,1=,2=", "  "},
		{"enabled on one", "0=/a", "/a /a /a"},
		{"one flag is dropped", "0=/a,1=/a,2=/a 2=", "/a /a /a"},
		{"all flags are dropped", "0=/a,1=/a,2=/a 0= 1= 2=", "/a /a /a"},
		{"changed", "0=/a,1=/a,2=/a 0=/b 1=/b 2=", "/b /b /b"},
		{"changed back", "0=/a 0=/b 0=/a", "/a /a /a"},
		{"a flag wins on its member", "0=/a,1=/a 0=/b", "/b /a /b"},
		{"own mount", "0=/host0 1=/host1 2=/host2 0=", "/host0 /host1 /host2"},
		{"own endpoint", "0=s3:a?0 1=s3:a?1 2=s3:a?2 0=", "s3:a?0 s3:a?1 s3:a?2"},
		{"another bucket", "0=s3:a?0 1=s3:a?1 0= 1=s3:b?1", "s3:b?1 s3:b?1 s3:b?1"},
		{"a missing mount is recorded", "0=/host0", "/host0 /host0 /host0"},
		{"an existing mount is preferred", "0=/host0,1=/a", "/host0 /a /a"},
		{"ended on one", "0=/a,1=/a 0=none", "none /a /a"},
		{"ended on all that have a flag", "0=/a,1=/a 0=none 1=none", "none none none"},
		{"stays ended", "0=/a,1=/a,2=/a 0=none 1=none 2=none 0= 1= 2=", "none none none"},
		{"enabled again", "0=/a 0=none 0= 1=/b", "/b /b /b"},
	} {
		var urls, recipients cluster
		for step := range strings.FieldsSeq(c.steps) {
			withURL, withRecipients := map[int]Flags{}, map[int]Flags{}
			for start := range strings.SplitSeq(step, ",") {
				i := int(start[0] - '0')
				withURL[i], withRecipients[i] = Flags{URL: start[2:]}, Flags{Recipients: start[2:]}
			}
			urls.restart(t, withURL)
			recipients.restart(t, withRecipients)
		}
		if got := urls[0].URL.Value + " " + urls[1].URL.Value + " " + urls[2].URL.Value; got != c.want {
			t.Errorf("%s: the URLs are %q, want %q", c.name, got, c.want)
		}
		got := recipients[0].Recipients.Value + " " + recipients[1].Recipients.Value + " " +
			recipients[2].Recipients.Value
		if isAboutHosts := strings.Contains(c.steps, "host") || strings.Contains(c.steps, "s3"); !isAboutHosts &&
			got != c.want {
			t.Errorf("%s: the recipients are %q, want %q", c.name, got, c.want)
		}
	}
}

func TestKept(t *testing.T) {
	var c cluster
	for _, step := range []struct {
		member              int
		flags               Flags
		interval, retention time.Duration
	}{
		{0, Flags{}, DefaultInterval, DefaultRetention},
		{0, Flags{Retention: 90 * day, Interval: day}, day, 90 * day},
		{1, Flags{Retention: day, Interval: time.Hour}, time.Hour, 90 * day},
		{0, Flags{Retention: 2 * day}, time.Hour, 2 * day},
		{1, Flags{}, time.Hour, 2 * day},
		{0, Flags{}, time.Hour, 2 * day},
	} {
		c.restart(t, map[int]Flags{step.member: step.flags})
		for i, p := range c {
			if interval, retention := p.Kept(c.peersOf(i)); interval != step.interval || retention != step.retention {
				t.Errorf("after %+v, member %d keeps %v at an interval of %v", step, i, retention, interval)
			}
		}
	}
}

func TestResume(t *testing.T) {
	here, elsewhere := Place{"a:2380", "/data", 1}, Place{"a:2380", "/data", 2}
	own := Policy{}.WithFlags(Flags{URL: "/a", Recipients: "key", Retention: 90 * day})
	inherited := Policy{}.Inherit(t.Context(), []Policy{own}, host{})
	for _, c := range []struct {
		name   string
		policy Policy
		isOwn  bool
		place  Place
		flags  Flags
		want   string
	}{
		{"restart", own, true, here, Flags{}, "/a"},
		{"restored or forced before", own, false, here, Flags{}, ""},
		{"a forced copy", own, false, elsewhere, Flags{}, ""},
		{"forced with a flag", own, false, here, Flags{URL: "/a"}, "/a"},
		{"moved or copied", own, true, elsewhere, Flags{}, "error"},
		{"moved with a flag", own, true, elsewhere, Flags{URL: "/a"}, "/a"},
		{"copied with none", own, true, elsewhere, Flags{URL: None}, None},
		{"moved without ever having a flag", inherited, true, elsewhere, Flags{}, ""},
	} {
		p, _, err := Record{Policy: c.policy, Place: here}.Resume(c.isOwn, c.place, c.flags)
		if err != nil {
			p.URL.Value = "error"
		}
		if p.URL.Value != c.want || p.Recipients.Value != "key" || p.Retention.Value != 90*day {
			t.Errorf("%s: %+v, %v", c.name, p, err)
		}
	}
}

const goldenRecord = `{"policy":{"url":{"value":"/a","source":"flag","version":1,"clock":1},` +
	`"retention":{"value":1000000000,"source":"flag","version":1,"clock":1}},` +
	`"history":{"cluster":"1","incarnation":"3","forced":0},` +
	`"place":{"peerAddress":"a:2380","dir":"/data","inode":"7"},"markers":true}`

func TestRecordBelongsToItsHistory(t *testing.T) {
	original := datadir.Identity{ClusterID: 1, Member: 2, Incarnation: 3}
	fsys, p := memfs.New(), Policy{}.WithFlags(Flags{URL: "/a", Retention: time.Second})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(fsys.MkdirAll("data"))
	_, err := datadir.Open(fsys, "data", original)
	check(err)
	check(Write(fsys, "data", p, Place{"a:2380", "/data", 7}))
	if body, _ := datadir.BackupPolicyFile.Read(fsys, "data"); string(body) != goldenRecord {
		t.Errorf("the record is %s", body)
	}
	expect := func(want bool) {
		t.Helper()
		if r, isOwn, err := Read(fsys, "data"); err != nil || r.Policy != p || isOwn != want {
			t.Errorf("%+v, %v, %v", r, isOwn, err)
		}
	}
	expect(true)
	m := datadir.Manifest{Identity: original, PreviousIDs: []uint64{1}}
	for _, change := range []func(){func() {}, func() { m.Incarnation++ }, func() { m.ClusterID++ }} {
		change()
		check(m.Write(fsys, "data"))
		expect(false)
		check(Write(fsys, "data", p, Place{}))
		expect(true)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(goldenRecord))
	f.Fuzz(func(t *testing.T, body []byte) {
		r, err := decode(body)
		if err != nil {
			return
		}
		if interval, retention := r.Policy.Kept([]Policy{r.Policy}); interval <= 0 || retention <= 0 {
			t.Errorf("%+v keeps %v at an interval of %v", r, retention, interval)
		}
		body, _ = json.Marshal(r)
		if again, err := decode(body); err != nil || again != r {
			t.Errorf("%+v is read back as %+v, %v", r, again, err)
		}
	})
}
