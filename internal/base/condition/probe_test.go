package condition

import (
	"errors"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

func TestProbe(t *testing.T) {
	for _, test := range []struct {
		kind, refined Kind
		cause         error
		text          string
	}{
		{Replacing, Unlisted, ErrUnlisted, "d is corrupt; not listed by its peers: x"},
		{NoWAL, NoWALSource, ErrNoWALSource, "its peers may have bootstrapped a second cluster: x"},
		{Joining, Namesake, ErrNamesake, "its name is in use: x"},
		{Restoring, Restoring, ErrNamesake, "its name is in use: x"},
	} {
		expect := func(what, header, text string, want Kind) Detail {
			err := FromProbe(test.kind, header, text)
			got := DetailOf(err)
			if Of(err) != test.kind || got.Kind != want || err.Error() != text {
				t.Errorf("%s, %s: got %s and %s: %v", test.kind, what, Of(err), got.Kind, err)
			}
			return got
		}
		header := func(cause error) string { return DetailOf(Waiting(test.kind, cause)).Encode() }
		save := remedy.Args{Dir: "a\x7f\nb"}.Show(remedy.Salvage, "Save it")
		got := expect("another text", header(errors.Join(test.cause, save.Err())), "x", test.refined)
		if !slices.Equal(got.Remedy.Commands(), save.Commands()) {
			t.Errorf("%s: got %#v", test.kind, got.Remedy)
		}
		expect("only the text", header(errors.New(test.text)), test.text, test.kind)
		expect("no header", "", test.text, test.kind)
		expect("an invalid header", "!", test.text, test.kind)
	}
}
