package condition

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// TestRemovalOfANamesake: the command needs the ID, because the server that logs it is about to have the name.
func TestRemovalOfANamesake(t *testing.T) {
	text := Namesake.Remedy(Member{Endpoints: "https://[::2]:2379", Down: 0xab}).String()
	if !strings.HasSuffix(text, "\n  balsa members remove ab --endpoints 'https://[::2]:2379'") {
		t.Errorf("got %s", text)
	}
}

// TestRemedies: a server's own view changes no membership, and its values are quoted.
func TestRemedies(t *testing.T) {
	m := Member{Dir: "-my data", PeerURL: "https://[::1]:2380", Endpoints: "https://[::2]:2379"}
	waiting := []Kind{DiskFull, Joining, Migrating, Namesake, NoWAL, NoWALSource, Replacing, Restarting, Restoring,
		Unlisted, Recovering, Bootstrapping, Archived}
	for _, kind := range slices.AppendSeq(append(waiting, SecondCluster), maps.Keys(kinds)) {
		text := kind.Remedy(m).String()
		hasOwn := slices.Contains([]Kind{Invalid, Unreachable, RecoveryInterrupted, RecoveryCanceled}, kind)
		if !hasOwn && len(kind.Hint(m).Actions()) == 0 {
			t.Errorf("%s has no action", kind)
		}
		for _, unwanted := range []string{"balsa members", "http://", " https://", "'-my", " -my", "{", "%!", `""`} {
			if strings.Contains(text, unwanted) {
				t.Errorf("%s has %q:\n%s", kind, unwanted, text)
			}
		}
		endpoints := "'https://[::2]:2379'"
		if kind == BootstrappedTwice { // the server knows only the second cluster's
			endpoints = "CLIENT-URL-OF-THE-ORIGINAL-CLUSTER"
		}
		if kind.MayNeedReplacement() && !strings.Contains(text, "\n  balsa doctor --endpoints "+endpoints+"\n") {
			t.Errorf("%s does not point to the doctor:\n%s", kind, text)
		}
	}
}

func TestFencedMemberIsNotSentToItsOldCluster(t *testing.T) {
	text := Fenced.Remedy(Member{Endpoints: "http://old:2379"}).String()
	if !strings.Contains(text, "--join CLIENT-URL-OF-THE-NEW-CLUSTER") {
		t.Errorf("got %s", text)
	}
}

// TestJoinKeepsTheAutomaticRestore: that needs --initial-cluster.
func TestJoinKeepsTheAutomaticRestore(t *testing.T) {
	if r := JoinFlags("http://a:1"); !strings.Contains(r.String(), "with --backup-auto-restore, set both") {
		t.Errorf("got %v", r)
	}
}

// TestStepsForServer: the steps change with the text. Those of the cause stay, and the application's go.
func TestStepsForServer(t *testing.T) {
	cause := fmt.Errorf("empty (%w)", remedy.Do(remedy.MountVolume, "mount it").Err())
	inner := New(Lost, cause, remedy.Do(remedy.ReplaceMember, "Call Replace"))
	err := ForServer(New(HalfReplaced, inner, remedy.Do(remedy.Rejoin, "Set Config.Join")), Member{})
	steps := remedy.Of(err)
	if len(steps) != 2 || steps[0].Action != remedy.MountVolume || steps[1].Action != remedy.EnableAutoReplace {
		t.Errorf("got %#v", steps)
	}
	if want := "empty (mount it). Start this server with --auto-replace, which completes it"; err.Error() != want {
		t.Errorf("got %v", err)
	}
}
