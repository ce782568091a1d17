package helm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/pages"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// notInImage are the manual's commands that TestImage omits, because they need etcd's own programs.
var notInImage = []string{"balsa migrate check", "balsa migrate rollback"}

// TestImage runs the manual's commands on the image's files, under the restrictions of each file in deploy.
func TestImage(t *testing.T) {
	image := buildImage(t)
	rendered := mustTool(t, nil, "helm", "template", "balsa", chart, "--set", "image.repository=balsa",
		"--show-only", "templates/statefulset.yaml")
	for name, box := range map[string]sandbox{
		"chart":   image.inPod(t, writeFile(t, "chart.yaml", rendered)),
		"plain":   image.inPod(t, deployDir+"/kubernetes/statefulset.yaml"),
		"kubeadm": image.inPod(t, kubeadmDir+"/etcd.yaml"),
		"compose": image.inCompose(t),
		"systemd": image.inUnit(t),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newOperator(t, box)
			o.operate()
			o.backUpAndUndo()
			o.recoverCluster()
			o.restore()
			o.checkCoverage()
		})
	}
}

func (o *operator) operate() {
	for n := 1; n <= 3; n++ {
		o.serve(n, "server --name n1")
	}
	o.run("version", "status", "top", "certs init", "move-leader", "members priority n1", "members add")
	o.exec(o.line("record") + " --duration 1s")
	o.run("replay")
	o.serve(4, "server --name n4")
	o.run("members promote", "members voters n1", "members --endpoints", "members remove n4")
	// A loaded host has findings, which set the exit code.
	o.try(o.line("doctor --bundle"))
	readFile(o.t, o.path(o.workingDir, "balsa-bundle.tar.gz"))
	bundle, _ := o.try("balsa doctor --bundle -")
	mustRun(o.t, "tar", "-tzf", writeFile(o.t, "bundle", bundle))
}

func (o *operator) backUpAndUndo() {
	o.exec("balsa put /registry/namespaces/shop kept")
	o.exec("balsa put /app/key kept")
	revision := findAll(`"revision":(\d+)`, o.exec(o.line("get k")))[0]
	o.run("snapshot save", "snapshot status", "backup now", "backup verify")
	o.exec("etcdctl snapshot save etcd.db --endpoints 10.0.0.1:2379")
	history := findAll(`\b([0-9a-f]{16})\b`, o.exec(o.line("backup list")))[0]
	zone, err := time.LoadLocation(containerZone)
	check(o.t, err)
	now := time.Now().In(zone).Format("2006-01-02T15:04:05.000")
	o.examples = append(o.examples, "1041", revision, "7421", revision, `--time "3m ago"`, "--revision "+revision,
		`"2h ago"`, now, "2026-03-02T14:05:00Z", now, "5b1f0c7e9a3d4468", history)
	o.snapshot = o.exec("balsa snapshot save -")
	for _, undo := range []string{"--namespace", "--prefix /app/ --rev", "--prefix /app/ --from s3",
		"--prefix /app/ --from backup.db"} {
		o.exec("balsa del --prefix /")
		o.exec(o.line("undo "+undo) + " --yes")
		o.wantKept()
	}
	o.run("compact")
}

func (o *operator) recoverCluster() {
	o.servers[3].Kill()
	o.run("members update", "members replace")
	o.exec("balsa members remove http://10.0.0.3:2380")
	o.examples = append(o.examples, "--dead n2,n3", "--dead n2")
	o.servers[2].Kill()
	o.servers[1].Kill()
	o.examples = append(o.examples, "salvaged.db", "/tmp/salvaged.db") // it is rejected inside the data directory
	o.run("data check", "data salvage", "recover report", "recover plan")
	o.run("recover apply", "recover abort", "recover report", "recover plan", "recover apply")
	o.serve(1, "server --name n1")
	o.wantKept()
	o.run("user add root", "user add app", "role add", "role grant-permission", "user grant-role", "auth enable")
	o.servers[1].Kill()
}

func (o *operator) restore() {
	// The working directory may be the data directory, which a restore needs empty.
	check(o.t, os.WriteFile(o.path("/tmp", "backup.db"), []byte(o.snapshot), 0o600))
	o.examples = append(o.examples, "backup.db", "/tmp/backup.db",
		",n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380", "")
	for _, restore := range []string{"snapshot restore backup.db", "backup restore"} {
		check(o.t, os.RemoveAll(o.path(o.dataDir)))
		check(o.t, os.Mkdir(o.path(o.dataDir), 0o700))
		o.run("backup promote", restore)
		o.serve(1, "server --name n1")
		o.wantKept()
		o.servers[1].Kill()
	}
}

