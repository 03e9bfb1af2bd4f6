// Package support writes an archive with data for the analysis of a node's problems. It
// contains no secrets.
package support

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// Archive is a gzipped tar of files in one directory. A function removes secrets from
// all files. A file that cannot be read is listed with the reason and is no failure,
// because the node may have any kind of fault.
type Archive struct {
	dir     string
	now     time.Time
	redact  func(string) string
	zip     *gzip.Writer
	tar     *tar.Writer
	listing strings.Builder
}

// New starts an archive on w with files in the directory dir.
func New(w io.Writer, dir string, now time.Time, redact func(string) string) *Archive {
	zip := gzip.NewWriter(w)
	return &Archive{dir: dir, now: now, redact: redact, zip: zip, tar: tar.NewWriter(zip)}
}

// Add adds a file, or the reason why it is missing. The content is []byte, or a value that is
// written as JSON. Add fails only if the archive cannot be written.
func (a *Archive) Add(name string, content any, err error) error {
	text, ready := content.([]byte)
	if !ready && err == nil {
		text, err = json.MarshalIndent(content, "", "  ")
		text = append(text, '\n')
	}
	if err != nil {
		fmt.Fprintf(&a.listing, "%-16s  missing: %s\n", name, a.redact(err.Error()))
		return nil
	}
	clean := a.redact(string(text))
	fmt.Fprintf(&a.listing, "%-16s  %d bytes\n", name, len(clean))
	return a.write(name, clean)
}

// Close ends the archive with a list of its files.
func (a *Archive) Close() error {
	about := fmt.Sprintf("What `logmesh support` found on %s. Keys, tokens and tickets were taken out.\n\n%s", a.now.UTC().Format(time.RFC3339), a.listing.String())
	return errors.Join(a.write("README.txt", about), a.tar.Close(), a.zip.Close())
}

func (a *Archive) write(name, content string) error {
	h := &tar.Header{Name: a.dir + "/" + name, Mode: 0o600, Size: int64(len(content)), ModTime: a.now, Format: tar.FormatPAX}
	if err := a.tar.WriteHeader(h); err != nil {
		return err
	}
	_, err := io.WriteString(a.tar, content)
	return err
}
