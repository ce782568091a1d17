package undo

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"math"
	"os"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/balsa-raft/balsa/internal/store/extsort"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Registry is the default --etcd-prefix of kube-apiserver.
const Registry = "/registry/"

func (o *Options) isKubernetes() bool {
	return o.Namespace != "" || strings.HasPrefix(string(o.Keys.Key)+"/", Registry)
}

// selects reports whether --namespace includes a key of the range.
func (o *Options) selects(key []byte) bool {
	if o.Namespace == "" {
		return true
	}
	namespace, _ := namespaceOf(key)
	return namespace == o.Namespace
}

// addSelected returns a function that adds the selected keys to a spool.
func (o *Options) addSelected(to *spool[kv.KeyValue]) func(*kv.KeyValue) error {
	return func(k *kv.KeyValue) error {
		if !o.selects(k.Key) {
			return nil
		}
		return to.add(k)
	}
}

// namespaceOf returns an object's namespace, or its name if the object is a namespace. The keys are
// PREFIX/[GROUP/]RESOURCE/NAME for cluster-scoped objects, and have the namespace before the name otherwise. Only a
// group has a dot.
func namespaceOf(key []byte) (namespace string, isNamespace bool) {
	switch s := strings.Split(strings.TrimPrefix(string(key), "/"), "/"); {
	case len(s) == 3 && s[1] == "namespaces":
		return s[2], true
	case len(s) >= 4 && !strings.Contains(s[len(s)-3], "."):
		return s[len(s)-2], false
	}
	return "", false
}

// isTerminating reports whether an object has a deletionTimestamp. Kubernetes would delete it again after an undo. It
// is always false for an object that is encrypted at rest.
func isTerminating(value []byte) bool {
	if envelope, ok := bytes.CutPrefix(value, []byte("k8s\x00")); ok {
		const raw, metadata, deletionTimestamp = 2, 1, 9
		return len(protoField(protoField(protoField(envelope, raw), metadata), deletionTimestamp)) > 0
	}
	var object struct {
		Metadata struct{ DeletionTimestamp string }
	}
	return bytes.Contains(value, []byte(`"deletionTimestamp"`)) && json.Unmarshal(value, &object) == nil &&
		object.Metadata.DeletionTimestamp != ""
}

// protoField returns a length-delimited field of a message, or nil.
func protoField(message []byte, want protowire.Number) []byte {
	for len(message) > 0 {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil
		}
		if number == want && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			value, _ := protowire.ConsumeBytes(message[tag:])
			return value
		}
		message = message[size:]
	}
	return nil
}

const sortRunBytes = 16 << 20

// sortByCreation puts owners before their dependents, which the garbage collector would otherwise delete again.
func (u *Undo) sortByCreation() error {
	type whole struct {
		Change
		Current string
	}
	sorter := extsort.New(os.TempDir(), sortRunBytes)
	defer sorter.Close()
	if err := u.plan.each(func(c *Change) error {
		value, err := json.Marshal(whole{*c, c.Current})
		key := binary.BigEndian.AppendUint64(nil, uint64(cmp.Or(c.Created, math.MaxInt64)))
		return cmp.Or(err, spoolError(sorter.Add(key, value)))
	}); err != nil {
		return err
	}
	u.plan.reset()
	return sorter.Merge(func(_, value []byte) error {
		var w whole
		err := json.Unmarshal(value, &w)
		w.Change.Current = w.Current
		return cmp.Or(err, u.plan.add(&w.Change))
	})
}
