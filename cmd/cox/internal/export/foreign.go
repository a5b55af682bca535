package export

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

// form identifies the program that wrote a file.
type form uint8

const (
	formCox    form = iota
	formEtcd        // etcdctl get --prefix -w json: {"header":{…},"kvs":[{"key":BASE64,"value":BASE64,…},…],"count":2}
	formConsul      // consul kv export: [{"key":TEXT,"flags":0,"value":BASE64},…]
)

// errUnknownForm reports an unrecognized file format.
var errUnknownForm = errors.New(`not an export file: the first line must be {"coxswain_export":1,"root":PATH}. ` +
	`The output of "etcdctl get --prefix -w json" and "consul kv export" is also accepted`)

// recognise detects a file's format from its first field.
func recognise(s *source) (form, error) {
	start := json.NewDecoder(io.NewSectionReader(s.SectionReader, s.skipMarks(0), startBytes))
	first, err := start.Token()
	switch {
	case errors.Is(err, io.EOF):
		return 0, errors.New("the file is empty")
	case first == json.Delim('['):
		return formConsul, nil
	case first != json.Delim('{'):
		return 0, errUnknownForm
	}
	switch name, _ := start.Token(); name {
	case "coxswain_export", "root", "zxid", "logins_required", "closed":
		return formCox, nil
	case "header", "kvs", "count", "more":
		return formEtcd, nil
	}
	return 0, errUnknownForm
}

// errLeased marks an etcd key with a lease. It cannot be imported, because the file lacks its TTL.
var errLeased = errors.New("has a lease, whose TTL is not in the file; use coxswain import --from-etcd, or pass --skip-leased")

func decodeEtcd(value []byte) (Node, error) {
	var kv struct {
		Key, Value []byte
		Lease      json.Number
	}
	if err := json.Unmarshal(value, &kv); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Type == reflect.TypeOf(kv.Lease) {
			wrong.Field = "lease" // Unmarshal does not name the field of a json.Number
		}
		return Node{}, explainType(err)
	}
	n, err := foreignNode(string(kv.Key), kv.Value)
	if err == nil && kv.Lease != "" && kv.Lease != "0" {
		err = fmt.Errorf("%q %w", kv.Key, errLeased)
	}
	return n, err
}

func decodeConsul(value []byte) (Node, error) {
	var kv struct {
		Key      string
		Value    []byte
		Revision json.RawMessage `json:"mod_revision"`
	}
	if err := json.Unmarshal(value, &kv); err != nil {
		return Node{}, explainType(err)
	}
	// Reject an entry with a revision, which only etcd entries have. They must not be read as
	// Consul entries, because their keys are in base64 and they may have leases.
	if kv.Revision != nil {
		return Node{}, errors.New(`this is a list of etcd keys; import the whole output of "etcdctl get --prefix -w json"`)
	}
	// Unmarshal has replaced invalid text with U+FFFD, but a key may also contain that character.
	var raw struct{ Key json.RawMessage }
	if strings.ContainsRune(kv.Key, utf8.RuneError) && json.Unmarshal(value, &raw) == nil && !raw.Key.IsValid() {
		return Node{}, errors.New("the key is not UTF-8 text: save the file as UTF-8")
	}
	return foreignNode(kv.Key, kv.Value)
}

// foreignNode converts an etcd or Consul key into a node, ignoring a leading and a trailing slash.
// A key with a trailing slash and no value is a Consul folder. It is marked as implied, so an
// existing node at that path is left unchanged.
func foreignNode(key string, data []byte) (Node, error) {
	if key == "" {
		return Node{}, errors.New(`"key" is missing`)
	}
	path, folder := strings.CutSuffix(strings.TrimPrefix(key, "/"), "/")
	return Node{Path: path, Data: data, Implied: folder && len(data) == 0}, nil
}

// foreignFields are the etcd and Consul fields that an import accepts without --drop-fields. Each
// is either handled by the import or a revision counter that means nothing in another service.
var foreignFields = []string{
	"key", "value", "lease", "version", "create_revision", "mod_revision",
	"createindex", "modifyindex", "lockindex",
}

// lostField returns the name of a non-empty field in value, an etcd or Consul entry, that a node
// cannot store. It returns "" if there is none.
func lostField(value []byte, names []string) string {
	known := func(name string) bool { return slices.Contains(foreignFields, strings.ToLower(name)) }
	if len(slices.DeleteFunc(names, known)) == 0 {
		return ""
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(value, &fields) // cannot fail: value was already decoded once
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !known(name) && !slices.Contains([]string{`0`, `""`, `null`}, string(fields[name])) {
			return name
		}
	}
	return ""
}
