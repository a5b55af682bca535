package audit

import (
	"bytes"
	"encoding/json"
	"os"

	"github.com/coxswain-io/coxswain/znode"
)

// tailBytes is how much of the end of a file [LastZxid] reads.
const tailBytes = 1 << 20

// A gap is an inclusive range of zxids whose records may be missing.
type gap struct{ from, to znode.Zxid }

// Gap records that the writes from one zxid to another may be missing. The range is inclusive,
// because a transaction's lines may have been written in part.
func (l *Log) Gap(from, to znode.Zxid) {
	if from > to { // the file is that of other data, or of a newer copy
		from = 0
	}
	l.add(record{client: &Client{}, gap: &gap{from, to}}, 100)
}

// LastZxid returns the latest zxid near the end of the named log file. It returns 0 if it finds
// none or cannot read the file, which only widens a gap.
func LastZxid(name string) (last znode.Zxid) {
	f, err := os.Open(name)
	if err != nil {
		return 0
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0
	}
	tail := make([]byte, min(info.Size(), tailBytes))
	n, _ := f.ReadAt(tail, info.Size()-int64(len(tail)))
	for text := range bytes.Lines(tail[:n]) {
		var l line
		switch err := json.Unmarshal(text, &l); {
		case err != nil || l.Replayed: // the first and last line may be incomplete
		case l.ZxidTo != nil:
			last = *l.ZxidTo
		case l.Zxid != 0:
			last = znode.Zxid(l.Zxid)
		}
	}
	return last
}
