package parse

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// Lines reads lines of text in the encodings of [usertext.Decode]. The last line need not be
// terminated. Each line is returned as soon as it arrives, because the writer may wait for the
// result before sending the next.
type Lines struct {
	input   *bufio.Reader
	decoded bool     // the encoding has been checked, and input now yields UTF-8
	parts   []string // remaining lines from the last read, which contained CR line endings
}

// NewLines returns a Lines that reads from r.
func NewLines(r io.Reader) *Lines { return &Lines{input: bufio.NewReader(r)} }

// Next returns the next line without its line ending, or [io.EOF] after the last one.
func (l *Lines) Next() (string, error) {
	if !l.decoded {
		l.decoded = true
		if err := l.decodeUTF16(); err != nil {
			return "", err
		}
	}
	if len(l.parts) == 0 {
		line, err := readLine(l.input)
		if err != nil {
			return "", err
		}
		l.parts = strings.Split(line, "\r")
	}
	line := l.parts[0]
	l.parts = l.parts[1:]
	// Concatenated files may have a byte order mark on any line.
	return strings.TrimPrefix(line, "\ufeff"), nil
}

// decodeUTF16 converts the input to UTF-8 if it is UTF-16. It then reads all input at once, which
// is safe because UTF-16 comes only from files, never from a writer that waits for results.
func (l *Lines) decodeUTF16() error {
	start, _ := l.input.Peek(2) // the next read returns any error again
	if !usertext.IsWide(start) {
		return nil
	}
	file, err := ReadData(l.input, "standard input")
	if err != nil {
		return err
	}
	text, err := usertext.Decode(file)
	l.input = bufio.NewReader(strings.NewReader(text))
	return err
}

// readLine reads one line and strips its line ending, if any. It fails beyond lineMax bytes.
func readLine(r *bufio.Reader) (string, error) {
	var b strings.Builder
	for {
		part, err := r.ReadSlice('\n')
		if b.Len()+len(part) > lineMax {
			return "", fmt.Errorf("a line is longer than %d MiB", lineMax>>20)
		}
		b.Write(part)
		switch {
		case err == nil, errors.Is(err, io.EOF) && b.Len() > 0:
			return strings.TrimSuffix(strings.TrimSuffix(b.String(), "\n"), "\r"), nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return "", err
		}
	}
}

// ReadData reads a node's data from r. Errors refer to r by name.
func ReadData(r io.Reader, name string) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, dataMax+1))
	if err == nil && len(data) > dataMax {
		err = fmt.Errorf("%s is larger than %d MiB, far above the node size limit", name, dataMax>>20)
	}
	return data, err
}
