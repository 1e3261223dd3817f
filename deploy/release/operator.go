package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

const (
	operatorDir = "deploy/operator"
	chartDir    = "deploy/chart"
)

// addOperator adds the operator's images and SBOMs to the results.
func (r release) addOperator(results map[string][]byte, arches []string, work string) error {
	license, err := os.ReadFile(filepath.Join(r.root, "LICENSE"))
	if err != nil {
		return err
	}
	r.operator, r.root = true, filepath.Join(r.root, operatorDir)
	stem := r.program() + "_" + r.number()
	var images []image
	for _, arch := range arches {
		path, err := r.build(arch, work)
		if err != nil {
			return err
		}
		binary, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		parts, err := r.partsOf(path)
		if err != nil {
			return err
		}
		name, image := stem+"_linux_"+arch, r.image(arch, []file{
			{name: r.program(), program: true, data: binary},
			{name: "THIRD-PARTY-LICENSES", installed: docDir, data: r.notices(parts)},
			{name: "LICENSE", installed: docDir, data: license},
		})
		images = append(images, image)
		results[name+".docker.tar"], results[name+".cdx.json"] = r.dockerArchive(image), r.cycloneDX(binary, parts)
	}
	results[stem+".oci.tar"] = r.ociArchive(images)
	return nil
}

// chart returns what `helm package` would, with the release's version and time.
func (r release) chart() ([]byte, error) {
	const placeholder = "# `make dist` replaces these two.\nversion: 0.0.0-dev\nappVersion: dev\n"
	var files []file
	dir := os.DirFS(filepath.Join(r.root, chartDir))
	err := fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(dir, name)
		if err == nil && name == "Chart.yaml" {
			if !bytes.Contains(data, []byte(placeholder)) {
				return fmt.Errorf("%s/Chart.yaml lacks %q", chartDir, placeholder)
			}
			data = bytes.Replace(data, []byte(placeholder), fmt.Appendf(nil, "version: %s\nappVersion: %s\n", r.number(), r.tag()), 1)
		}
		files = append(files, file{name: name, data: data})
		return err
	})
	return gzipped(r.tar("chronik/", files)), err
}
