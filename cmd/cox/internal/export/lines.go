package export

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/internal/base/jsonerr"
)

// A placedError is an error at a byte offset in a value.
type placedError struct {
	at      int
	mistake string
}

func (e *placedError) Error() string { return e.mistake }

// eachLine calls visit with each non-blank line and its offset.
func eachLine(s *source, visit func(line []byte, at int64) error) error {
	in := bufio.NewReaderSize(io.NewSectionReader(s.SectionReader, 0, s.Size()), 64<<10)
	var line []byte
	for at := int64(0); ; {
		part, err := in.ReadSlice('\n')
		line = append(line, part...)
		switch {
		case len(line) > valueMax:
			return fmt.Errorf("%s: the line is longer than %d MiB", s.position(at), valueMax>>20)
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil && !errors.Is(err, io.EOF):
			return err
		}
		if len(bytes.TrimSpace(line)) > 0 {
			if err := visit(line, at); err != nil {
				return err
			}
		}
		if err != nil {
			return nil
		}
		at += int64(len(line))
		line = line[:0]
	}
}

// decodeLine decodes a line of an export.
func decodeLine(line []byte) (Node, error) {
	var l Line
	if err := decodeStrictly(line, &l); err != nil {
		if h := new(Header); json.Unmarshal(bytes.TrimPrefix(line, []byte(byteOrderMark)), h) == nil && h.Version > 0 {
			err = errors.New("a second export starts here; import each one separately")
		}
		return Node{}, err
	}
	if halves(line, l.Path, l.Data) {
		return Node{}, errors.New(`half of a surrogate pair, such as \ud800, is not valid text; use "base64" for binary data`)
	}
	return l.Node()
}

// decodeStrictly decodes one JSON object. It rejects unknown fields, which are typos or come from a
// newer release.
func decodeStrictly(line []byte, v any) error {
	if !utf8.Valid(line) {
		at := firstInvalid(line)
		return &placedError{at, fmt.Sprintf("0x%02X is not UTF-8 text: save the file as UTF-8", line[at])}
	}
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	err := d.Decode(v)
	if err == nil && len(bytes.TrimSpace(line[d.InputOffset():])) == 0 {
		return nil
	}
	var whole json.RawMessage
	if at, mistake, ok := parse.JSONMistake(string(line), json.Unmarshal(line, &whole)); ok {
		return &placedError{at, mistake}
	}
	return explainType(err, v)
}

// firstInvalid returns the index of the first invalid UTF-8 byte in line, which must contain one.
func firstInvalid(line []byte) int {
	for i := 0; ; {
		r, size := utf8.DecodeRune(line[i:])
		if r == utf8.RuneError && size == 1 {
			return i
		}
		i += size
	}
}

// explainType rewords the error for valid JSON with a type or field that does not fit v.
func explainType(err error, v any) error {
	err = jsonerr.Mismatch(err, v)
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case !ok:
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	case mismatch.Field == "":
		return fmt.Errorf("a node is an object {…}, not %s", mismatch.Value)
	}
	return fmt.Errorf("%q cannot be a %s", mismatch.Field, mismatch.Value)
}

// halves reports whether a string in line contains an unpaired surrogate. Package json replaces
// those with U+FFFD, which would change the data.
func halves(line []byte, decoded ...string) bool {
	const replacement = "\ufffd"
	n := 0
	for _, text := range decoded {
		n += strings.Count(text, replacement)
	}
	return n > 0 && n > bytes.Count(line, []byte(replacement))+bytes.Count(bytes.ToLower(line), []byte(`\ufffd`))
}
