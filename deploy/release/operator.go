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

// ofOperator returns the same release of the operator.
func (r release) ofOperator() release {
	r.operator = true
	return r
}

// addImages adds the program's images and SBOMs to the results.
func (r release) addImages(results map[string][]byte, arches []string, work string) error {
	stem := r.program() + "_" + r.number()
	var images []image
	for _, arch := range arches {
		files, bom, err := r.programFiles("linux", arch, work)
		if err != nil {
			return err
		}
		name, image := stem+"_linux_"+arch, r.image(arch, files)
		images = append(images, image)
		results[name+".docker.tar"], results[name+".cdx.json"] = r.dockerArchive(r.tag(), image), bom
	}
	results[stem+".oci.tar"] = r.ociArchive(images)
	return nil
}

// chart returns what `helm package` would, with the release's version, registry and time.
func (r release) chart() ([]byte, error) {
	edits := map[string][2]string{
		"Chart.yaml": {
			"# `make dist` replaces these two.\nversion: 0.0.0-dev\nappVersion: dev\n",
			fmt.Sprintf("version: %s\nappVersion: %s\n", r.number(), r.tag()),
		},
		"values.yaml": {"\nregistry: \"\"\n", fmt.Sprintf("\nregistry: %q\n", r.registry)},
	}
	var files []file
	dir := os.DirFS(filepath.Join(r.root, chartDir))
	err := fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(dir, name)
		if edit, ok := edits[name]; ok && err == nil {
			if !bytes.Contains(data, []byte(edit[0])) {
				return fmt.Errorf("%s/%s lacks %q", chartDir, name, edit[0])
			}
			data = bytes.Replace(data, []byte(edit[0]), []byte(edit[1]), 1)
		}
		files = append(files, file{name: name, data: data})
		return err
	})
	return gzipped(r.tar("chronik/", files)), err
}
