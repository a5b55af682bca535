package export

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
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
	return l.Node()
}

// strictly rejects unknown fields, which are typos or come from a newer release. It also rejects
// invalid UTF-8 and unpaired surrogates, because replacing them would change the data.
var strictly = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true), jsontext.AllowInvalidUTF8(false))

// decodeStrictly decodes one JSON object.
func decodeStrictly(line []byte, v any) error {
	line = bytes.TrimRightFunc(line, unicode.IsSpace)
	err := jsonv2.Unmarshal(line, v, strictly)
	if err == nil {
		return nil
	}
	at, mistake, ok := parse.JSONMistake(string(line))
	if !ok {
		return explainType(err)
	}
	if _, _, otherwise := parse.JSONMistake(string(line), jsontext.AllowInvalidUTF8(true)); !otherwise && line[at] == '\\' {
		mistake = `half of a surrogate pair, such as \ud800, is not valid text; use "base64" for binary data`
	}
	return &placedError{at, mistake}
}

// explainType rewords the error for valid JSON with a type or field that does not fit a node.
func explainType(err error) error {
	if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return corrupt
	}
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case !ok:
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	case mismatch.Field == "":
		return fmt.Errorf("a node is an object {…}, not %s", mismatch.Value)
	}
	field, _, _ := strings.Cut(mismatch.Field, ".") // an array index may follow
	return fmt.Errorf("%q cannot be a %s", field, mismatch.Value)
}
