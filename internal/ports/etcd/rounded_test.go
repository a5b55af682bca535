package etcd

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestJSONRejectsRoundedRevision(t *testing.T) {
	for number, want := range map[string]int64{
		`1798362636785061`: 1798362636785061, `"1798362636785061"`: 1798362636785061,
		`1.798362636785061E15`: 1798362636785061, `2.5e+13`: 25e12,
		`1.7983626367851e+15`: 0, `"1.7983626367851e+15"`: 0, `1e+14`: 0,
	} {
		var r pb.WatchRequest
		err := unmarshalJSON([]byte(`{"create_request":{"key":"e+14","start_revision":`+number+`}}`), &r)
		if got := r.GetCreateRequest().GetStartRevision(); (err != nil) != (want == 0) || err == nil && got != want {
			t.Errorf("%s: got %d, %v; want %d", number, got, err, want)
		}
	}
}
