package export_test

import (
	"encoding/binary"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/export"
	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
)

const header = `{"coxswain_export":1,"root":"/app"}` + "\n"

// read returns the nodes of a file.
func read(t *testing.T, text, root string) (*export.File, []export.Node, error) {
	t.Helper()
	f, err := export.Read(strings.NewReader(text), export.Options{Root: root, SkipLeased: true})
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	var nodes []export.Node
	for n, err := range f.Nodes() {
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		nodes = append(nodes, n)
	}
	return f, nodes, nil
}

func TestReadReturnsTheNodesInOrder(t *testing.T) {
	root := export.Node{Implied: true}
	for _, c := range []struct {
		name, text string
		want       []export.Node
	}{
		{"every kind", header + `{"path":".","data":"r"}` + "\n" + `{"path":"c","kind":"container"}` + "\n" + `{"path":"t","kind":"ttl","ttl_ms":5,"base64":"/w=="}`,
			[]export.Node{{Data: []byte("r")}, {Path: "c", Kind: client.KindContainer}, {Path: "t", Kind: client.KindTTL, TTLMS: 5, Data: []byte{0xff}}}},
		{"any order, blank lines and missing parents", header + `{"path":"b"}` + "\n\r\n" + `{"path":"a-b"}` + "\n" + `{"path":"a/x/y"}`,
			[]export.Node{root, {Path: "a", Implied: true}, {Path: "a/x", Implied: true}, {Path: "a/x/y"}, {Path: "a-b"}, {Path: "b"}}},
		{"escapes", header + `{"path":"\u00e9 \"","data":"\ufffd\ud83d\ude00\u0000"}`, []export.Node{root, {Path: `é "`, Data: []byte("\ufffd😀\x00")}}},
		{"etcd", `{"header":{"revision":4},"kvs":[{"key":"L2EvYg==","version":1,"value":"YmFy"},{"key":"Zm9v","lease":7}, {"key":"Zg=="}],"count":3}`,
			[]export.Node{root, {Path: "a", Implied: true}, {Path: "a/b", Data: []byte("bar")}, {Path: "f"}}},
		{"Consul", "[\n\t{\n\t\t\"key\": \"a/\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t},\n\t{\n\t\t\"key\": \"a/b\",\n\t\t\"value\": \"YmFy\"\n\t}\n]\n",
			[]export.Node{root, {Path: "a", Implied: true}, {Path: "a/b", Data: []byte("bar")}}},
	} {
		_, nodes, err := read(t, c.text, "")
		for i := range nodes {
			if len(nodes[i].Data) == 0 {
				nodes[i].Data = nil
			}
		}
		if err != nil || !reflect.DeepEqual(nodes, c.want) {
			t.Errorf("%s: %+v, %v; want %+v", c.name, nodes, err, c.want)
		}
	}
}

func TestReadSkipsByteOrderMarksBetweenExports(t *testing.T) {
	for _, order := range []binary.ByteOrder{nil, binary.LittleEndian, binary.BigEndian} {
		concatenate := func(files ...string) string {
			text := "\ufeff" + strings.Join(files, "\ufeff")
			if order == nil {
				return text
			}
			wide, _ := binary.Append(nil, order, utf16.Encode([]rune(text))) // the type is valid
			return string(wide)
		}
		for _, files := range [][]string{
			{`{"kvs":[{"key":"YQ=="}],"more":true,"count":2}` + "\r\n", `{"kvs":[{"key":"Yu+7v2M="}],"count":1}`},
			{"", `[{"key":"a"}]`, "\n", "[{\"key\":\"b\ufeffc\"}]", ""},
		} {
			_, nodes, err := read(t, concatenate(files...), "")
			if err != nil || len(nodes) != 3 || nodes[1].Path != "a" || nodes[2].Path != "b\ufeffc" {
				t.Errorf("%q in byte order %v: %+v, %v", files, order, nodes, err)
			}
		}
		if _, _, err := read(t, concatenate(header, header), ""); err == nil || !strings.Contains(err.Error(), "a second export starts here") {
			t.Errorf("two cox exports in byte order %v: %v", order, err)
		}
	}
}

