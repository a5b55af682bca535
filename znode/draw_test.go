package znode

import "testing"

func TestDraw(t *testing.T) {
	const proposed = `{"limit":0,"tokens":2.5,"taken":12,"clock_ms":9}` // 2 of 4.5 tokens, after 10 were taken
	for name, test := range map[string]struct{ stored, want string }{
		"alone":         {`{"limit":0,"tokens":0,"taken":10,"idle":true}`, proposed},
		"after others":  {`{"limit":0,"tokens":0,"taken":12}`, `{"limit":0,"tokens":0.5,"taken":14,"clock_ms":9}`},
		"their refill":  {`{"limit":0,"tokens":7,"taken":90}`, `{"limit":0,"tokens":5,"taken":92,"clock_ms":9}`},
		"too few":       {`{"limit":0,"tokens":1.9,"taken":13}`, ""},
		"another limit": {`{"limit":1,"tokens":7,"taken":10}`, ""},
		"reset":         {`{"limit":0,"tokens":7,"taken":9}`, ""},
		"overflow":      {`{"limit":0,"tokens":7,"taken":9223372036854775807}`, ""},
		"not a number":  {`{"limit":0,"tokens":NaN,"taken":10}`, ""},
		"empty":         {"", ""},
	} {
		t.Run(name, func(t *testing.T) {
			tree, draw := NewTree(), Op{Kind: OpDraw, Path: "/b", Data: []byte(proposed), Delta: 2}
			mustApply(t, tree, Txn{Zxid: 1}, Op{Kind: OpCreate, Path: "/b", Data: []byte(test.stored)})
			refused(t, tree, CodeBadArguments, 0, Op{Kind: OpDraw, Path: "/b", Data: draw.Data, Delta: -1})
			if test.want == "" {
				refused(t, tree, CodeMismatch, 0, draw)
			} else if got := mustApply(t, tree, Txn{Zxid: 2}, draw)[0].Data; string(got) != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

func FuzzParseBucket(f *testing.F) {
	f.Add(`{"rate":10,"burst":20,"limit":0,"tokens":1e-7,"taken":1042}`)
	f.Fuzz(func(t *testing.T, text string) {
		b, valid := parseBucket([]byte(text))
		if !valid || len(b.encode()) > bucketBytesMax {
			return
		}
		if again, valid := parseBucket(b.encode()); !valid || again != b {
			t.Errorf("%+v is read back as %+v", b, again)
		}
	})
}
