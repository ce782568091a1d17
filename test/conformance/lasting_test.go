package conformance

import (
	"regexp"
	"strings"
	"testing"
)

// leaseIDs matches lease IDs, in hexadecimal and in decimal.
var leaseIDs = regexp.MustCompile(`\b[0-9a-f]{15,19}\b`)

// TestLastingCommands runs the long-running commands (watches, leases, locks and elections) with etcdctl and with
// balsa, both against etcd.
func TestLastingCommands(t *testing.T) {
	at := etcd(t).members[0].endpoint
	do := func(args ...string) result {
		t.Helper()
		r := etcdctl(t, "3.7", at, "", args...)
		if r.code != 0 {
			t.Fatalf("%q: %s", args, r)
		}
		return r
	}
	const prefix = "lasting/"
	revision := regexp.MustCompile(`"revision":(\d+)`).
		FindStringSubmatch(do("put", prefix+"k", "1", "-w", "json").stdout)[1]
	do("put", prefix+"k", "a b")
	do("put", prefix+"l", "\x01\xff")
	do("del", prefix+"k")
	lease := leaseIDs.FindString(do("lease", "grant", "1000").stdout)
	do("put", prefix+"leased", "1", "--lease", lease)

	lines := []string{
		"watch b a", "lease timetolive 123", "lease timetolive 123 -w json", "lease timetolive 123 -w fields",
		"lease keep-alive 123", "lease keep-alive 123 -w json",
		"lock LOCK true", "lock LOCK false", "lock LOCK -- sh -c NAMES", "lock --ttl=3 LOCK -- sh -c NAMES",
	}
	for _, format := range []string{"simple", "json", "fields", "fields --hex", "simple --hex"} {
		for _, line := range []string{
			"watch PREFIX --prefix --rev FIRST -- false", "watch PREFIXk --rev FIRST --prev-kv -- false",
			"watch PREFIXk PREFIXl --rev FIRST -- sh -c NAMES",
			"lease grant 1000", "lease timetolive LEASE", "lease timetolive --keys LEASE",
			"lease keep-alive --once LEASE",
		} {
			line, command, _ := strings.Cut(line, " -- ")
			line += " -w " + format
			if command != "" {
				line += " -- " + command
			}
			lines = append(lines, line)
		}
	}
	words := strings.NewReplacer("PREFIX", prefix, "FIRST", revision, "LEASE", lease, "LOCK", prefix+"lock", "NAMES",
		"env | grep ^ETCD_ | sort; exit 1")
	for _, line := range lines {
		args := strings.Fields(line)
		for i := range args {
			args[i] = words.Replace(args[i])
		}
		want, got := etcdctl(t, "3.7", at, "", args...), balsactl(t, at, "", args...)
		for _, r := range []*result{&want, &got} {
			r.stdout = varying.ReplaceAllString(leaseIDs.ReplaceAllString(r.stdout, "LEASE"), "${1}N")
		}
		samePrinted(t, line, want, got)
	}
}

// varying matches numbers that differ between calls: the revision of a lock, and a lease's remaining TTL.
var varying = regexp.MustCompile(`(ETCD_LOCK_REV=|"ttl":|"TTL" : )\d+`)
