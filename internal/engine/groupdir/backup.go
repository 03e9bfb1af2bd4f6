package groupdir

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// backupHead is the first line of a backup. A text about it as JSON and the state follow.
const backupHead = "logmesh backup 1\n"

const (
	sealTime  = 10 * time.Second // how long Backup waits for a block to be sealed
	sealRetry = 20 * time.Millisecond
)

// Backup writes the state as it is now. about returns a description of it, which ReadBackup returns. An error
// before that call means that nothing was written.
func (m *Member) Backup(ctx context.Context, w io.Writer, about func(*state.View) any) error {
	ctx, cancel := context.WithTimeout(ctx, sealTime)
	defer cancel()
	for {
		view, err := m.State.View()
		if err != nil {
			return err
		}
		origin, err := OriginOf(m.Ledger, view.At)
		if err == nil {
			err = export(w, about(view), view, origin)
			view.Close()
			return err
		}
		view.Close()
		if !errors.Is(err, codec.ErrUnavailable) || ctx.Err() != nil {
			return err
		}
		time.Sleep(sealRetry) // the state is a moment ahead of the log's blocks
	}
}

func export(w io.Writer, about any, rows state.Rows, o *state.Origin) error {
	text, err := json.Marshal(about)
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(w, BackupBuffer)
	if _, err := out.WriteString(backupHead); err != nil {
		return err
	}
	if err := state.Export(out, text, rows, o); err != nil {
		return err
	}
	return out.Flush()
}

// BackupBuffer is the size of a bufio.Reader from which ReadBackup takes no more than the backup.
const BackupBuffer = 1 << 20

// ErrNoBackup says that the input does not begin like a backup.
var ErrNoBackup = errors.New("this is no backup of a logmesh group, or one of another version: give the file as `logmesh backup` wrote it, not compressed")

// ReadBackup reads a whole backup and checks it. It stores the description in about and calls begin, and then add
// for each page.
func ReadBackup(r io.Reader, about any, begin func() error, add func(page []byte) error) error {
	in := bufio.NewReaderSize(r, BackupBuffer)
	head, err := in.Peek(len(backupHead))
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return err
	case len(head) == 0:
		return fmt.Errorf("%w: it is empty", state.ErrBackup)
	case string(head) != backupHead:
		return ErrNoBackup
	}
	_, _ = in.Discard(len(backupHead)) // it was read
	return state.Import(in, func(text []byte) error {
		if json.Unmarshal(text, about) != nil {
			return state.ErrBackup
		}
		return begin()
	}, add)
}

// Describe stores the description of a backup in about. It needs only the first bytes, and does not check them.
func Describe(beginning []byte, about any) error {
	described := errors.New("described")
	err := ReadBackup(bytes.NewReader(beginning), about, func() error { return described }, nil)
	if errors.Is(err, described) {
		return nil
	}
	return err
}
