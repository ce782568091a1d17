package loader

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestDoubtfulInputIsRejected: each error names the line or the variable.
func TestDoubtfulInputIsRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	const peer = "peer-transport-security:\n"
	for _, c := range []struct{ arg, env, file, want string }{
		{arg: "--backup-retention=3M", want: `--backup-retention "3M" may mean minutes or months`},
		{arg: "--backup-interval=30M", want: "minutes or months"},
		{env: `BALSA_BACKUP_RETENTION="1.5M"`, want: "BALSA_BACKUP_RETENTION"},
		{file: "backup-retention: 3 M", want: "line 1: backup-retention"},
		{file: "backup-retention: 6m", want: "minutes or months"},
		{file: "backup-retention: 36m", want: "minutes or months"},
		{file: "backup-retention: 3m\nbackup-interval: 30m", want: "minutes or months"},
		{file: "auto-compaction-retention: 1M", want: "minutes or months"},
		{file: "backup-retention: 1.095d", want: "thousands"},
		{file: "audit-log: a\naudit-log-bytes: 1.500MB", want: `line 2: audit-log-bytes "1.500MB" may have a decimal`},

		{file: " \n", want: "conf.yml is empty, so the default of backup-retention would delete data"},
		{arg: "--config-file=/dev/null", want: "is empty"},
		{env: "BALSA_BACKUP_RETENTION=", want: "BALSA_BACKUP_RETENTION has no value"},
		{file: "backup-retention:", want: "line 1: backup-retention has no value"},
		{file: "audit-log: a\naudit-log-bytes: ''", want: "line 2: audit-log-bytes has no value"},
		{file: "backup: {retention: 90d}", want: "line 1: backup is not a known setting"},
		{env: "BALSA_BACKUP_RETENTION_DAYS=90", want: "_DAYS is not a known setting, so the default"},

		{file: "backup-retension: 90d", want: "line 1: backup-retension is not a known setting (did you mean"},
		{file: "backup-recipient: age1", want: "backup-recipients?"},
		{env: "BALSA_BACKUP_RECIPIENTS_FILE=a", want: "BALSA_BACKUP_RECIPIENTS?"},
		{env: "ETCD_BACKUP_RETENSION=90d", want: "ETCD_BACKUP_RETENSION is not a known setting"},

		{file: "backup-retention: 90d\nbackup-retention: 1d", want: "line 2: backup-retention conflicts with"},
		{file: "client-cert-auth: true\nclient-cert-auth: false", want: "line 2: client-cert-auth conflicts with"},
		{file: "data-dir: a\ndata-dir: b", want: "remove the earlier one"},
		{file: "data-dir: a\ndata-dir:", want: "line 2: data-dir conflicts with"},
		{file: "name: a\n---\ndata-dir: b", want: "line 2 starts another YAML document"},
		{file: "---\n---\nname: a", want: "line 2 starts another YAML document"},
		{file: "name: a\n---\n---\nbackup-retention: [", want: "line 4"},

		{env: `ETCD_DATA_DIR="/data"`, want: "ETCD_DATA_DIR has quotes that would be part of it: remove them. If " +
			"this member has run with that value, it would then start without its data: first move the files"},
		{env: "BALSA_DATA_DIR=data\r", want: "(U+000D)"},
		{env: `ETCD_NAME='a'`, want: "'a'.balsa"},
		{env: `BALSA_AUDIT_LOG="-"`, want: "BALSA_AUDIT_LOG has quotes"},
		{env: "ETCD_NAME=n2 # note", want: "ETCD_NAME has a comment"},
		{env: "ETCD_NAME=n2# note", want: "has a comment"}, // systemd's reading of "n2" # note
		{env: "ETCD_WAL_DIR=wal\t#note", want: "move the files"},
		{env: "\ufeffETCD_CLIENT_CERT_AUTH=true", want: "ETCD_CLIENT_CERT_AUTH starts with a byte order mark"},
		{file: "data-dir: “/data”", want: "line 1: data-dir has quotes"},
		{file: "log-outputs: „a,b“", want: "line 1: log-outputs has quotes"},
		{file: "host-whitelist: [a, ‘b’]", want: "line 1: host-whitelist has quotes"},
		{file: "data-dir: \u00a0/data", want: "line 1: data-dir starts or ends with white space"},
		{file: "initial-cluster-token: \u00a0a", want: "(U+00A0)"},
		{file: `initial-cluster-token: '"a"'`, want: "keep it as it is, and move it to --initial-cluster-token"},
		{file: "data-dir: /B\ufffdro", want: "line 1: data-dir has the character U+FFFD"},

		{file: "name: a\n\ufeffenable-pprof: true", want: `line 2: "\ufeffenable-pprof" is not the name of a setting`},
		{file: peer + "\u00a0\u00a0cert-file: a", want: `line 2: "\u00a0\u00a0cert-file" is not the name`},
		{file: peer + "  {client-cert-auth:true}", want: `line 2: "client-cert-auth:..." is not the name`},
		{file: peer + "  client-cert-auth:true", want: "line 1: peer-transport-security must be a section"},
		{file: "name:\u00a0a", want: "line 1: expected settings"},
		{file: "name: a\nclient-cert-auth:true\nstore: disk", want: "line 2"},
		{file: "n\x00:\x00 \x00a\x00", want: "line 1 is not valid UTF-8"},
		{file: "name: a\n\nstore: \x1bdisk\n\n", want: "line 3"},
		{file: "name: a\nstore: *b\n", want: "line 2"},
		{file: strings.Repeat("#", ConfigBytesMax+1), want: "has more than 1 MiB"},
		{file: strings.Repeat("name: a\n", keysMax+1), want: "has more than 1000 keys"},
	} {
		args := strings.Fields("--backup-url=/b " + c.arg)
		if _, _, err := read(t, args, []string{c.env}, c.file); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+.80q:\ngot  %v\nwant %s", c.arg+c.env+c.file, err, c.want)
		}
	}
}

