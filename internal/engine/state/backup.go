package state

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/logmesh/logmesh/codec"
)

// A backup is a text about it, and the pages of a checkpoint, each with its length before it as 4 bytes,
// big-endian. A length of 0 follows, and the root of the tree over all of them.

// Export writes a backup of rows.
func Export(w io.Writer, about []byte, rows Rows, o *Origin) error {
	tree := codec.NewTree()
	write := func(page []byte) error {
		if _, err := w.Write(binary.BigEndian.AppendUint32(nil, uint32(len(page)))); err != nil {
			return err
		}
		_, err := w.Write(page)
		return err
	}
	add := func(_ string, page []byte) error {
		tree.Append(codec.Leaf(page), nil)
		return write(page)
	}
	err := add("", about)
	if err == nil {
		err = eachPage(rows, o, add)
	}
	if err == nil {
		err = write(nil)
	}
	if err != nil {
		return err
	}
	root := tree.Root()
	_, err = w.Write(root[:])
	return err
}

// ErrBackup says that a backup is not what Export wrote.
var ErrBackup = errors.New("the backup is damaged or not complete")

// Import reads a backup. It calls begin with the text, and add for each page, which may keep it. The error is
// ErrBackup if the backup was changed or has no end.
func Import(r io.Reader, begin, add func([]byte) error) error {
	in, tree := bufio.NewReaderSize(r, 1<<20), codec.NewTree()
	for {
		var size [4]byte
		if _, err := io.ReadFull(in, size[:]); err != nil {
			return truncationError(err)
		}
		n := binary.BigEndian.Uint32(size[:])
		if n == 0 {
			break
		}
		if n > codec.MaxBlock {
			return fmt.Errorf("%w: page %d has %d bytes", ErrBackup, tree.Size(), n)
		}
		page := make([]byte, n)
		if _, err := io.ReadFull(in, page); err != nil {
			return truncationError(err)
		}
		tree.Append(codec.Leaf(page), nil)
		do := add
		if tree.Size() == 1 {
			do = begin
		} else if err := EachRow(page, func([]byte, []byte) error { return nil }); err != nil {
			return fmt.Errorf("%w: page %d", ErrBackup, tree.Size()-1)
		}
		if err := do(page); err != nil {
			return err
		}
	}
	var root codec.Hash
	if _, err := io.ReadFull(in, root[:]); err != nil {
		return truncationError(err)
	}
	if root != tree.Root() {
		return fmt.Errorf("%w: its root is %s, that of its pages %s", ErrBackup, root.Short(), tree.Root().Short())
	}
	return nil
}

// truncationError turns the end of the input into ErrBackup.
func truncationError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it ends too early", ErrBackup)
	}
	return err
}
