package undo

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/undo"
)

func TestRanges(t *testing.T) {
	t.Parallel()
	f := start(t)
	old := f.write("a=1 p/a=1 p/b=1 p/d=1 p/e= q=1")
	f.write("a=2 -p/a p/b=2 p/c=2 p/d=1 -p/e q=2")
	for args, want := range map[string]string{
		"--prefix p/":                "a=2 p/a=1 p/b=1 p/d=1 p/e= q=2",
		"--prefix=p/ --only-deleted": "a=2 p/a=1 p/b=2 p/c=2 p/d=1 p/e= q=2",
		"p/b":                        "a=2 p/b=1 p/c=2 p/d=1 q=2",
		"-- -x p/b":                  "a=1 p/a=1 p/b=2 p/c=2 p/d=1 q=2",
		"p/c --from-key":             "a=2 p/b=2 p/d=1 p/e= q=1",
	} {
		out := f.undo("--yes --revision " + old + " " + args)
		f.expect(want)
		f.undo("--rev "+old+" "+args, "Nothing to change.")
		f.runPrinted(out)
		f.expect("a=2 p/b=2 p/c=2 p/d=1 q=2")
	}
}

func TestNothingIsWritten(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.write("p\x1b=\x9b\u202e -p")
	for args, want := range map[string]string{
		"--prefix p --rev 2":                 "Error: nothing was changed",
		"--prefix p --rev 2 --dry-run --yes": `"p\x1b"  "\x9b\u202e"`,
		"--prefix p":                         `"p\x1b"`,
		"p --rev 2":                          "add --prefix",
		"":                                   "Error: usage",
		"p --yes":                            "Error: --yes needs",
		"p a --rev 2":                        "Error: the range is empty",
		"p --rev 0":                          "Error: --revision must",
		"p --rev 9": "Error: etcdserver: mvcc: required revision is a future revision: " +
			"the cluster is only at revision 3",
		"p --rev 2 --time now":                 "Error: --revision and --time",
		"p --time 2999-01-01":                  "Error: --time",
		"p --time -1h":                         "Error: the revision at",
		"p --rev 2 --from=":                    "Error: no backup",
		"p --from " + t.TempDir() + "/missing": "Error: --from",
	} {
		f.undo(args, want)
	}
	f.prompt = func() string { return "" }
	f.undo("--prefix p --rev 2", "Error: not confirmed")
	f.compact()
	f.undo("--prefix p --rev 2",
		"Error: etcdserver: mvcc: required revision has been compacted: revision 2 has been compacted", "--from")
	f.expect("")
}

func TestWritesAndCompactionAfterPreview(t *testing.T) {
	t.Parallel()
	f := start(t)
	old := f.write("pa=1 pb=1 pc=1 pd=1 pe=1")
	f.write("-p pb=2 pc=2 pf=2 pg=2")
	f.prompt = func() string {
		f.write("pa=3 pb=3 -pc pd=1 pf=3 -pg ph=3")
		f.compact()
		return "Y"
	}
	f.undo("--prefix p --rev "+old, "Error: did not overwrite 4 keys", `conflict "pc"  (deleted`, "Applied 3 of 7")
	f.expect("pa=3 pb=3 pd=1 pe=1 pf=3 ph=3")
}

func TestLostResponses(t *testing.T) {
	t.Parallel()
	f := start(t)
	old := f.write("pa=1 pb=1")
	now := f.write("-pa pb=2 pc=2")
	f.useLossyProxy(func(r *pb.RangeRequest) {
		if client.Itoa(r.Revision) == now && string(r.Key) != "p" { // halfway through the current state
			f.write("q=1")
			f.compact()
		}
	})
	var got struct {
		Applied int
		Changes []undo.Change
	}
	out := f.undo("--prefix p -y -w json --rev " + old)
	if err := json.Unmarshal([]byte(out), &got); err != nil || got.Applied != 3 || len(got.Changes) != 3 {
		t.Error(out, err)
	}
	f.expect("pa=1 pb=1 q=1")
}