func TestClearInputIsAccepted(t *testing.T) {
	t.Chdir(t.TempDir())
	const day = 24 * time.Hour
	for _, c := range []struct {
		args, env, file string
		retention       time.Duration
	}{
		{file: "backup-retention: 3m0s", retention: 3 * time.Minute},
		{file: "backup-retention: 3m\nbackup-interval: 1m", retention: 3 * time.Minute},
		{file: "backup-retention: 1H30M", retention: 90 * time.Minute},
		{file: "auto-compaction-retention: 5m"},
		{env: "BALSA_BACKUP_RETENTION= BALSA_RETENTION=1", file: "backup-retention: 2d", retention: 2 * day},
		{args: "--backup-retention 2d", file: "backup-retention: 3M", retention: 2 * day},
		{args: "--backup-retention 2d", file: "\n", retention: 2 * day},
		{file: "audit-log-bytes:"},
		{env: "ETCD_SNAPSHOT_RETENTION=5 ETCD_BACKUP_URI=a ETCD_BACKUP=true"},
		{file: "# a\n---\nbackup-retention: 90d\n---\n# b\n---\n...\n", retention: 90 * day},
		{file: "backup-retention:\nbackup-retention: 2d\nbackup-retention: 2d", retention: 2 * day},
		{file: "<<: {backup-retention: 1d}\nbackup-retention: 2d", retention: 2 * day},
		{file: "# B\ufffdro, “a”\u00a0\n$schema: “a”\nname: a"},
		{file: "\xff\xfe" + strings.ReplaceAll("backup-retention: 2d\r\n", "", "\x00")[1:], retention: 2 * day},
		{env: `BALSA_AUTH_TOKEN="simple" BALSA_CLOCK_DRIFT="1%" ETCD_INITIAL_CLUSTER_TOKEN="a"`},
		{env: `ETCD_NAME=n#2 BALSA_CLUSTER_NAME=o'neill' ETCD_DATA_DIR=./"data"`},
	} {
		s, _, err := read(t, strings.Fields(`--backup-url "/b" `+c.args), strings.Fields(c.env), c.file)
		if err != nil {
			t.Errorf("%+v: %v", c, err)
		} else if s.Backup.retention != cmp.Or(c.retention, 7*day) || s.Backup.URL != "/b" {
			t.Errorf("%+v: keeps backups for %v, in %s", c, s.Backup.retention, s.Backup.URL)
		}
	}
}
