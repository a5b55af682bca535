package render

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

func FuzzEncodeJSON(f *testing.F) {
	for _, s := range []string{"a", "<&>", "\x1b\x7f\u009b", "\u202e\u2028", "\U000e0041😀", "\xff"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		line, err := encodeJSON(map[string]string{"data": s})
		if err != nil {
			t.Fatal(err)
		}
		body, ok := strings.CutSuffix(string(line), "\n")
		if !ok || !utf8.ValidString(body) || strings.ContainsFunc(body, testkit.HarmfulRune) {
			t.Errorf("encodeJSON of %q is %q", s, line)
		}
		var back map[string]string
		if err := json.Unmarshal(line, &back); err != nil || back["data"] != strings.ToValidUTF8(s, "\ufffd") && utf8.ValidString(s) {
			t.Errorf("encodeJSON of %q is %s, which reads as %q, %v", s, line, back, err)
		}
	})
}

// entry is what the answers of cox are made of.
type entry struct {
	Name string    `json:"name"`
	Stat *StatJSON `json:"stat"`
}

// TestJSONRoundTrip: what --json prints of a node is one line of JSON that nothing in it can leave, and that has the data
// and the stat of the node.
func TestJSONRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		stat := client.Stat{
			Czxid: client.Zxid(rapid.Uint64().Draw(t, "czxid")), Mzxid: client.Zxid(rapid.Uint64().Draw(t, "mzxid")),
			Version: rapid.Int64().Draw(t, "version"), Owner: rapid.Uint64().Draw(t, "owner"), CtimeMS: rapid.Int64Range(0, 1<<42).Draw(t, "ctime"),
			NumChildren: rapid.Int64Min(0).Draw(t, "children"),
		}
		name := rapid.String().Draw(t, "name")
		record := entry{name, NewStatJSON(stat)}
		line, err := encodeJSON(record)
		if err != nil {
			t.Fatal(err)
		}
		if body, ok := bytes.CutSuffix(line, []byte("\n")); !ok || strings.ContainsFunc(string(body), testkit.HarmfulRune) {
			t.Errorf("%q", line)
		}
		var back entry
		if err := json.Unmarshal(line, &back); err != nil || !reflect.DeepEqual(back, record) {
			t.Errorf("%+v is printed as %s, which is %+v, %v", record, line, back, err)
		}
	})
}
