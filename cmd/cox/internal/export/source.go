package export

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// A source provides random access to a file's text, as UTF-8 without a byte order mark.
type source struct {
	*io.SectionReader
	file      *os.File // the underlying file; nil if the text is in memory
	temporary bool     // close removes the file

	window   []byte // buffer holding the bytes that peek last read
	windowAt int64
}

// peek returns n bytes at offset at. They are valid until the next call. As long as successive
// calls move forward through the file, it reads ahead to save system calls.
func (s *source) peek(at int64, n int) ([]byte, error) {
	skip := at - s.windowAt
	if skip >= 0 && skip+int64(n) <= int64(len(s.window)) {
		return s.window[skip:][:n], nil
	}
	size := n
	if skip >= 0 && skip < int64(len(s.window))+readAheadBytes {
		size += readAheadBytes
	}
	s.window = slices.Grow(s.window[:0], size)[:size]
	read, err := s.ReadAt(s.window, at)
	s.window, s.windowAt = s.window[:read], at
	if read < n {
		return nil, err
	}
	return s.window[:n], nil
}

// newSource returns a source that reads in. A regular file is read in place; any other input is
// copied first.
func newSource(in io.Reader) (*source, error) {
	s := &source{}
	if file, ok := in.(*os.File); ok {
		info, err := file.Stat()
		if err != nil {
			return nil, err
		}
		if info.Mode().IsRegular() {
			s.file, s.SectionReader = file, io.NewSectionReader(file, 0, info.Size())
		}
	}
	var err error
	if s.file == nil {
		err = s.copy(in)
	}
	if err == nil {
		err = s.decode()
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// copy copies in to a temporary file, or to memory if there is no writable temporary directory.
func (s *source) copy(in io.Reader) (err error) {
	if s.file, err = os.CreateTemp("", "cox-import-*"); err != nil {
		data, err := io.ReadAll(in)
		s.SectionReader = io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
		return err
	}
	s.temporary = true
	size, err := io.Copy(s.file, in)
	s.SectionReader = io.NewSectionReader(s.file, 0, size)
	return err
}

// close closes the file, and removes it if it is temporary.
func (s *source) close() {
	if s.file == nil {
		return
	}
	_ = s.file.Close() // there are no writes to lose
	if s.temporary {
		// If this fails, the system cleans up the temporary directory later.
		_ = os.Remove(s.file.Name())
	}
}

// An etcd snapshot is a bbolt database, which is recognized by the bytes boltMagic at offset
// boltMagicAt.
const boltMagic, boltMagicAt = "\xed\xda\x0c\xed", 16

const byteOrderMark = "\ufeff"

// decode skips a byte order mark. It converts UTF-16, which PowerShell uses for redirected output,
// and CR line endings.
func (s *source) decode() error {
	start := make([]byte, startBytes)
	n, err := s.ReadAt(start, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	start = start[:n]
	switch {
	case bytes.Index(start, []byte(boltMagic)) == boltMagicAt:
		return errors.New(`this is an etcd snapshot; restore it in etcd, and import the output of "etcdctl get --prefix -w json"`)
	case usertext.IsWide(start), bytes.IndexByte(start, '\r') >= 0 && bytes.IndexByte(start, '\n') < 0:
		return s.convert()
	case bytes.HasPrefix(start, []byte(byteOrderMark)):
		s.SectionReader = io.NewSectionReader(s.SectionReader, int64(len(byteOrderMark)), s.Size()-int64(len(byteOrderMark)))
	}
	return nil
}

// convert replaces the text with an in-memory copy in UTF-8 with LF line endings.
func (s *source) convert() error {
	if s.Size() > convertMax {
		return fmt.Errorf("a file larger than %d MiB must be UTF-8 with LF or CRLF line endings", convertMax>>20)
	}
	saved, err := io.ReadAll(io.NewSectionReader(s.SectionReader, 0, s.Size()))
	if err != nil {
		return err
	}
	text, err := usertext.Decode(saved)
	s.SectionReader = io.NewSectionReader(strings.NewReader(text), 0, int64(len(text)))
	return err
}

// skipMarks returns the offset after any byte order marks and white space at an offset.
func (s *source) skipMarks(at int64) int64 {
	in := bufio.NewReaderSize(io.NewSectionReader(s.SectionReader, at, s.Size()-at), 64)
	for {
		r, size, err := in.ReadRune()
		if err != nil || !strings.ContainsRune(byteOrderMark+" \t\r\n", r) {
			return at // the caller's next read returns any error again
		}
		at += int64(size)
	}
}

// position returns the line and column of the byte at offset at, both counted from 1.
func (s *source) position(at int64) string {
	line, column := 1, 1
	for in := bufio.NewReader(io.NewSectionReader(s.SectionReader, 0, at)); ; {
		switch b, err := in.ReadByte(); {
		case err != nil:
			return fmt.Sprintf("line %d, column %d", line, column)
		case b == '\n':
			line, column = line+1, 1
		case utf8.RuneStart(b):
			column++
		}
	}
}