func TestLeases(t *testing.T) {
	t.Parallel()
	f := start(t)
	leases := pb.NewLeaseClient(f.conn)
	for id := range int64(4) {
		must(leases.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: id + 1, TTL: 3600}))
	}
	old := f.write("p/expired=@2 p/expiring=@3 p/leader=a@1 p/live=@1 p/lock/1=@1")
	f.write("-p p/leader=b@4 p/lock/4=@4")
	must(leases.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: 2}))
	f.prompt = func() string {
		must(leases.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: 3}))
		return "yes"
	}
	out := f.undo("--prefix p --rev "+old, "4 skipped", `"p/expiring"  (its lease has expired)`)
	f.expect("p/leader=b@4 p/live=@1 p/lock/4=@4")
	f.runPrinted(out)
	f.expect("p/leader=b@4 p/lock/4=@4")
	f.undo("--prefix p -y --include-leased --rev " + old)
	f.expect("p/leader=a@1 p/live=@1 p/lock/1=@1")
}

func TestListDeletes(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.write("px=1 -px pa=1 pb=1")
	f.compact()
	f.undo("--prefix p", "no deletes", "before revision 5 is compacted")
	f.write("-p" + strings.Repeat(" pc=1 -pc", undo.DeletesMax+1) + " pd=1")
	f.runPrinted(f.undo("--prefix p", "2 keys", "2 older deletes"))
	f.expect("pa=1 pb=1 pd=1")
}

func TestBurstOfDeletes(t *testing.T) {
	t.Parallel()
	f := start(t)
	var puts, deletes []string
	for i := range 2 * undo.DeletesMax {
		puts, deletes = append(puts, fmt.Sprintf("p%02d=1", i)), append(deletes, fmt.Sprintf("-p%02d px=1 -px", i))
	}
	f.write(strings.Join(slices.Concat(puts, deletes), " "))
	f.runPrinted(f.undo("--prefix p", "40 keys"))
	f.expect(strings.Join(puts, " "))

	f.write("-p qa=1 qb=1 -qa qb=2 -qb") // no revision has both last values
	f.runPrinted(f.undo("--prefix q"))
	f.expect("qb=2")
}

func TestDeletedNamespace(t *testing.T) {
	t.Parallel()
	f := start(t)
	const (
		namespace, owner, pod = "/registry/namespaces/shop", "/registry/replicasets/shop/web", "/registry/pods/shop/web"
		other, clusterScoped  = "/registry/pods/other/shop", "/registry/example.com/shop/a"
		terminatingJSON       = `={"metadata":{"deletionTimestamp":"2026-01-02T15:04:05Z"}}`
		terminatingProto      = "=k8s\x00\x12\x06\x0a\x04\x4a\x02\x08\x01"
	)
	f.write(strings.Join([]string{namespace + "=1", owner + "=1", pod + "=1", other + "=1", clusterScoped + "=1"}, " "))
	must(f.kv.Put(t.Context(), &pb.PutRequest{Key: []byte(namespace), Value: []byte(terminatingProto[1:])}))
	late := f.write(pod + terminatingJSON + " -" + other + " -" + clusterScoped)
	f.write("-" + owner + " -" + pod + " -" + namespace)

	f.undo("--namespace shop --dry-run --revision "+late, "already deleting 2 objects")
	f.undo("--namespace shop/", "Error: --namespace")
	list := f.undo("--prefix /registry/", "3 keys", "--revision 6 --namespace shop")
	plan := f.undo("--namespace shop --dry-run --revision 6")
	offsets := []int{0, strings.Index(plan, namespace), strings.Index(plan, owner), strings.Index(plan, pod)}
	if !slices.IsSorted(offsets) {
		t.Errorf("an object comes before its owner:\n%s", plan)
	}
	f.runPrinted(list)
	f.expect(namespace + "=1 " + pod + "=1 " + owner + "=1")
}

