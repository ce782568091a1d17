package main

import (
	"archive/tar"
	"bytes"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// repository is the image's name after an import. Under a bare "balsa", a host without the image would pull someone
// else's from a public registry.
const repository = "localhost/balsa"

// imageConfig follows etcd's image, so that pods and Compose files written for that one work unchanged:
//
//   - No entrypoint: their command begins with "etcd" or "/usr/local/bin/etcd".
//   - Root: etcd has created their data directory and kubeadm their keys, and only root can read either.
//   - etcd's working directory, and no ETCD_ variables: without --data-dir the data is in ./NAME.etcd, and a member
//     that looked elsewhere would start empty.
//   - No volume, which would hide one that is mounted at /var/lib.
func imageConfig(version string) v1.Config {
	return v1.Config{
		Cmd:          []string{"/usr/local/bin/etcd"},
		User:         "0",
		WorkingDir:   "/var/lib/etcd",
		Env:          []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
		ExposedPorts: map[string]struct{}{"2379/tcp": {}, "2380/tcp": {}},
		Labels: map[string]string{
			"org.opencontainers.image.title":    "Balsa",
			"org.opencontainers.image.version":  version,
			"org.opencontainers.image.source":   "https://github.com/balsa-raft/balsa",
			"org.opencontainers.image.licenses": "Apache-2.0",
		},
	}
}

// writeImage writes an OCI archive with one multi-arch index. It also has a manifest.json with a tag for each
// architecture: Docker's classic image store reads only that.
func writeImage(file, version, docs string, binaries []string) error {
	var index v1.ImageIndex = empty.Index
	var docker tarball.Manifest
	for _, binary := range binaries {
		platform, err := platformOf(binary)
		if err != nil {
			return err
		}
		image, err := newImage(binary, docs, version, platform)
		if err != nil {
			return err
		}
		manifest, err := image.Manifest()
		if err != nil {
			return err
		}
		index = mutate.AppendManifests(index,
			mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: &platform}})
		docker = append(docker, tarball.Descriptor{
			RepoTags: []string{repository + ":" + version + "-" + platform.Architecture},
			Config:   blobPath(manifest.Config), Layers: []string{blobPath(manifest.Layers[0])},
		})
	}
	dir, err := os.MkdirTemp("", "balsa-image")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	named := mutate.IndexAddendum{Add: index, Descriptor: v1.Descriptor{Annotations: map[string]string{
		"org.opencontainers.image.ref.name": version, "io.containerd.image.name": repository + ":" + version,
	}}}
	if _, err := layout.Write(dir, mutate.AppendManifests(empty.Index, named)); err != nil {
		return err
	}
	manifest, err := json.Marshal(docker)
	if err != nil {
		return err
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := errors.Join(addFile(w, "manifest.json", 0o644, manifest), addTree(w, ".", dir), w.Close()); err != nil {
		return err
	}
	return os.WriteFile(file, archive.Bytes(), 0o644)
}

func blobPath(d v1.Descriptor) string { return path.Join("blobs", d.Digest.Algorithm, d.Digest.Hex) }

// platformOf returns the platform that a binary was built for.
func platformOf(binary string) (v1.Platform, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return v1.Platform{}, err
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	if settings["GOOS"] != "linux" || settings["CGO_ENABLED"] != "0" {
		return v1.Platform{}, fmt.Errorf("%s cannot run in the image: use GOOS=linux CGO_ENABLED=0", binary)
	}
	return v1.Platform{OS: "linux", Architecture: settings["GOARCH"]}, nil
}

func newImage(binary, docs, version string, platform v1.Platform) (v1.Image, error) {
	files, err := rootFS(binary, docs)
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(
		func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(files)), nil },
		tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err = mutate.ConfigFile(image, &v1.ConfigFile{
		OS: platform.OS, Architecture: platform.Architecture, RootFS: v1.RootFS{Type: "layers"},
		Config: imageConfig(version),
	})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(image, layer)
}
