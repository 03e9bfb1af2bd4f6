package cli

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// syncTree makes all files below a directory durable. One sync of their file system is much faster than one of each file.
func syncTree(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd()))), f.Close())
}
