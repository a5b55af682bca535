package export

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
)

// documents reads a sequence of etcd responses or Consul exports, up to the end of the input.
type documents struct {
	source *source
	in     *jsontext.Decoder // decodes the current document, through Read
	start  int64             // offset of the current document
	next   int64             // offset of the next byte for Read
	limit  int64             // offset at which Read fails, so that no value exceeds valueMax
	visit  func(value []byte, at int64) error

	previous etcdPage
}

// etcdPage summarizes one range response.
type etcdPage struct {
	count       *int64 // keys in the requested range, including those beyond the limit
	more        bool
	keys        int64
	first, last json.RawMessage
}

// eachKey calls visit with the JSON value and offset of every key in the file.
func (f *File) eachKey(form form, visit func(value []byte, at int64) error) error {
	s := f.source
	d := &documents{source: s, visit: visit}
	switch err := d.read(form); {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New(s.position(s.Size()) + ": the file is truncated")
	case errors.Is(err, errValueTooLong):
		return fmt.Errorf("after %s: %w", s.position(d.offset()), errValueTooLong)
	case err != nil:
		if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
			err = syntax.Err
		}
		return fmt.Errorf("after %s: %w", s.position(d.offset()), err)
	}
	return nil
}

func (d *documents) read(f form) error {
	for end := int64(0); ; end = d.offset() {
		d.start = d.source.skipMarks(end) // each of several concatenated files may have one
		d.next, d.in = d.start, jsontext.NewDecoder(d, lenient...)
		token, err := d.decoder().ReadToken()
		switch {
		case err == io.EOF && d.previous.more:
			return errors.New(`incomplete etcd export ("more":true); export without --limit, or append the remaining pages`)
		case err == io.EOF:
			return nil
		case f == formEtcd && token.Kind() == '{':
			err = d.readEtcd()
		case f == formConsul && token.Kind() == '[':
			err = d.readKeys(&etcdPage{})
		default:
			err = errors.New("trailing data that is not an export in the same format")
		}
		if err != nil {
			return err
		}
	}
}

var errValueTooLong = fmt.Errorf("a value is longer than %d MiB", valueMax>>20)

// Read supplies the decoder, which buffers each value whole.
func (d *documents) Read(p []byte) (int, error) {
	if d.next >= d.limit {
		return 0, errValueTooLong
	}
	n, err := d.source.ReadAt(p[:min(int64(len(p)), d.limit-d.next)], d.next)
	d.next += int64(n)
	return n, err
}

// offset returns the end of the last token or value that was decoded.
func (d *documents) offset() int64 { return d.start + d.in.InputOffset() }

// decoder returns the decoder, and lets it read one more token or value.
func (d *documents) decoder() *jsontext.Decoder {
	d.limit = d.offset() + valueMax
	return d.in
}

// decodeField consumes the value of the named field.
func (d *documents) decodeField(name string, v any) error {
	value, err := d.decoder().ReadValue()
	if err == nil && json.Unmarshal(value, v) != nil {
		return fmt.Errorf("%q cannot be %.100s", name, value)
	}
	return err
}

// readKeys reads the rest of an array of keys and adds them to page.
func (d *documents) readKeys(page *etcdPage) error {
	for d.decoder().PeekKind() != ']' {
		value, err := d.decoder().ReadValue()
		if err != nil {
			return err
		}
		page.keys++
		if page.keys == 1 {
			page.first = value.Clone()
		}
		page.last = append(page.last[:0], value...)
		if err := d.visit(value, d.offset()-int64(len(value))); err != nil {
			return err
		}
	}
	_, err := d.decoder().ReadToken()
	return err
}

// readEtcd reads the rest of a range response.
func (d *documents) readEtcd() error {
	var page etcdPage
	for {
		name, err := d.decoder().ReadToken()
		if err != nil {
			return err
		}
		if name.Kind() == '}' {
			break
		}
		if err := d.readEtcdField(name.String(), &page); err != nil {
			return err
		}
	}
	if d.previous.more && !page.continues(d.previous) {
		return errors.New(`incomplete etcd export: this page does not continue the previous one ("more":true); export all pages at one --rev`)
	}
	if !page.more && page.count != nil && *page.count != page.keys {
		return fmt.Errorf(`incomplete etcd export: %d keys, but "count" is %d; remove "count" if you edited the list`, page.keys, *page.count)
	}
	d.previous = page
	return nil
}

func (d *documents) readEtcdField(name string, page *etcdPage) error {
	switch name {
	case "header":
		return d.decodeField(name, new(json.RawMessage))
	case "more":
		return d.decodeField(name, &page.more)
	case "count":
		var number json.Number // etcd's HTTP gateway quotes numbers
		if err := d.decodeField(name, &number); err != nil {
			return err
		}
		count, err := number.Int64()
		page.count = &count
		return err
	case "kvs":
		if token, err := d.decoder().ReadToken(); err != nil {
			return err
		} else if token.Kind() != '[' {
			return errors.New(`"kvs" is not an array`)
		}
		return d.readKeys(page)
	}
	return fmt.Errorf("unknown field %.100q", name)
}

// continues reports whether p is the page that follows previous: it starts at or after the last key
// of previous, and its count matches the number of keys that were still to come.
func (p etcdPage) continues(previous etcdPage) bool {
	var last, first struct{ Key []byte }
	if p.count == nil || previous.count == nil ||
		json.Unmarshal(previous.last, &last) != nil || json.Unmarshal(p.first, &first) != nil {
		return false
	}
	remaining, order := *previous.count-previous.keys, bytes.Compare(first.Key, last.Key)
	return order > 0 && *p.count == remaining || order == 0 && *p.count == remaining+1
}
