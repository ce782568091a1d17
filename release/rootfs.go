package main

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// The users are those of etcd's base image. A pod that names one of them must still start.
const (
	passwd = "root:x:0:0:root:/root:/sbin/nologin\nnobody:x:65534:65534:nobody:/nonexistent:/sbin/nologin\n" +
		"nonroot:x:65532:65532:nonroot:/nonexistent:/sbin/nologin\n"
	group = "root:x:0:\nnobody:x:65534:\nnonroot:x:65532:\n"
)

// rootFS returns the image's only layer, as a tar archive. All times are zero, so equal files give an equal digest.
func rootFS(binary, docs string) ([]byte, error) {
	program, err := os.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	for dir := range strings.FieldsSeq(`etc etc/ssl etc/ssl/certs root usr usr/local usr/local/bin usr/share
		usr/share/doc var var/etcd var/lib var/lib/etcd`) {
		err = errors.Join(err, addDir(w, dir, 0o755))
	}
	err = errors.Join(err,
		addDir(w, "tmp", 0o1777),
		// A new volume gets this owner, so a container can run as nonroot.
		w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "var/lib/balsa/", Mode: 0o700, Uid: 65532, Gid: 65532}),
		addFile(w, "etc/passwd", 0o644, []byte(passwd)),
		addFile(w, "etc/group", 0o644, []byte(group)),
		addFile(w, "etc/ssl/certs/ca-certificates.crt", 0o644, caCertificates()),
		addFile(w, "usr/local/bin/balsa", 0o755, program),
		addTree(w, "usr/share/doc/balsa", docs))
	// Health checks and runbooks call etcdctl and etcdutl. Under these names the binary stands in for them.
	for _, name := range []string{"etcd", "etcdctl", "etcdutl"} {
		err = errors.Join(err, w.WriteHeader(&tar.Header{
			Typeflag: tar.TypeSymlink, Name: "usr/local/bin/" + name, Linkname: "balsa", Mode: 0o777,
		}))
	}
	err = errors.Join(err, w.Close())
	return layer.Bytes(), err
}

// caCertificates returns Mozilla's roots in the version that go.mod pins. The build host's may include private ones.
func caCertificates() []byte {
	text := []byte("# From Mozilla's NSS trust store, under the MPL 2.0: https://mozilla.org/MPL/2.0/\n")
	for root := range bundle.Roots() {
		if root.Constraint == nil { // PEM cannot express a distrust date
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}

func addDir(w *tar.Writer, name string, mode int64) error {
	return w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: mode})
}

func addFile(w *tar.Writer, name string, mode int64, content []byte) error {
	if err := w.WriteHeader(&tar.Header{Name: name, Mode: mode, Size: int64(len(content))}); err != nil {
		return err
	}
	_, err := w.Write(content)
	return err
}

// addTree adds the contents of dir under the name prefix. Unlike tar's AddFS, it keeps no owners, modes or times.
func addTree(w *tar.Writer, prefix, dir string) error {
	tree := os.DirFS(dir)
	return fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch target := path.Join(prefix, name); {
		case err != nil, target == ".":
			return err
		case entry.IsDir():
			return addDir(w, target, 0o755)
		default:
			content, err := fs.ReadFile(tree, name)
			if err != nil {
				return err
			}
			return addFile(w, target, 0o644, content)
		}
	})
}