func TestReadSaysWhatIsWrongAndWhere(t *testing.T) {
	for text, want := range map[string]string{
		"":                                  "the file is empty",
		`[{"key":"YQ==","mod_revision":2}]`: "list of etcd keys",
		strings.Repeat("\x00", 16) + "\xed\xda\x0c\xed": "etcd snapshot",
		"hello":                              "not an export file",
		`{"path":"a"}`:                       "not an export file",
		header:                               "the file contains no nodes",
		`{"header":{}}`:                      "the file contains no nodes",
		`{"kvs":[{"key":"YQ==","lease":1}]}`: "all its keys have a lease",
		`{"coxswain_export":3,"root":"/","new":1}`:                            "line 1, column 1: the export has format 3, this cox reads up to 2",
		`{"coxswain_export":1,"root":"app"}`:                                  `nothing can be imported to "app": a path starts with "/"`,
		header + `{"path":"a","dta":"x"}`:                                     `line 2, column 1: unknown field "dta"`,
		header + `{"path":"é",x}`:                                             "line 2, column 13: ",
		header + `{"path":"a"} {"path":"b"}`:                                  "line 2, column 14: ",
		header + "{\"path\":\"a\",\"data\":\"\xff\"}":                         "line 2, column 21: 0xFF is not UTF-8 text",
		header + `{"path":"a","data":5}`:                                      `line 2, column 1: "data" cannot be a number`,
		header + `{"path":"a","data":"\ud800"}`:                               "line 2, column 21: half of a surrogate pair",
		header + `{"path":"a","data":"x","base64":"/w=="}`:                    `"data" and "base64" exclude each other`,
		header + `{"path":"a","kind":"ephemeral"}`:                            `"kind" is persistent, container, ttl or leased, not "ephemeral"`,
		header + `{"path":"a","ttl_ms":5}`:                                    `"ttl_ms" needs "kind":"ttl"`,
		header + `{"path":"a","kind":"ttl"}`:                                  `"ttl_ms" is a number from 1 to `,
		header + `{"data":"a"}`:                                               `"path" is missing`,
		header + `{"path":"/a"}`:                                              `path "/a" begins with a slash`,
		header + `{"path":"a/../b"}`:                                          `"a/../b" is not a valid node path`,
		header + `{"path":"a","data":"` + strings.Repeat("a", 1<<20+1) + `"}`: `"a" has 1048577 bytes of data; the limit is 1048576`,
		header + `{"path":"a","data":"` + strings.Repeat("a", 13<<20) + `"}`:  "line 2, column 1: the line is longer than 12 MiB",
		header + `{"path":"a"}` + "\n" + `{"incomplete":"timed out"}`:         "line 3, column 1: the export failed here, the rest is missing: timed out",
		header + "{\"path\":\"a\"}\n{\"path\":\"b\"}\n{\"path\":\"a\"}":       `line 4, column 1: "a" is a duplicate, first seen in line 2, column 1`,
		`[{"key":"a","value":"YQ=="}`:                                         "line 1, column 28: the file is truncated",
		`[{"key":"a"} {"key":"b"}]`:                                           "after line 1, column 13: invalid character '{' after array element",
		`{"kvs":[{"key":"YQ==","lease":true}]}`:                               `"lease" cannot be a bool`,
		`[{"key":"a"},]`:                                                      "after line 1, column 13: invalid character ','",
		`{"kvs":[],}`:                                                         "after line 1, column 10: invalid character ','",
		`[{"key":"a","value":"YQ!="}]`:                                        "illegal base64 data at input byte 2",
		`[{"key":"a","value":"YQ=="},` + strings.Repeat(" ", 13<<20):          "a value is longer than 12 MiB",
		"[\n{\"key\":\"a//b\"},\n{\"key\":\"c//d\"}]":                         `line 2, column 1: "a//b" is not a valid node path: a component is empty; write one "/" between names (import --skip leaves it out); 1 more`,
	} {
		if _, _, err := read(t, text, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.100q: %v; want %s", text, err, want)
		}
	}
}

