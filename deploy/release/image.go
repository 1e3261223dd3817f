package main

import (
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
)

// imageUser owns /data and runs the node.
const imageUser = 65532

var schema = specs.Versioned{SchemaVersion: 2}

// container is the runtime configuration of an image. Health checks are Docker's extension of the standard.
type container struct {
	oci.ImageConfig
	Healthcheck healthcheck `json:",omitzero"`
}

type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
}

// container returns the same configuration as the Dockerfile. TestImageRunsAsTheDockerfileSays compares the two.
func (r release) container() container {
	c := container{
		oci.ImageConfig{
			User:         fmt.Sprint(imageUser, ":", imageUser),
			ExposedPorts: map[string]struct{}{"9092/tcp": {}, "9093/tcp": {}, "7946/tcp": {}, "7946/udp": {}, "6092/tcp": {}},
			Volumes:      map[string]struct{}{"/data": {}},
			Entrypoint:   []string{"/chronik"},
			Cmd:          strings.Fields("serve --data-dir /data --container"),
			Labels: map[string]string{
				oci.AnnotationTitle: r.program(), oci.AnnotationDescription: summary, oci.AnnotationSource: homepage, oci.AnnotationLicenses: spdxID,
				oci.AnnotationVersion: r.version, oci.AnnotationRevision: r.commit,
			},
		},
		healthcheck{Test: []string{"CMD", "/chronik", "health"}, Interval: 5 * time.Second, Timeout: 3 * time.Second, StartPeriod: 30 * time.Second},
	}
	if r.operator {
		c.Labels[oci.AnnotationDescription] = "Kubernetes operator for Chronik"
		return container{ImageConfig: oci.ImageConfig{User: c.User, Entrypoint: []string{"/" + r.program()}, Labels: c.Labels}}
	}
	return c
}

// blob is a part of an image, which is named by its hash.
type blob struct {
	oci.Descriptor
	file
}

func newBlob(mediaType string, data []byte) blob {
	hash := digest.FromBytes(data)
	return blob{
		oci.Descriptor{MediaType: mediaType, Digest: hash, Size: int64(len(data))},
		file{name: path.Join(oci.ImageBlobsDir, hash.Algorithm().String(), hash.Encoded()), data: data},
	}
}

// image is the image for one architecture.
type image struct {
	name                    string
	manifest, config, layer blob
}

// image holds the program and the licenses of files, and for a node an empty /data.
func (r release) image(arch string, files []file) (i image) {
	i.name = r.program()
	var root []file
	if !r.operator {
		root = append(root, file{name: "data/", owner: imageUser})
	}
	for _, f := range files {
		if f.program || strings.HasPrefix(f.installed, docDir) {
			root = append(root, f)
		}
	}
	layer, platform := r.tar("", root), oci.Platform{OS: "linux", Architecture: arch}
	i.layer = newBlob(oci.MediaTypeImageLayerGzip, gzipped(layer))
	i.config = newBlob(oci.MediaTypeImageConfig, asJSON(struct {
		oci.Image
		Config container `json:"config"`
	}{
		oci.Image{
			Created: &r.time, Platform: platform, History: []oci.History{{Created: &r.time, CreatedBy: "make dist"}},
			RootFS: oci.RootFS{Type: "layers", DiffIDs: []digest.Digest{digest.FromBytes(layer)}},
		},
		r.container(),
	}))
	i.manifest = newBlob(oci.MediaTypeImageManifest, asJSON(oci.Manifest{
		Versioned: schema, MediaType: oci.MediaTypeImageManifest, Config: i.config.Descriptor, Layers: []oci.Descriptor{i.layer.Descriptor},
	}))
	i.manifest.Platform = &platform
	return i
}

// tag returns the version in a form that is valid as an image tag.
func (r release) tag() string { return strings.ReplaceAll(r.version, "+", "-") }

// ociArchive is one image for all architectures, to be copied to a registry.
func (r release) ociArchive(images []image) []byte {
	index := func(manifests ...oci.Descriptor) []byte {
		return asJSON(oci.Index{Versioned: schema, MediaType: oci.MediaTypeImageIndex, Manifests: manifests})
	}
	files := []file{{name: oci.ImageLayoutFile, data: asJSON(oci.ImageLayout{Version: oci.ImageLayoutVersion})}}
	var manifests []oci.Descriptor
	for _, i := range images {
		files = append(files, i.manifest.file, i.config.file, i.layer.file)
		manifests = append(manifests, i.manifest.Descriptor)
	}
	all := newBlob(oci.MediaTypeImageIndex, index(manifests...))
	all.Annotations = map[string]string{oci.AnnotationRefName: r.tag()}
	return r.tar("", append(files, all.file, file{name: oci.ImageIndexFile, data: index(all.Descriptor)}))
}

// dockerArchive is for `docker load`, whose older releases know neither the OCI layout nor several architectures.
func (r release) dockerArchive(tag string, images ...image) []byte {
	var files []file
	var manifest []map[string]any
	for _, i := range images {
		files = append(files, i.config.file, i.layer.file)
		manifest = append(manifest, map[string]any{"Config": i.config.name, "Layers": []string{i.layer.name}, "RepoTags": []string{i.name + ":" + tag}})
	}
	return r.tar("", append(files, file{name: "manifest.json", data: asJSON(manifest)}))
}
