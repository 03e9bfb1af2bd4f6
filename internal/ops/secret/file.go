// Package secret reads and writes files that only the user of this process should be able to read:
// keys and tokens. It also takes secrets out of messages.
package secret

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/shell"
)

// ExposedError says that others can read a secret.
type ExposedError struct {
	Path string
	Mode fs.FileMode
}

func (e *ExposedError) Error() string { return e.What() + "; mend: " + e.Mend() }

// What returns the problem without its remedy.
func (e *ExposedError) What() string {
	return fmt.Sprintf("%s can be read by others (mode %04o)", e.Path, e.Mode.Perm())
}

// Mend returns the remedy.
func (e *ExposedError) Mend() string {
	return fmt.Sprintf("chmod 600 %s; a secret that Kubernetes mounts needs defaultMode: 0440 and the pod an fsGroup", shell.Path(e.Path))
}

// ReadFile returns the text of a secret without white space around it. It reads at most limit
// bytes. It refuses a file that others can read with an *ExposedError.
//
// A group may read a file that belongs to root. This is how Kubernetes gives a secret to a
// pod with an fsGroup, and systemd a credential to a service. Links are followed.
func ReadFile(path string, limit int64) (string, error) {
	content, exposed, err := ReadMaybeSecret(path, limit)
	if exposed != nil {
		return "", exposed
	}
	return content, err
}

// ReadMaybeSecret is ReadFile for a file whose content decides whether it is a secret. If others can read the file,
// it returns the text, and the error to report for a secret.
func ReadMaybeSecret(path string, limit int64) (content string, ifSecret *ExposedError, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", nil, err
	}
	defer f.Close() //nolint:errcheck // the file is only read
	info, err := f.Stat()
	if err != nil {
		return "", nil, err
	}
	if info.IsDir() {
		return "", nil, fmt.Errorf("%s is a directory, not a file with a secret", path)
	}
	if exposed(info) {
		ifSecret = &ExposedError{path, info.Mode()}
	}
	data, err := io.ReadAll(io.LimitReader(text.NewReader(f), limit))
	if err != nil {
		return "", ifSecret, fmt.Errorf("%s, %w", path, err)
	}
	return strings.TrimSpace(string(data)), ifSecret, nil
}

// WriteNewFile writes a secret to a new file and syncs the file and its directory. The
// error is fs.ErrExist if the file exists. After another error there is no file.
func WriteNewFile(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close(), database.SyncDir(nil, filepath.Dir(path))); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// Tighten takes away the access of a group to a secret that this program made. Kubernetes
// gives it to all files of a volume when it mounts the volume for a pod with an fsGroup.
// Tighten does not touch a file that everybody can read: ReadFile refuses that.
func Tighten(path string) error {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() || !exposed(info) || info.Mode()&0o007 != 0 {
		return nil //nolint:nilerr // ReadFile returns the error
	}
	return os.Chmod(path, 0o600)
}
