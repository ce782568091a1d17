package loader

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"filippo.io/age"
)

func TestBackupSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	key, _ := age.GenerateX25519Identity()
	other, _ := age.GenerateX25519Identity()
	os.WriteFile("key", []byte(key.String()), 0o600)
	os.WriteFile("other", []byte(other.String()), 0o600)
	os.Symlink(".", "link")
	os.Mkdir("b", 0o700)
	encrypted := "--backup-url b --backup-auto-restore --backup-recipients " + key.Recipient().String()
	for _, c := range []struct{ args, env, file, want string }{
		{args: "--backup-url ./data2", want: "6h0m0s 168h0m0s"},
		{args: "--backup-url b", want: "depends on the working directory"},
		{args: "--backup-url 10.0.0.5:/export/b", want: "nor an absolute path"},
		{args: "--backup-url my-bucket/prod", want: "or s3://bucket/prefix; backups now go to"},
		{args: "--backup-url $(BACKUP_URL)", want: "nor an absolute path"},
		{args: "--backup-url ~/b", want: "nor an absolute path"},
		{env: "BALSA_BACKUP_URL=b BALSA_BACKUP_RETENTION=1d12h", want: "6h0m0s 36h0m0s"},
		{file: "backup-url: b\nbackup-interval: 30m\nbackup-retention: 2 days", want: "30m0s 48h0m0s"},
		{args: "--backup-url b", file: "name: n", want: "6h0m0s"},
		{args: "--backup-retention 0", want: "at least 1s"},
		{args: "--backup-retention 7", want: "at least 1s"},
		{args: "--backup-interval 1h", want: "no backups are taken"},
		{args: "--backup-auto-restore", want: "set --backup-url"},
		{args: "--backup-url ./data", want: "inside the data directory"},
		{args: "--backup-url ./link/data/b", want: "inside the data directory"},
		{args: "--backup-url s3://id:hunter2@bucket", file: "backup-url: b", want: "contains credentials"},
		{args: encrypted, want: "could not decrypt"},
		{args: encrypted + " --backup-identity-file other", want: "could not decrypt"},
		{args: encrypted + " --backup-identity-file key", want: "6h0m0s"},
	} {
		s, warnings, err := read(t, strings.Fields("--data-dir data "+c.args), strings.Fields(c.env), c.file)
		if err == nil {
			err = s.ConfigureBackup()
		}
		got := fmt.Sprint(warnings, err)
		if err == nil && s.Archive != nil {
			got += fmt.Sprint(s.Archive.FullInterval, s.Archive.Retention)
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
