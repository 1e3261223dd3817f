// Command release builds a release: archives, deb and rpm packages, images, a Helm chart, SBOMs and checksums. `make dist` runs it.
//
// One commit and one Go toolchain give the same bytes, in any folder and at any time: every time is the commit's, and no mode, owner or path
// comes from the machine. It is a module of its own, so that programs that embed a node do not depend on packaging libraries.
package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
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
	spdxID   = "Apache-2.0"
)

func main() {
	root := flag.String("root", "../..", "the checkout")
	out := flag.String("out", "../../dist", "folder for the results")
	version := flag.String("version", "", "such as v1.2.3; default: the commit's tag, or else its pseudo-version")
	arches := flag.String("arch", "amd64,arm64", "architectures for Linux, by Go's names")
	macs := flag.String("macos", "amd64,arm64", "architectures for macOS; may be empty")
	registry := flag.String("registry", "", "where the images will be published, such as example.org/team; the chart's default")
	dev := flag.Bool("dev", false, "write only images.tar, with both images for this machine's architecture, tagged dev")
	flag.Parse()
	log.SetFlags(0)
	r, err := newRelease(*root, *version)
	if err != nil {
		log.Fatal(err)
	}
	r.registry = *registry
	work, err := os.MkdirTemp("", "chronik-release")
	if err != nil {
		log.Fatal(err)
	}
	var results map[string][]byte
	if *dev {
		results, err = r.devImages(work)
	} else {
		results, err = r.assemble(split(*arches), split(*macs), work)
	}
	if err == nil {
		err = write(*out, results)
	}
	if err := errors.Join(err, os.RemoveAll(work)); err != nil {
		log.Fatal(err)
	}
}

func split(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// assemble returns the files of a release by their names.
func (r release) assemble(arches, macs []string, work string) (map[string][]byte, error) {
	native, err := r.build(runtime.GOOS, runtime.GOARCH, work)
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
		files, bom, err := r.programFiles("linux", arch, work)
		if err != nil {
			return nil, err
		}
		files = append(files, common...)
		name, image := stem+"_linux_"+arch, r.image(arch, files)
		images = append(images, image)
		results[name+".tar.gz"] = gzipped(r.tar(name+"/", files))
		results[name+".docker.tar"], results[name+".cdx.json"] = r.dockerArchive(r.tag(), image), bom
		for format := range packagers {
			results[name+"."+format], err = r.pack(format, arch, files, work)
			if err != nil {
				return nil, fmt.Errorf("%s.%s: %w", name, format, err)
			}
		}
	}
	forMacs := slices.DeleteFunc(common, func(f file) bool { return f.name == "chronik.service" || f.name == "chronik.yaml" })
	for _, arch := range macs {
		files, bom, err := r.programFiles("darwin", arch, work)
		if err != nil {
			return nil, err
		}
		name := stem + "_darwin_" + arch
		results[name+".tar.gz"], results[name+".cdx.json"] = gzipped(r.tar(name+"/", append(files, forMacs...))), bom
	}
	results[stem+".oci.tar"] = r.ociArchive(images)
	results["chronik-"+r.number()+".tgz"], err = r.chart()
	if err != nil {
		return nil, err
	}
	return results, r.ofOperator().addImages(results, arches, work)
}

// programFiles builds the program, and returns it with the license notices, and its SBOM.
func (r release) programFiles(system, arch, work string) (files []file, bom []byte, err error) {
	path, err := r.build(system, arch, work)
	if err != nil {
		return nil, nil, err
	}
	binary, err := os.ReadFile(path)
	if err != nil {
		return nil, nil, err
	}
	parts, err := r.partsOf(path)
	if err != nil {
		return nil, nil, err
	}
	license, err := os.ReadFile(filepath.Join(r.root, "LICENSE"))
	if err != nil {
		return nil, nil, err
	}
	return []file{
		{name: r.program(), installed: "/usr/bin/" + r.program(), program: true, data: binary},
		{name: "THIRD-PARTY-LICENSES", installed: docDir + "THIRD-PARTY-LICENSES", data: r.notices(parts)},
		{name: "LICENSE", installed: docDir + "copyright", data: license},
	}, r.cycloneDX(binary, parts), nil
}

// devImages returns one archive with the two images that the chart of a checkout names.
func (r release) devImages(work string) (map[string][]byte, error) {
	var images []image
	for _, program := range []release{r, r.ofOperator()} {
		files, _, err := program.programFiles("linux", runtime.GOARCH, work)
		if err != nil {
			return nil, err
		}
		images = append(images, program.image(runtime.GOARCH, files))
	}
	return map[string][]byte{"images.tar": r.dockerArchive("dev", images...)}, nil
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
