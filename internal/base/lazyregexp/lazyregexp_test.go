package lazyregexp

import "testing"

func TestInvalidExpressionFailsATestWithoutBeingUsed(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("New has accepted an invalid expression")
		}
	}()
	New("(")
}
