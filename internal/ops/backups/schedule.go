package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Config configures a Schedule.
type Config struct {
	Dir   string
	Group string
	Every time.Duration
	Keep  int
	Log   func() codec.LogID // of the group; zero: not known yet
	// Write writes a confirmed backup. ctx limits the wait for its beginning.
	Write  func(ctx context.Context, w io.Writer) error
	Logger *slog.Logger
}

// Schedule writes a backup into a directory at an interval, and deletes the oldest ones. The files are its only memory:
// their names have the group, a serial number, the time and the log id. The number orders them, because clocks may be
// wrong. The methods of a nil Schedule do nothing.
type Schedule struct {
	cfg     Config
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	last   string    // name of the last good backup; empty: there is none
	at     time.Time // when it began, or else the schedule; it has a monotonic reading
	failed error     // of the last attempt
}

const (
	// waitTime limits the wait of an attempt for a leader, and for this node to catch up.
	waitTime = time.Minute
	// The pause after a failure doubles from firstRetry to lastRetry.
	firstRetry = time.Second
	lastRetry  = 5 * time.Minute
)

// NewSchedule makes the directory if it is missing.
func NewSchedule(cfg Config) (*Schedule, error) {
	dir, err := filepath.Abs(cfg.Dir) // the process may change its directory
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("the directory for backups: %w", err)
	}
	cfg.Dir = dir
	s := &Schedule{cfg: cfg, at: time.Now()}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// Start begins to write backups in the background.
func (s *Schedule) Start() {
	if s != nil {
		s.findLast()
		s.running.Go(s.run)
	}
}

// Stop gives up a backup that is being written, and returns when that is deleted.
func (s *Schedule) Stop() {
	if s != nil {
		s.cancel()
		s.running.Wait()
	}
}

// Status returns the state of the schedule, or nil.
func (s *Schedule) Status() *status.Backups {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &status.Backups{Dir: s.cfg.Dir, Every: s.cfg.Every, Last: s.last, Age: time.Since(s.at)}
	if s.failed != nil {
		b.Error = s.failed.Error()
	}
	return b
}

// findLast continues the schedule of an earlier process. It ignores a backup from the future, whose age is not known.
func (s *Schedule) findLast() {
	files, _, _ := s.list(s.cfg.Log()) // the first attempt reports the error
	if len(files) == 0 {
		return
	}
	last, now := files[len(files)-1], time.Now()
	if age := now.Sub(last.time); age >= 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.last, s.at = last.name, now.Add(-age)
	}
}

func (s *Schedule) run() {
	var wait, retry time.Duration
	if b := s.Status(); b.Last != "" {
		wait = b.Every - b.Age
	}
	for {
		select {
		case <-time.After(wait):
		case <-s.ctx.Done():
			return
		}
		began := time.Now()
		name, err := s.write(began)
		if s.ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		if s.failed = err; err == nil {
			s.last, s.at = name, began
		}
		s.mu.Unlock()
		if err == nil {
			took := time.Since(began)
			wait, retry = max(s.cfg.Every-took, took), 0 // a slow disk gets a pause
			continue
		}
		if retry > 0 { // the first attempt of a new node comes before it has joined
			s.cfg.Logger.Warn("a scheduled backup has failed; trying again", "dir", s.cfg.Dir, "err", err)
		}
		retry = min(max(2*retry, firstRetry), lastRetry, s.cfg.Every)
		wait = retry
	}
}

// write writes one backup, and then deletes the oldest ones.
func (s *Schedule) write(now time.Time) (name string, err error) {
	log := s.cfg.Log()
	if log.IsZero() {
		return "", errors.New("this node has not found the group yet")
	}
	files, number, err := s.list(log)
	if err != nil {
		return "", err
	}
	name = fmt.Sprintf("%s-%06d-%s-%x.backup", s.prefix(), number+1, now.UTC().Format(timeFormat), log[:4])
	ctx, cancel := context.WithTimeout(s.ctx, waitTime)
	defer cancel()
	size, err := WriteFile(filepath.Join(s.cfg.Dir, name), func(w io.Writer) error {
		return s.cfg.Write(ctx, stoppable{s.ctx, w})
	}, new(struct{}), nil)
	if err != nil {
		return "", err
	}
	s.cfg.Logger.Info("a scheduled backup is written", "dir", s.cfg.Dir, "file", name, "bytes", size)
	for _, old := range files[:max(0, len(files)+1-s.cfg.Keep)] {
		if err := os.Remove(filepath.Join(s.cfg.Dir, old.name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			s.cfg.Logger.Warn("an old backup is not deleted", "err", err)
		}
	}
	return name, nil
}

// stoppable is a writer that fails when a context has ended.
type stoppable struct {
	ctx context.Context
	to  io.Writer
}

func (w stoppable) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}

const timeFormat = "20060102T150405Z"

var (
	unportable = regexp.MustCompile(`[^A-Za-z0-9_-]`)
	scheduled  = regexp.MustCompile(`^(.+)-([0-9]{6,})-([0-9]{8}T[0-9]{6}Z)-([0-9a-f]{8})\.backup$`)
)

// prefix returns the group's name as the files have it.
func (s *Schedule) prefix() string { return unportable.ReplaceAllString(s.cfg.Group, "_") }

// file is a scheduled backup.
type file struct {
	name   string
	number int
	time   time.Time
}

// list returns the backups of a log, oldest first, and the highest number among those of all the group's logs.
func (s *Schedule) list(log codec.LogID) (files []file, highest int, err error) {
	entries, err := os.ReadDir(s.cfg.Dir)
	for _, e := range entries {
		parts := scheduled.FindStringSubmatch(e.Name())
		if parts == nil || parts[1] != s.prefix() || !e.Type().IsRegular() {
			continue
		}
		number, numberErr := strconv.Atoi(parts[2])
		at, timeErr := time.Parse(timeFormat, parts[3])
		if numberErr != nil || timeErr != nil {
			continue
		}
		if highest = max(highest, number); parts[4] == fmt.Sprintf("%x", log[:4]) {
			files = append(files, file{e.Name(), number, at})
		}
	}
	slices.SortStableFunc(files, func(a, b file) int { return cmp.Compare(a.number, b.number) })
	return files, highest, err
}
