package export

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// documents reads a sequence of etcd responses or Consul exports, up to the end of the input.
type documents struct {
	source      *source
	start       int64 // offset of the current document, which input and decoder read
	input       *boundedReader
	decoder     *json.Decoder
	visit       func(value []byte, at int64) error
	sawRevision func(json.RawMessage)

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
	d := &documents{source: s, visit: visit, sawRevision: f.sawRevision}
	switch err := d.read(form); {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New(s.position(s.Size()) + ": the file is truncated")
	case err != nil:
		return fmt.Errorf("after %s: %w", s.position(d.offset()), err)
	}
	return nil
}

// seek starts decoding the next document at or after offset at. It skips byte order marks, since
// each of several concatenated files may have one.
func (d *documents) seek(at int64) {
	d.start = d.source.skipMarks(at)
	d.input = &boundedReader{in: io.NewSectionReader(d.source, d.start, d.source.Size()-d.start), most: valueMax}
	d.decoder = json.NewDecoder(d.input)
}

// offset returns the decoder's offset in the file.
func (d *documents) offset() int64 { return d.start + d.decoder.InputOffset() }

func (d *documents) read(f form) error {
	for d.seek(0); ; d.seek(d.offset()) {
		token, err := d.decoder.Token()
		switch {
		case err == io.EOF && d.previous.more:
			return errors.New(`incomplete etcd export ("more":true); export without --limit, or append the remaining pages`)
		case err == io.EOF:
			return nil
		case f == formEtcd && token == json.Delim('{'):
			err = d.readEtcd()
		case f == formConsul && token == json.Delim('['):
			err = d.readKeys(&etcdPage{})
		default:
			err = errors.New("trailing data that is not an export in the same format")
		}
		if err != nil {
			return err
		}
	}
}

func (d *documents) decode(v any) error {
	d.input.most = d.decoder.InputOffset() + valueMax
	return d.decoder.Decode(v)
}

// readKeys reads the rest of an array of keys and adds them to page.
func (d *documents) readKeys(page *etcdPage) error {
	for d.decoder.More() {
		var value json.RawMessage
		if err := d.decode(&value); err != nil {
			return err
		}
		page.keys++
		if page.keys == 1 {
			page.first = value
		}
		page.last = value
		if err := d.visit(value, d.offset()-int64(len(value))); err != nil {
			return err
		}
	}
	_, err := d.decoder.Token()
	return err
}

// readEtcd reads the rest of a range response.
func (d *documents) readEtcd() error {
	var page etcdPage
	for d.decoder.More() {
		if err := d.readEtcdField(&page); err != nil {
			return err
		}
	}
	if _, err := d.decoder.Token(); err != nil {
		return err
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

func (d *documents) readEtcdField(page *etcdPage) error {
	name, err := d.decoder.Token()
	if err != nil {
		return err
	}
	switch name {
	case "header":
		var text json.RawMessage
		var header struct{ Revision json.RawMessage }
		err := d.decode(&text)
		if err == nil && json.Unmarshal(text, &header) == nil {
			d.sawRevision(header.Revision)
		}
		return err
	case "more":
		return d.decode(&page.more)
	case "count":
		var number json.Number // etcd's HTTP gateway quotes numbers
		if err := d.decode(&number); err != nil {
			return err
		}
		count, err := number.Int64()
		page.count = &count
		return err
	case "kvs":
		if token, err := d.decoder.Token(); err != nil {
			return err
		} else if token != json.Delim('[') {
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

// A boundedReader returns an error once r.most bytes have been read. This limits how much of an
// unterminated value a decoder can buffer.
type boundedReader struct {
	in   io.Reader
	read int64
	most int64
}

func (r *boundedReader) Read(b []byte) (int, error) {
	room := r.most - r.read
	if room <= 0 {
		return 0, fmt.Errorf("a value is longer than %d MiB", valueMax>>20)
	}
	n, err := r.in.Read(b[:min(int64(len(b)), room)])
	r.read += int64(n)
	return n, err
}
