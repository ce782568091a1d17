package precheck

import (
	"fmt"
	"strings"
	"testing"
)

func TestOpenCallsNeedADecision(t *testing.T) {
	open := OpenCalls{served: []string{"Status"}, untested: []string{"MemberList"}}
	for _, test := range []struct {
		open          OpenCalls
		kept          []string
		blocks, omits string
	}{
		{OpenCalls{}, nil, "", ""},
		{open, nil, "BALSA_AUTH_OPEN_CALLS=MemberList,Status ", ""},
		{open, []string{}, "", "omits MemberList,Status:"},
		{OpenCalls{served: open.served}, []string{}, "", "omits Status:"},
		{OpenCalls{untested: open.untested}, []string{}, "", "omits MemberList:"},
		{OpenCalls{}, []string{}, "", ""},
		{open, []string{"Status"}, "", "omits MemberList:"},
		{open, []string{"Status", "MemberList"}, "", ""},
	} {
		r := &Report{}
		r.checkOpenCalls(test.open, test.kept)
		blockers, notes := fmt.Sprint(r.Blockers), fmt.Sprint(r.Notes)
		if (len(r.Blockers) > 0) != (test.blocks != "") || !strings.Contains(blockers, test.blocks) ||
			strings.Contains(notes, "omits") != (test.omits != "") || !strings.Contains(notes, test.omits) {
			t.Errorf("%+v: got %s and %s", test, blockers, notes)
		}
	}
}
