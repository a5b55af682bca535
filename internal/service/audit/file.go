package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rs/zerolog"
)

// keep is the number of rotated files to keep.
const keep = 5

// file is the current log file.
type file struct {
	name string
	size int64 // size in bytes at which the file is rotated
	log  zerolog.Logger

	open    *os.File // if nil, the file is opened before the next write
	written int64    // current size of the file
	stuck   bool     // the last rotation failed
}

// write appends lines to the file, and returns how many bytes were written.
func (f *file) write(lines []byte) (int, error) {
	if f.open != nil && f.moved() {
		f.open.Close() // nothing is buffered, so the error does not matter
		f.open = nil
	}
	if f.open == nil {
		if err := f.append(); err != nil {
			return 0, err
		}
	}
	if len(lines) == 0 {
		return 0, nil
	}
	if f.written > 0 && f.written+int64(len(lines)) > f.size && f.rotate() {
		if err := f.append(); err != nil {
			return 0, err
		}
	}
	n, err := f.open.Write(lines)
	f.written += int64(n)
	return n, err
}

// moved reports whether another program, such as logrotate, has moved or deleted the file.
func (f *file) moved() bool {
	ours, err := f.open.Stat()
	if err != nil {
		return true
	}
	there, err := os.Stat(f.name)
	return err != nil || !os.SameFile(ours, there)
}

// CheckFile returns an error if the named file cannot be written as [Config].File. It leaves the
// file and its directory unchanged.
func CheckFile(name string) error {
	_, err := os.Stat(name)
	exists := !errors.Is(err, fs.ErrNotExist)
	if exists {
		open, err := openRegular(name, 0)
		if err != nil {
			return err
		}
		if err := open.Close(); err != nil {
			return err
		}
	}
	// Opening succeeds on a full disk, so also write to a temporary file.
	try, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".check-")
	switch {
	case err != nil && exists:
		return nil // the directory need not be writable
	case err != nil:
		// Unwrap the error, so that the message omits the temporary file's name.
		return fmt.Errorf("%s cannot be created: %w", name, errors.Unwrap(err))
	}
	if _, err = try.WriteString("\n"); err != nil {
		err = fmt.Errorf("%s cannot grow: %w", name, errors.Unwrap(err))
	}
	return errors.Join(err, try.Close(), os.Remove(try.Name()))
}

// openRegular opens a regular file for appending, with the given additional flags.
func openRegular(name string, flags int) (*os.File, error) {
	// Check the file's type first, because opening a pipe could block forever.
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	return os.OpenFile(name, os.O_RDWR|os.O_APPEND|flags, 0o600)
}

// append opens the file for appending. If a killed process left an incomplete last line, append
// terminates it with a newline.
func (f *file) append() error {
	open, err := openRegular(f.name, os.O_CREATE)
	if err != nil {
		return err
	}
	info, err := open.Stat()
	if err != nil {
		return errors.Join(err, open.Close())
	}
	f.open, f.written = open, info.Size()
	last := []byte{'\n'}
	if f.written > 0 {
		if _, err = open.ReadAt(last, f.written-1); err == nil && last[0] != '\n' {
			_, err = open.WriteString("\n")
		}
	}
	return err
}

// rotate renames FILE to FILE.1, FILE.1 to FILE.2, and so on, and closes the file. If that fails,
// it returns false and the current file stays in use.
func (f *file) rotate() bool {
	var err error
	for i := keep - 1; i >= 0 && err == nil; i-- {
		if err = os.Rename(f.numbered(i), f.numbered(i+1)); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		if !f.stuck {
			f.log.Warn().Err(err).Msg("cannot rotate the audit log; it will exceed its size limit")
		}
		f.stuck = true
		return false
	}
	f.stuck = false
	f.open.Close() // nothing is buffered, so the error does not matter
	f.open = nil
	return true
}

// numbered returns the name of the ith rotated file, or of the current file if i is 0.
func (f *file) numbered(i int) string {
	if i == 0 {
		return f.name
	}
	return fmt.Sprintf("%s.%d", f.name, i)
}

func (f *file) close() error {
	if f.open == nil {
		return nil
	}
	return errors.Join(f.open.Sync(), f.open.Close())
}
