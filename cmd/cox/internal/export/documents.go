package export

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/jsonerr"
)

// documents reads a sequence of etcd responses or Consul exports, up to the end of the input. It
// does not use json.Decoder, whose errors and offsets differ between Go versions.
type documents struct {
	source      *source
	at          int64 // offset of the next unread byte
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
		return fmt.Errorf("after %s: %w", s.position(d.at), err)
	}
	return nil
}

func (d *documents) read(f form) error {
	for {
		d.at = d.source.skipMarks(d.at) // each of several concatenated files may have one
		token, err := d.token()
		switch {
		case err == io.EOF && d.previous.more:
			return errors.New(`incomplete etcd export ("more":true); export without --limit, or append the remaining pages`)
		case err == io.EOF:
			return nil
		case f == formEtcd && token == '{':
			err = d.readEtcd()
		case f == formConsul && token == '[':
			err = d.readKeys(&etcdPage{})
		default:
			err = errors.New("trailing data that is not an export in the same format")
		}
		if err != nil {
			return err
		}
	}
}

// peek skips white space and returns the next byte without consuming it.
func (d *documents) peek() (byte, error) {
	for ; ; d.at++ {
		next, err := d.source.peek(d.at, 1)
		if err != nil {
			return 0, err
		}
		if strings.IndexByte(jsonerr.Space, next[0]) < 0 {
			return next[0], nil
		}
	}
}

// token consumes an opening bracket or a scalar value, and returns its first byte.
func (d *documents) token() (byte, error) {
	c, err := d.peek()
	switch {
	case err != nil:
	case c == '{' || c == '[':
		d.at++
	default:
		_, err = d.value()
	}
	return c, err
}

// value consumes and returns the next JSON value.
func (d *documents) value() (json.RawMessage, error) {
	left := d.source.Size() - d.at
	for n := int64(4 << 10); ; n = min(4*n, valueMax) {
		text, err := d.source.peek(d.at, int(min(n, left)))
		if err != nil {
			return nil, err
		}
		end, err := jsonerr.Scan(text)
		switch complete := end < len(text) || n >= left; {
		case !complete && n == valueMax:
			return nil, fmt.Errorf("a value is longer than %d MiB", valueMax>>20)
		case !complete:
			continue
		case err != nil:
			return nil, err
		}
		d.at += int64(end)
		return bytes.Clone(bytes.TrimLeft(text[:end], jsonerr.Space)), nil
	}
}

// decodeField consumes the colon and the value that follow a field name.
func (d *documents) decodeField(v any) error {
	c, err := d.peek()
	if err != nil {
		return err
	}
	if c != ':' {
		return errors.New("expected colon after object key")
	}
	d.at++
	value, err := d.value()
	if err != nil {
		return err
	}
	return jsonerr.Mismatch(json.Unmarshal(value, v), v)
}

// readKeys reads the rest of an array of keys and adds them to page.
func (d *documents) readKeys(page *etcdPage) error {
	for first := true; ; first = false {
		switch c, err := d.peek(); {
		case err != nil:
			return err
		case c == ']':
			d.at++
			return nil
		case first:
		case c == ',':
			d.at++
		case c == '}':
			return jsonerr.Invalid(c, jsonerr.AfterElement)
		default:
			return errors.New("expected comma after array element")
		}
		value, err := d.value()
		if err != nil {
			return err
		}
		page.keys++
		if page.keys == 1 {
			page.first = value
		}
		page.last = value
		if err := d.visit(value, d.at-int64(len(value))); err != nil {
			return err
		}
	}
}

// nextField consumes the next field name, or the end of the object.
func (d *documents) nextField(first bool) (name string, found bool, err error) {
	where := ""
	c, err := d.peek()
	switch {
	case err != nil:
		return "", false, err
	case c == '}':
		d.at++
		return "", false, nil
	case first:
	case c == ',':
		d.at++
		where = jsonerr.BeforeName
		c, err = d.peek()
	default:
		return "", false, jsonerr.Invalid(c, jsonerr.AfterField)
	}
	if err != nil || c != '"' {
		return "", false, cmp.Or(err, jsonerr.Invalid(c, where))
	}
	quoted, err := d.value()
	if err == nil {
		err = json.Unmarshal(quoted, &name)
	}
	return name, true, err
}

// readEtcd reads the rest of a range response.
func (d *documents) readEtcd() error {
	var page etcdPage
	for first := true; ; first = false {
		name, found, err := d.nextField(first)
		if err != nil {
			return err
		}
		if !found {
			break
		}
		if err := d.readEtcdField(name, &page); err != nil {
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
		var text json.RawMessage
		var header struct{ Revision json.RawMessage }
		err := d.decodeField(&text)
		if err == nil && json.Unmarshal(text, &header) == nil {
			d.sawRevision(header.Revision)
		}
		return err
	case "more":
		return d.decodeField(&page.more)
	case "count":
		var number json.Number // etcd's HTTP gateway quotes numbers
		if err := d.decodeField(&number); err != nil {
			return err
		}
		count, err := number.Int64()
		page.count = &count
		return err
	case "kvs":
		if c, err := d.peek(); err != nil || c != ':' {
			return cmp.Or(err, jsonerr.Invalid(c, jsonerr.AfterName))
		}
		d.at++
		if token, err := d.token(); err != nil {
			return err
		} else if token != '[' {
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