func TestTime(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.undo("p") // the server takes its first sample now at the latest
	for pause := time.Millisecond; pause < time.Minute; pause *= 4 {
		want := f.write("p=1 p=2")
		time.Sleep(pause)
		at := time.Now().Format(time.RFC3339Nano)
		later := f.write("p=3")
		switch out := f.undo("p -y --time " + at); {
		case strings.Contains(out, "to revision "+want+" "):
			f.expect("p=2")
			return
		case strings.Contains(out, "to revision "+later+" "), !strings.Contains(out, "Warning: the revision at"):
			t.Fatal(out)
		}
	}
	t.Fatal("the server takes no samples in the background")
}

func TestSnapshot(t *testing.T) {
	t.Parallel()
	f, other := start(t), start(t)
	f.write("a=1 p=1 p=2")
	file := filepath.Join(t.TempDir(), "backup.db")
	must(backup.Save(t.Context(), f.conn, file, nil))
	f.write("-p")
	f.compact()
	args := "p -y --from " + file
	if out := f.undo(args); strings.Contains(out, "Warning") {
		t.Error(out)
	}
	f.expect("a=1 p=2")
	f.undo(args+" --rev 5", "Error: the backup has only revisions 1 to 4")
	f.write("-a")
	if out := f.undo(args + " --rev 3"); strings.Contains(out, "Warning") { // no key is left to compare
		t.Error(out)
	}
	f.expect("p=1")

	other.undo(args, "Error: the backup is from another cluster", "only at 1")
	other.write("a=2 b=1 b=2 -b")
	other.compact()
	other.undo(args, "Error: the backup is from another cluster", `key "a"`)
	other.undo(args+" --allow-foreign", "Warning: the backup is from another cluster")
	other.expect("a=2 p=2")
}

// TestSnapshotOfTwin: one script has filled two clusters with the same ID, so their keys do not tell them apart.
func TestSnapshotOfTwin(t *testing.T) {
	t.Parallel()
	staging, production := start(t), start(t)
	staging.write("p=staging schema=1")
	production.write("p=first schema=1 p=production")
	production.compact()
	file := filepath.Join(t.TempDir(), "staging.db")
	must(backup.Save(t.Context(), staging.conn, file, nil))
	production.undo("p -y --from "+file, "Error: the backup is from another cluster", "--allow-foreign")
	production.expect("p=production schema=1")
}

// TestBackupWithoutOrigin: for a file such as etcd's, only the cluster's history is proof.
func TestBackupWithoutOrigin(t *testing.T) {
	t.Parallel()
	f := start(t)
	f.write("a=1 p=1 q=1")
	saved, file := filepath.Join(t.TempDir(), "saved.db"), filepath.Join(t.TempDir(), "bare.db")
	must(backup.Save(t.Context(), f.conn, saved, nil))
	store, _, err := backup.Read(saved, backup.Options{})
	if err := errors.Join(err, offline.WriteBackup(store, file)); err != nil {
		t.Fatal(err)
	}
	f.write("-p")
	args := "p -y --from " + file
	f.undo(args)
	f.expect("a=1 p=1 q=1")

	f.write("-p")
	f.compact()
	f.undo(args, "Error: the backup may be from another cluster", "--allow-foreign")
	f.undo(args+" --allow-foreign", "Warning: the backup may be from another cluster")
	f.expect("a=1 p=1 q=1")

	other := start(t) // it has the revision, but never had p
	other.write("a=1 b=1 -b")
	other.undo(args, "Error: the backup may be from another cluster")
}

func TestWithoutTemporaryDirectory(t *testing.T) {
	f := start(t)
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	const keys = "/registry/namespaces/shop=1 /registry/pods/shop/a=2"
	revision := f.write(keys)
	for _, selection := range []string{"--prefix /registry/", "--namespace shop"} {
		f.write("-/registry/")
		f.undo(selection + " --yes --revision " + revision)
		f.expect(keys)
	}
}
