package kv

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

func raise(typ AlarmType, member uint64) Command {
	return Command{Alarm: &AlarmRequest{Alarm: Alarm{typ, member}}}
}

func disarm(typ AlarmType, member uint64) Command {
	return Command{Alarm: &AlarmRequest{Alarm: Alarm{typ, member}, Off: true}}
}

func quotaRaises(member uint64) Command {
	return Command{Alarm: &AlarmRequest{Alarm: Alarm{AlarmNoSpace, member}, Quota: true}}
}

func quotaDisarms(member uint64) Command {
	return Command{Alarm: &AlarmRequest{Alarm: Alarm{AlarmNoSpace, member}, Off: true, Quota: true}}
}

// TestAlarmsReject tries each kind of command under each alarm, and again after it is disarmed.
func TestAlarmsReject(t *testing.T) {
	nested := func(o Op) Command {
		return Command{Txn: &TxnRequest{Compare: []Compare{{Key: []byte("a")}},
			Failure: []Op{{Txn: &TxnRequest{Success: []Op{o}}}}}}
	}
	for _, test := range []struct {
		name           string
		command        Command
		full, corrupts error
	}{
		{"put", put("a", "1"), ErrNoSpace, ErrCorrupt},
		{"txn with a put", Command{Txn: &TxnRequest{Failure: []Op{putOp("a", "1")}}}, ErrNoSpace, ErrCorrupt},
		{"txn with a put further down", nested(putOp("a", "1")), ErrNoSpace, ErrCorrupt},
		{"txn with a delete further down", nested(Op{DeleteRange: &DeleteRangeRequest{Key: []byte("a")}}), nil,
			ErrCorrupt},
		{"grant", grant(2, 60), ErrNoSpace, ErrCorrupt},
		{"delete", del("a"), nil, ErrCorrupt},
		{"compact", Command{Compact: &CompactRequest{Revision: 2}}, nil, ErrCorrupt},
		{"revoke", revoke(1), nil, ErrCorrupt},
		{"keep", claimLessor(1, 1, 0), nil, nil},
		{"publish", Command{Publish: &MemberAttributes{ID: 1}}, nil, nil},
		{"forget", Command{Forget: &ForgetMember{ID: 1}}, nil, nil},
	} {
		for alarm, want := range map[AlarmType]error{AlarmNoSpace: test.full, AlarmCorrupt: test.corrupts} {
			s := storeOf(put("a", "0"), put("b", "0"), grant(1, 60), raise(alarm, 7))
			before := s.Hash()
			got := applyOne(s, test.command)
			if !errors.Is(got.Err, want) || want != nil && (got != Response{Err: want} || s.Hash() != before) {
				t.Errorf("%s under alarm %d: %+v, want %v", test.name, alarm, got, want)
			}
			applyOne(s, disarm(alarm, 7))
			if got := applyOne(s, test.command).Err; want != nil && got != nil {
				t.Errorf("%s after alarm %d is disarmed: %v", test.name, alarm, got)
			}
		}
	}
}

// TestAlarmCauses: an alarm is active as long as it has a cause. An operator can disarm it whatever its causes are.
func TestAlarmCauses(t *testing.T) {
	full := Alarm{AlarmNoSpace, 7}
	for _, test := range []struct {
		log         []Command
		on, byQuota bool
	}{
		{[]Command{raise(AlarmNoSpace, 7)}, true, false},
		{[]Command{quotaRaises(7)}, true, true},
		{[]Command{quotaRaises(7), quotaDisarms(7)}, false, false},
		{[]Command{raise(AlarmNoSpace, 7), quotaDisarms(7)}, true, false},
		{[]Command{raise(AlarmNoSpace, 7), quotaRaises(7), quotaDisarms(7)}, true, false},
		{[]Command{raise(AlarmNoSpace, 7), quotaRaises(7), disarm(AlarmNoSpace, 7)}, false, false},
		{[]Command{quotaRaises(7), quotaDisarms(8), disarm(AlarmNoSpace, 8), disarm(AlarmCorrupt, 7)}, true, true},
	} {
		for name, s := range map[string]*Store{"applied": storeOf(test.log...),
			"restored": restored(t, snapshotOf(t, storeOf(test.log...)))} {
			if slices.Contains(s.Alarms(), full) != test.on || slices.Contains(s.QuotaAlarms(), 7) != test.byQuota {
				t.Errorf("%s: after %s the alarms are %v, the quotas' %v",
					name, show(test.log), s.Alarms(), s.QuotaAlarms())
			}
			for _, c := range []Command{raise(AlarmNoSpace, 7), disarm(AlarmNoSpace, 7),
				quotaRaises(7), quotaDisarms(7)} {
				again := restored(t, snapshotOf(t, s))
				is, before := again.AlarmIs(*c.Alarm), fmt.Sprint(again.alarms.active)
				if applyOne(again, c); is != (fmt.Sprint(again.alarms.active) == before) {
					t.Errorf("%s: after %s AlarmIs(%+v) is wrong: %v", name, show(test.log), *c.Alarm, is)
				}
			}
		}
	}
}

// TestAlarmsAreBounded: alarms for nonexistent member IDs cannot exhaust memory, and each alarm can still be disarmed.
func TestAlarmsAreBounded(t *testing.T) {
	s := newStore()
	for i := range uint64(alarmsMax) {
		if err := applyOne(s, raise(AlarmNoSpace, i)).Err; err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		command Command
		want    error
	}{{raise(AlarmNoSpace, alarmsMax), ErrTooManyAlarms}, {raise(AlarmNoSpace, 5), nil}, {disarm(AlarmNoSpace, 5), nil},
		{raise(AlarmNoSpace, alarmsMax), nil}} {
		if err := applyOne(s, test.command).Err; err != test.want || len(s.Alarms()) > alarmsMax {
			t.Errorf("%+v: %v, want %v; %d alarms", *test.command.Alarm, err, test.want, len(s.Alarms()))
		}
	}
	restored(t, snapshotOf(t, s))
}
