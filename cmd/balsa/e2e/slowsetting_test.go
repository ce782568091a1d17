package e2e

import (
	"regexp"
	"testing"
)

// TestSlowRequestSetting: etcd's flag also works under its old name, unless the new one is given. 0 is the
// default.
func TestSlowRequestSetting(t *testing.T) {
	t.Parallel()
	const now, old = "--warning-unary-request-duration=", "--experimental-warning-unary-request-duration="
	for _, test := range []struct {
		args []string
		want string
	}{{nil, "300ms"}, {[]string{now + "1s"}, "1s"}, {[]string{old + "2s"}, "2s"},
		{[]string{old + "2s", now + "1s"}, "1s"}} {
		got := try(t, "", append([]string{"config", "check"}, test.args...)...)
		if !regexp.MustCompile(`(?m)^warning-unary-request-duration +` + test.want + ` `).MatchString(got.out) {
			t.Errorf("%v: %+v, want %s", test.args, got, test.want)
		}
	}
}
