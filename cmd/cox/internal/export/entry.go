package export

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"hash/crc32"

	"github.com/coxswain-io/coxswain/znode"
)

// entry locates a node in the file.
type entry struct {
	path   string
	at     int64
	length int32  // length of the JSON value; 0 if the node has none
	sum    uint32 // checksum of the JSON value

	// dataAt and dataEnd locate the node's data within the JSON value. Most nodes have only data,
	// stored verbatim or in base64, and copying it from there is faster than decoding the JSON
	// again.
	dataAt, dataEnd int32
	encoding        encoding

	implied    bool // see [Node].Implied
	unreadable bool
}

type encoding uint8

const (
	encodedOtherwise encoding = iota
	encodedVerbatim
	encodedBase64
)

// newEntry returns the entry for n, which was decoded from value at the given file offset.
func newEntry(n *Node, value []byte, at int64) entry {
	e := entry{
		path: n.Path, at: at, length: int32(len(value)), sum: crc32.ChecksumIEEE(value),
		implied: n.Implied, unreadable: n.Unreadable,
	}
	if n.Null || n.Kind != znode.Persistent || n.Mzxid != 0 || n.ACL != nil || n.Unreadable || n.Counters != (znode.Counters{}) || n.Key != (Key{}) {
		return e
	}
	text, encoding := n.Data, encodedVerbatim
	i := bytes.Index(value, text)
	if i < 0 {
		text, encoding = base64.StdEncoding.AppendEncode(nil, n.Data), encodedBase64
		i = bytes.Index(value, text)
	}
	if i >= 0 {
		e.dataAt, e.dataEnd, e.encoding = int32(i), int32(i+len(text)), encoding
	}
	return e
}

func (f *File) load(e entry) (n Node, err error) {
	n = Node{Path: e.path, Implied: e.implied}
	if e.length == 0 {
		return n, nil
	}
	value, err := f.source.peek(e.at, int(e.length))
	if err != nil {
		return Node{}, fmt.Errorf("the file changed while being read: %w", err)
	}
	if crc32.ChecksumIEEE(value) != e.sum {
		return Node{}, fmt.Errorf("the file changed while being read: %s differs", f.source.position(e.at))
	}
	switch text := value[e.dataAt:e.dataEnd]; e.encoding {
	case encodedVerbatim:
		n.Data = append(n.Data, text...)
	case encodedBase64:
		n.Data, err = base64.StdEncoding.AppendDecode(nil, text)
	default:
		n, err = f.decode(value)
		n.Implied = e.implied
	}
	return n, err
}
