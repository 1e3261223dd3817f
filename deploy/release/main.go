// Command release builds a release: archives, deb and rpm packages, images, a Helm chart, SBOMs and checksums. `make dist` runs it.
//
// One commit and one Go toolchain give the same bytes, in any folder and at any time: every time is the commit's, and no mode, owner or path
// comes from the machine. It is a module of its own, so that programs that embed a node do not depend on packaging libraries.
package main

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

const (
	summary  = "Kafka-compatible streaming broker whose topics can be searched"
	homepage = "https://github.com/chronik-stream/chronik"
	licence  = "Apache-2.0"
)

func main() {
	root := flag.String("root", "../..", "the checkout")
	out := flag.String("out", "../../dist", "folder for the results")
	version := flag.String("version", "", "such as v1.2.3; default: the commit's tag, or else its pseudo-version")
	arches := flag.String("arch", "amd64,arm64", "architectures, by Go's names")
	flag.Parse()
	log.SetFlags(0)
	r, err := newRelease(*root, *version)
	if err != nil {
		log.Fatal(err)
	}
	results, err := r.assemble(strings.Split(*arches, ","))
	if err == nil {
		err = write(*out, results)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// assemble returns the files of a release by their names.
func (r release) assemble(arches []string) (map[string][]byte, error) {
	work, err := os.MkdirTemp("", "chronik-release")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(work)
	native, err := r.build(runtime.GOARCH, work)
	if err != nil {
		return nil, err
	}
	common, err := r.commonFiles(native)
	if err != nil {
		return nil, err
	}
	results, stem := map[string][]byte{}, "chronik_"+r.number()
	var images []image
	for _, arch := range arches {
		path, err := r.build(arch, work)
		if err != nil {
			return nil, err
		}
		binary, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		parts, err := r.partsOf(path)
		if err != nil {
			return nil, err
		}
		files := append([]file{
			{name: "chronik", installed: "/usr/bin/chronik", program: true, data: binary},
			{name: "THIRD-PARTY-LICENSES", installed: docDir + "THIRD-PARTY-LICENSES", data: r.notices(parts)},
		}, common...)
		name, image := stem+"_linux_"+arch, r.image(arch, files)
		images = append(images, image)
		results[name+".tar.gz"] = gzipped(r.tar(name+"/", files))
		results[name+".docker.tar"] = r.dockerArchive(image)
		results[name+".cdx.json"] = r.cycloneDX(binary, parts)
		for format := range packagers {
			results[name+"."+format], err = r.pack(format, arch, files, work)
			if err != nil {
				return nil, fmt.Errorf("%s.%s: %w", name, format, err)
			}
		}
	}
	results[stem+".oci.tar"] = r.ociArchive(images)
	results["chronik-"+r.number()+".tgz"], err = r.chart()
	if err != nil {
		return nil, err
	}
	return results, r.addOperator(results, arches, work)
}

// write puts the results into dir, and SHA256SUMS last.
func write(dir string, results map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(results)) {
		if err := os.WriteFile(filepath.Join(dir, name), results[name], 0o644); err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(results[name]), name)
	}
	fmt.Print(&sums)
	return os.WriteFile(filepath.Join(dir, "SHA256SUMS"), sums.Bytes(), 0o644)
}