// The transactions of a file mean nothing at another place.
func TestReadForAnotherRoot(t *testing.T) {
	text := `{"coxswain_export":1,"root":"/app","zxid":"0x1f"}` + "\n" + `{"path":"a","mzxid":"0x2"}`
	for root, want := range map[string]export.File{"": {Root: "/app", Zxid: 0x1f}, "/app": {Root: "/app", Zxid: 0x1f}, "/b": {Root: "/b"}} {
		if f, _, err := read(t, text, root); err != nil || f.Root != want.Root || f.Zxid != want.Zxid {
			t.Errorf("for %q: %+v, %v", root, f, err)
		}
	}
	if _, _, err := read(t, text, "/zookeeper"); err == nil || !strings.Contains(err.Error(), "reserved") {
		t.Errorf("for a reserved path: %v", err)
	}
}

// Any text is rejected, or has nodes that can be written and read again.
func FuzzRead(f *testing.F) {
	for _, text := range []string{"", header, header + `{"path":"a/b","data":"x"}`, header + `{"path":".","base64":"/w=="}`, header + `{"path":"a","kind":"ttl","ttl_ms":1}`,
		`{"kvs":[{"key":"Zm9v","value":"YmFy"}]}`, `[{"key":"a/","value":""},{"key":"a/b"}]`, "\xff\xfe{\x00", `[{"key":"a"}`, `{"kvs":5}`, `[5]`,
		`{"coxswain_export":2,"root":"/"}
{"namespace":{"name":"pay","path":"namespaces/pay"}}
{"path":"etcd/keys/a","kind":"leased","create_revision":"0x1","mod_revision":"0x2","lease":"7","lease_ms":5}
{"quota":{"path":".","nodes_hard":1}}
{"end":{"zxid":"0x2"}}`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		file, nodes, err := read(t, text, "")
		if err != nil {
			return
		}
		var again strings.Builder
		encode := json.NewEncoder(&again)
		_ = encode.Encode(export.NewHeader(file.Root, file.Zxid)) // a strings.Builder has no errors
		for i := range nodes {
			nodes[i].Implied = false
			_ = encode.Encode(export.NewLine(&nodes[i]))
		}
		_ = encode.Encode(exportline.EndRecord(file.Fence))
		_, back, err := read(t, again.String(), "")
		if err != nil || len(back) != len(nodes) {
			t.Fatalf("%q is written as %q: %v", text, again.String(), err)
		}
		for i := range nodes {
			if back[i].Path != nodes[i].Path || !back[i].Same(&nodes[i]) {
				t.Errorf("%q: %+v is read as %+v", text, nodes[i], back[i])
			}
		}
	})
}

func TestReadRejectsInvalidFormat2(t *testing.T) {
	const head, node, end = `{"coxswain_export":2,"root":"/app"}` + "\n", `{"path":"."}` + "\n", `{"end":{}}` + "\n"
	for lines, want := range map[string]string{
		node:                 "the export is incomplete",
		node + end + end:     "a file has one end",
		end:                  "no nodes",
		end + `{"end":null}`: "a line holds one",
		end + `{"quota":{"path":"."},"namespace":{"name":"pay"}}`:     "a line holds one",
		end + `{"quota":{"nodes_hard":1}}`:                            `"path" is missing`,
		end + `{"quota":{"path":"../up"}}`:                            "not a valid node path",
		end + `{"quota":{"path":".","bytes_hard":-1}}`:                "negative",
		end + `{"namespace":{"name":"Pay","path":"."}}`:               "invalid namespace name",
		end + `{"path":"a","lease":"7","lease_ms":1}`:                 `need "kind":"leased"`,
		end + `{"path":"a","kind":"leased","lease_ms":1}`:             "nonzero ID",
		end + `{"path":"a","kind":"leased","lease":"7"}`:              `"lease_ms" is a number`,
		end + `{"path":"a","create_revision":"2","mod_revision":"1"}`: "not higher",
	} {
		if _, _, err := read(t, head+lines, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", lines, err, want)
		}
	}
	if _, nodes, err := read(t, head+end+node, ""); err != nil || len(nodes) != 1 {
		t.Errorf("a node that was appended to an export: %v, %v", nodes, err)
	}
}
