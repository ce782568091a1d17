package loader

import (
	"strings"
	"testing"
)

// TestKinds: operators, Ansible and Helm write the same value in different ways.
func TestKinds(t *testing.T) {
	for _, test := range []struct {
		kind     kind
		want     string // empty: an error
		spelling string // spellings of one value, with | between them
	}{
		{kindBool, "true", "true|True|TRUE|yes|on|1|'true'"},
		{kindBool, "false", "false|False|no|off|0|\"false\""},
		{kindBool, "", "|2|maybe"},
		{kindBytes, "8000000000", "8GB|8 GB|8gb|8000000000|8e9|8e+09|'8000000000'"},
		{kindBytes, "2147483648", "2GiB|2Gi|2147483648|2.147483648e+09| 2GiB "},
		{kindBytes, "-1", "-1"},
		{kindBytes, "", "|8 apples|1.5|1,000|1,000MB|-2GB|1e400000000|0x|99999999999GB"},
		{kindMilliseconds, "100ms", "100|100ms|0.1s|1e2|\"100\"|100 ms|100MS"},
		{kindMilliseconds, "0s", "0"},
		{kindMilliseconds, "", "|-1|soon|10us|9223372036854775807"},
		{kindDuration, "5s", "5s|5000ms|5000000000|5e9|5S"},
		{kindDuration, "", "|20|999999|99999999999999999999"},
		{kindDuration, "0s", "0|-5s|-1"},
		{kindDuration, "1µs", "1us|1000ns"},
		{kindNumber, "16", "0x10|0o20|0b10000|+16|1_6|016"},
		{kindNumber, "16000000", "16000000|1.6e+07|16000000.0|'16000000'"},
		{kindList, "a,b", "a,b|a, b|a,b,| a , b , |'a','b'"},
		{kindWord, "console", "console|Console|'console'"},
		{kindText, "'A '", "'A '"},
	} {
		for spelling := range strings.SplitSeq(test.spelling, "|") {
			got, err := test.kind.parse(spelling)
			if (err != nil) != (test.want == "") || got != test.want {
				t.Errorf("%s %q: %q %v, want %q", test.kind.name, spelling, got, err, test.want)
			}
		}
	}
}
