package tokenbucket

import (
	"bytes"
	"encoding/json"
	"testing"
)

// Whatever Apply stores must be JSON, and parse to the same bucket.
func FuzzApply(f *testing.F) {
	for _, data := range []string{
		`{"rate":10,"burst":20,"limit":0,"draws_ms":1,"tokens":3.5,"taken":1042,"clock_ms":7,"idle":true}`,
		`{"rate":1e308,"burst":9223372036854775807,"cluster":1,"refilled_ms":5,"debt":1e308,"yielding":true}`,
		"{\r\n  \"burst\": 1,\r\n  \"rate\": 5e-324\r\n}\r\n",
		`{"rate":1,"burst":20,"cluster":1,"refilled_ms":9000,"debt":9,"free":"1-2 3-5","reused":1,"taken":10}`,
		`{"rate":NaN,"burst":1}`,
	} {
		for _, request := range [][]byte{Reserve(Call{1, 0}, Call{20, foreverMS}), Refund(Span{5, 8}), SetLimit(0.5, 2), Yield(), nil} {
			f.Add([]byte(data), request, int64(startMS))
		}
	}
	f.Fuzz(func(t *testing.T, data, request []byte, wallMS int64) {
		b, _, err := Apply(Node{Data: data, OlderWaiter: wallMS%2 == 1}, request, Time{Cluster: 1, ClockMS: 9000, SlackMS: 1000, WallMS: wallMS})
		if err != nil {
			return
		}
		if again, valid := Parse(b.Encode()); !valid || !bytes.Equal(again.Encode(), b.Encode()) || b.Level > float64(b.Burst) || !json.Valid(b.Encode()) {
			t.Errorf("%+v is stored as %s", b, b.Encode())
		}
	})
}
