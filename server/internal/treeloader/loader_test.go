package treeloader

import (
	"strconv"
	"testing"

	"github.com/coxswain-io/coxswain/znode"
)

func TestTreeLoaderBuildsTreeOrReportsError(t *testing.T) {
	const manyBatches = 2 * loaderBatches * loaderBatchRecords
	for _, children := range []int64{0, loaderBatchRecords - 1, loaderBatchRecords, manyBatches} {
		for _, duplicate := range []bool{false, true} {
			l := New()
			root := znode.Record{Path: "/", Created: children, NumChildren: children}
			l.Add(root)
			if duplicate {
				l.Add(root)
			}
			for i := range children {
				l.Add(znode.Record{Path: "/" + strconv.FormatInt(i, 10)})
			}
			tree, err := l.Finish()
			l.Close()
			switch {
			case duplicate && (err == nil || err.Code != znode.CodeNodeExists):
				t.Errorf("%d children and two roots: %v", children, err)
			case !duplicate && (err != nil || tree.Len() != children):
				t.Errorf("%d children: %v", children, err)
			}
		}
	}
}
