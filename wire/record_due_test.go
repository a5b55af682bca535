package wire

import (
	"reflect"
	"testing"

	"github.com/coxswain-io/coxswain/znode"
)

func TestRecordKeepsDueZxid(t *testing.T) {
	want := znode.Record{Path: "/q/items/500-0000000001-retry-0000000001", Data: []byte("x"), DueZxid: 7}
	d := NewDecoder(AppendRecord(nil, &want))
	if got := d.Record(RecordFields(&want)); d.End() != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v: %v", got, d.Err())
	}
}
