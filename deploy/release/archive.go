package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

// files has contents by their names, with slashes. It has no owners, modes or times: these differ between machines.
type files map[string][]byte

func (f files) names() []string { return slices.Sorted(maps.Keys(f)) }

// read adds the file at path under a name.
func (f files) read(name, path string) (err error) {
	f[name], err = os.ReadFile(path)
	return err
}

// checksums returns the lines that sha256sum --check reads.
func (f files) checksums() (lines []byte) {
	for _, name := range f.names() {
		lines = fmt.Appendf(lines, "%x  %s\n", sha256.Sum256(f[name]), name)
	}
	return lines
}

// pack returns the name and the bytes of an archive. Its files are in one folder, and have the given time.
func (f files) pack(number, target string, at time.Time) (name string, data []byte, err error) {
	folder := "logmesh-" + number + "-" + strings.ReplaceAll(target, "/", "-")
	write, ending := f.writeTar, ".tar.gz"
	if isWindows(target) {
		write, ending = f.writeZip, ".zip"
	}
	var packed bytes.Buffer
	err = write(&packed, folder, at.UTC())
	return folder + ending, packed.Bytes(), err
}

func modeOf(name string) fs.FileMode {
	if strings.TrimSuffix(name, ".exe") == "logmesh" {
		return 0o755
	}
	return 0o644
}

func (f files) writeTar(to io.Writer, folder string, at time.Time) error {
	compressed := gzip.NewWriter(to)
	w := tar.NewWriter(compressed)
	for _, name := range f.names() {
		header := tar.Header{Name: folder + "/" + name, Size: int64(len(f[name])), Mode: int64(modeOf(name)), ModTime: at}
		if err := w.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := w.Write(f[name]); err != nil {
			return err
		}
	}
	return errors.Join(w.Close(), compressed.Close())
}

func (f files) writeZip(to io.Writer, folder string, at time.Time) error {
	w := zip.NewWriter(to)
	for _, name := range f.names() {
		header := zip.FileHeader{Name: folder + "/" + name, Method: zip.Deflate, Modified: at}
		header.SetMode(modeOf(name))
		file, err := w.CreateHeader(&header)
		if err != nil {
			return err
		}
		if _, err := file.Write(f[name]); err != nil {
			return err
		}
	}
	return w.Close()
}
