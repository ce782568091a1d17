package balsatest

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node/codec"
)

// Release describes the commands of an application's previous release. Keep a copy of their type, Old, in the test.
type Release[Old any] struct {
	// Command generates a random command of that release. It is required.
	Command func(*rand.Rand) Old
	// Version is the release's CommandVersion. Zero means 1.
	Version int
	// Codec is the release's codec for commands. Nil means the default.
	Codec balsa.Codec[Old]
}

// upgradeCommands is how many commands Upgrade tries in each direction.
const upgradeCommands = 1000

// Upgrade tests that the state machine m can share a log with the previous release, as it must in a rolling upgrade.
// command is as for StateMachine. Upgrade applies no command, and does not close m. It checks that:
//
//   - the previous release decodes each new command without loss, unless m is a balsa.VersionedStateMachine that gives
//     the command a newer version;
//   - m decodes each command of the previous release.
func Upgrade[Old, C, R any](t *testing.T, m balsa.StateMachine[C, R], command func(*rand.Rand) C, old Release[Old]) {
	t.Helper()
	if err := checkUpgrade(m, command, old); err != nil {
		t.Error(err)
	}
}

func checkUpgrade[Old, C, R any](m balsa.StateMachine[C, R], command func(*rand.Rand) C, old Release[Old]) error {
	if old.Command == nil {
		return errors.New("set Release.Command")
	}
	if err := balsa.CheckStateMachine(m); err != nil {
		return err
	}
	if old.Codec == nil {
		old.Codec = balsa.CodecFor[Old]()
	}
	current, _ := balsa.CodecsFor(m)
	versioned, isVersioned := m.(balsa.VersionedStateMachine[C])
	r := rand.New(rand.NewPCG(0, 0))
	for range upgradeCommands {
		o := old.Command(r)
		if _, err := convert(o, old.Codec, current); err != nil {
			return fmt.Errorf("this release cannot decode the previous one's command %s: %w\nAn upgraded member would "+
				"stop at its own log", show(o), err)
		}
		c := command(r)
		if isVersioned && versioned.VersionOf(c) > max(1, old.Version) {
			continue
		}
		if err := checkOldDecoding(c, current, old.Codec); err != nil {
			return fmt.Errorf("the previous release cannot apply the command %s: %w\nIts members would stop or "+
				"diverge. Give the command a new version: see balsa.VersionedStateMachine", show(c), err)
		}
	}
	return nil
}

// checkOldDecoding passes a command to the previous release and back, because a custom codec loses values silently.
func checkOldDecoding[Old, C any](c C, current balsa.Codec[C], old balsa.Codec[Old]) error {
	o, err := convert(c, current, old)
	if err != nil {
		return err
	}
	back, err := convert(o, old, current)
	if err != nil {
		return err
	}
	sent, errSent := current.Append(nil, c)
	returned, errReturned := current.Append(nil, back)
	if err := errors.Join(errSent, errReturned); err != nil || bytes.Equal(sent, returned) {
		return err
	}
	direct, err := current.Decode(sent) // unlike c, it lacks the fields that are never encoded
	if lost := codec.Diff(direct, back); err == nil && lost != "" {
		return errors.New(lost)
	}
	return err
}

// convert encodes a command with one release's codec, and decodes it with the other's.
func convert[From, To any](c From, from balsa.Codec[From], to balsa.Codec[To]) (converted To, err error) {
	b, err := from.Append(nil, c)
	if err != nil {
		return converted, err
	}
	return to.Decode(b)
}
