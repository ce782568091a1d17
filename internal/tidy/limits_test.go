package tidy

import (
	"bytes"
	"fmt"
	"go/constant"
	"go/token"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// noRow names the constants that are called a maximum and are no limit of what can gather in memory or on a disk.
var noRow = []string{
	"balsa.GroupIDMax",        // the largest id
	"balsa.openMax",           // the default of host.SessionLimits.OpenMax, which has a row
	"host.SessionOpenMax",     // the same
	"host.foundersBytesMax",   // the size of a small file: members and addresses are bounded
	"host.yieldsMax",          // rounds of a loop
	"kv.LevelMax",             // the newest kind of commands
	"kv.changesReusedMax",     // when a buffer is used again
	"kv.leaseTTLMax",          // a time, in seconds
	"kv.numberMax",            // the largest revision
	"server.BcryptCostMax",    // a setting's
	"server.comparisonsMax",   // rounds of a loop
	"server.leaderlessMax",    // election timeouts
	"snapshot.headerBytesMax", // a configuration and what is around it
	"transport.silentMax",     // parts of a timeout
	"wal.fileBytesMax",        // what a file can claim to be before it is damage
	"wal.frameBytesMax",       // far above any batch, which is bounded
	"wal.segmentBytesMax",     // a setting's
	"wire.AddressBytesMax",    // raft's
}

// TestLimits: a limit that no test shows is a hope, and one that is not what the code says is worse.
func TestLimits(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	src := loadModule(t)
	v := loadValues(t)
	expectNone(t, checkLimits("docs/reference/limits.md", text, bugTests(t, src), v))
	expectNone(t, checkMissingLimits("docs/reference/limits.md", text, v))
}

func TestLimitsPlanted(t *testing.T) {
	tests := map[string]bool{"host.TestX": true}
	v := values{
		"host.aMax": {constant.MakeInt64(8 << 20), false}, "host.bMax": {constant.MakeInt64(1024), false},
		"host.wait": {constant.MakeInt64(int64(time.Second / 2)), true}, "host.Config.Free": {},
	}
	for row, want := range map[string]string{
		"| what | 1 | 2 | 3 | 4 | test |\n|---|":                              "",
		"| a | bytes | 8 MiB | `host.aMax` | no | `host.TestX` |":             "",
		"| a | bytes | 8 MiB | `host.aMax` | no | none: why |":                "",
		"| a | x | 8 MiB; 1,024 | `host.aMax` `host.bMax` | no | none: why |": "",
		"| a | x | 1 KiB; 0.5 s | `host.bMax` `host.wait` | no | none: why |": "",
		"| a | x | two a member | | no | none: why |":                         "",
		"| a | x | no bound | `host.Config.Free` | no | none: why |":          "",
		"| a | bytes | 8 MiB | `host.aMax` | no | `host.TestY` |":             "there is no test host.TestY",
		"| a | bytes | 8 MiB | `host.aMax` | no | none |":                     "names no test",
		"| a | bytes | 8 MiB | `host.aMax` | `host.TestX` |":                  "5 cells",
		"| a | bytes | 64 MiB | `host.aMax` | no | none: why |":               "host.aMax is 8388608, and not 64 MiB",
		"| a | time | 500 ms | `host.bMax` | no | none: why |":                "host.bMax is 1024, and not 500 ms",
		"| a | time | 5 s | `host.wait` | no | none: why |":                   "host.wait is 500ms, and not 5 s",
		"| a | bytes | 8 MiB | `host.cMax` | no | none: why |":                "there is no host.cMax",
		"| a | bytes | 8 MiB | fixed | no | none: why |":                      "1 numbers and 0 names with a value",
		"| a | bytes | a few | `host.aMax` | no | none: why |":                "0 numbers and 1 names with a value",
		"| a | 8 MiB | a few | | no | none: why |":                            "a number that is not compared",
		"| a | bytes | a few | | more than 8 MiB go | none: why |":            "a number that is not compared",
	} {
		found := checkLimits("limits.md", []byte(row+"\n"), tests, v)
		if want == "" && len(found) > 0 || !strings.Contains(fmt.Sprint(found), want) {
			t.Errorf("%s: found %v", row, found)
		}
	}
	found := fmt.Sprint(checkMissingLimits("limits.md", []byte("`host.bMax`"), v))
	if !strings.Contains(found, "host.aMax has no row") || strings.Contains(found, "host.bMax") {
		t.Errorf("host.aMax has no row: found %v", found)
	}
}

// checkLimits finds rows without a test, or with one that does not exist, and values that the code does not have.
func checkLimits(name string, text []byte, tests map[string]bool, v values) (found []finding) {
	n := 0
	for line := range bytes.Lines(text) {
		n++
		row := string(bytes.TrimSpace(line))
		if !strings.HasPrefix(row, "| ") || strings.HasPrefix(row, "| what |") {
			continue
		}
		add := func(format string, args ...any) {
			found = append(found, finding{name, n, fmt.Sprintf(format, args...)})
		}
		cells := strings.Split(strings.Trim(row, "|"), "|")
		if len(cells) != 6 {
			add("%d cells, not 6", len(cells))
			continue
		}
		checkRowTests(strings.TrimSpace(cells[5]), tests, add)
		checkRowValues(cells[2], cells[3], v, add)
		for _, i := range []int{0, 1, 4} {
			if number := limitNumber.FindString(codeFont.ReplaceAllString(cells[i], "")); number != "" {
				add("%q is a number that is not compared: it belongs into the third column", number)
			}
		}
	}
	return found
}

func checkRowTests(shown string, tests map[string]bool, add func(string, ...any)) {
	named := codeFont.FindAllStringSubmatch(shown, -1)
	why, none := strings.CutPrefix(shown, "none: ")
	if len(named) == 0 && (!none || why == "") {
		add("it names no test, and does not say why there is none")
	}
	for _, test := range named {
		if !none && !tests[test[1]] {
			add("there is no test %s", test[1])
		}
	}
}

// limitNumber is a number with its unit: 8 MiB, 1,024, 0.5 s, 2^32.
var limitNumber = regexp.MustCompile(`\d[\d,.^]*( (KiB|MiB|GiB|ms|s|min|h)\b)?`)

// checkRowValues compares the numbers with the constants and defaults that are named beside them, one by one. A name
// without a value of its own, as an option that has no default, stands beside words.
func checkRowValues(numbers, names string, v values, add func(string, ...any)) {
	shown := limitNumber.FindAllString(numbers, -1)
	var named []string
	for _, m := range codeFont.FindAllStringSubmatch(names, -1) {
		if val, ok := v[m[1]]; !ok {
			add("there is no %s", m[1])
			return
		} else if val.Value != nil {
			named = append(named, m[1])
		}
	}
	if len(shown) != len(named) {
		add("%d numbers and %d names with a value: each number has the constant or option that it comes from",
			len(shown), len(named))
		return
	}
	for i, number := range shown {
		if val := v[named[i]]; !val.is(number) {
			add("%s is %v, and not %s", named[i], val, number)
		}
	}
}

// is reports whether the value is the one that people write as number.
func (v value) is(number string) bool {
	digits, unit, _ := strings.Cut(strings.ReplaceAll(number, ",", ""), " ")
	scale := map[string]int64{
		"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30,
		"ms": int64(time.Millisecond), "s": int64(time.Second), "min": int64(time.Minute), "h": int64(time.Hour),
	}[unit]
	if v.duration != (unit == "ms" || unit == "s" || unit == "min" || unit == "h") {
		return false
	}
	if base, power, ok := strings.Cut(digits, "^"); ok && base == "2" {
		var bits uint
		fmt.Sscan(power, &bits)
		return constant.Compare(v.Value, token.EQL, constant.Shift(constant.MakeInt64(1), token.SHL, bits))
	}
	want := constant.BinaryOp(constant.MakeFromLiteral(digits, token.FLOAT, 0), token.MUL, constant.MakeInt64(scale))
	return constant.Compare(v.Value, token.EQL, want)
}

// checkMissingLimits finds constants that are called a maximum, as all limits are, and that the text does not name.
func checkMissingLimits(name string, text []byte, v values) (found []finding) {
	for _, limit := range slices.Sorted(maps.Keys(v)) {
		isConstant := v[limit].Value != nil && strings.Count(limit, ".") == 1
		isLimit := isConstant && strings.HasSuffix(limit, "Max") && !v[limit].duration
		if isLimit && !slices.Contains(noRow, limit) && !bytes.Contains(text, []byte("`"+limit+"`")) {
			found = append(found, finding{name, 1, limit + " has no row: what does it bound, and what happens then?"})
		}
	}
	return found
}