// containerZone is TZ in the containers, which have no zoneinfo files.
const containerZone = "Asia/Tokyo"

// operator has a container for each of the manual's hosts n1 to n4, and runs commands in that of n1.
type operator struct {
	sandbox
	t        *testing.T
	manual   []string        // its balsa commands
	used     map[string]bool // by commandName
	examples []string        // pairs of a text in the manual and its replacement
	subnet   string
	snapshot string
	roots    [5]string
	bwrap    [5][]string
	servers  [5]*proctest.Process
}

func newOperator(t *testing.T, box sandbox) *operator {
	o := &operator{sandbox: box, t: t, used: map[string]bool{}, subnet: reserveSubnet(t)}
	o.examples = []string{"10.0.0.", o.subnet, "/var/lib/balsa", box.dataDir, "s3://backups/prod", "file:///bucket"}
	bucket := t.TempDir()
	for n := 1; n <= 4; n++ {
		o.roots[n] = t.TempDir()
		o.bwrap[n] = box.create(t, o.roots[n], bucket)
	}
	blocks, err := pages.Read("../../..")
	check(t, err)
	for _, b := range blocks {
		if b.Language == "sh" && strings.HasPrefix(b.Page, "docs/operate/") {
			o.manual = append(o.manual, findAll(`^ *(balsa [^#\n]+)`, strings.ReplaceAll(b.Text, "\\\n", ""))...)
		}
	}
	return o
}

func (o *operator) path(names ...string) string {
	return filepath.Join(o.roots[1], filepath.Join(names...))
}

// commandName returns "balsa", and up to two following words.
func commandName(line string) string {
	return findAll(`^(balsa(?: [a-z][a-z-]+){0,2}) `, line+" ")[0]
}

// line returns the manual's first command whose arguments have this prefix.
func (o *operator) line(prefix string) string {
	o.t.Helper()
	i := slices.IndexFunc(o.manual, func(line string) bool { return strings.HasPrefix(line, "balsa "+prefix) })
	if i < 0 {
		o.t.Fatalf(`the manual has no "balsa %s": update the test`, prefix)
	}
	o.used[commandName(o.manual[i])] = true
	return o.manual[i]
}

func (o *operator) checkCoverage() {
	for _, line := range o.manual {
		if name := commandName(line); name != "balsa" && !o.used[name] && !slices.Contains(notInImage, name) {
			o.t.Errorf("%q is in the manual: run it in TestImage", name)
		}
	}
}

func (o *operator) command(ctx context.Context, n int, line string, env ...string) *exec.Cmd {
	args := slices.Concat(o.bwrap[n], []string{"--setenv", "TZ", containerZone}, env,
		strings.Fields(ports.Replace(strings.NewReplacer(o.examples...).Replace(line))))
	return command(ctx, nil, "bwrap", args...)
}

func (o *operator) serve(n int, prefix string) {
	own, others, _ := strings.Cut(o.line(prefix), "--initial-cluster ")
	if others != "" {
		own = strings.NewReplacer("n1", fmt.Sprint("n", n), ".1:", fmt.Sprint(".", n, ":")).Replace(own)
		own += "--initial-cluster " + others
	}
	own += " --backup-url s3://backups/prod --bcrypt-cost 4" + o.serverFlags
	o.servers[n] = proctest.Start(o.t, o.command(context.Background(), n, own))
}

// try returns the standard output of a command.
func (o *operator) try(line string) (string, error) {
	var stderr strings.Builder
	ctx, cancel := context.WithTimeout(o.t.Context(), timeout)
	defer cancel()
	cmd := o.command(ctx, 1, line, "--setenv", "BALSA_ENDPOINTS", ports.Replace(o.subnet+"1:2379"))
	cmd.Stdin, cmd.Stderr = strings.NewReader("password\n"), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w\n%s%s", err, out, &stderr)
	}
	return string(out), err
}

// exec retries, because the cluster may briefly have no leader.
func (o *operator) exec(line string) (out string) {
	o.t.Helper()
	await(o.t, line, func() (err error) {
		out, err = o.try(line)
		return err
	})
	return out
}

func (o *operator) run(prefixes ...string) {
	o.t.Helper()
	for _, prefix := range prefixes {
		o.exec(o.line(prefix))
	}
}

func (o *operator) wantKept() {
	o.t.Helper()
	if got := o.exec("balsa get --prefix /"); !strings.Contains(got, "kept") {
		o.t.Fatalf("the cluster has %q", got)
	}
}
