package datadir

import (
	"fmt"
	"hash/crc32"
	"iter"
	"strings"
	"unicode"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// digestVersion identifies the algorithm: the sum of a CRC-32 of each node's path, data and stat.
const digestVersion = 2

// readDigest reads the optional digest that follows the body of a transaction.
func (e *evidence) readDigest(d *jute.Decoder) {
	e.digest = nil
	if version, sum := d.Int(), d.Long(); d.End() == nil && version == digestVersion {
		e.digest = new(uint64(sum))
	}
}

// utf8Path and asciiPath map a path's characters as ZooKeeper does before hashing it. ZooKeeper
// uses the JVM's default charset, which is ASCII in the C locale, so both are tried.
func utf8Path(r rune) rune { return r }

func asciiPath(r rune) rune {
	if r > unicode.MaxASCII {
		return '?'
	}
	return r
}

func (e *evidence) verifyDigest(nodes iter.Seq[*Node], zxid znode.Zxid) (matches bool, err error) {
	switch {
	case e.digest == nil || e.system == nil:
		return false, nil
	case e.digestOf(nodes, utf8Path) != *e.digest && e.digestOf(nodes, asciiPath) != *e.digest:
		return false, fmt.Errorf("the nodes do not match ZooKeeper's digest at %v: a log is missing, or the files are from different servers", zxid)
	}
	return true, nil
}

func (e *evidence) digestOf(nodes iter.Seq[*Node], charset func(rune) rune) uint64 {
	input := e.system.appendDigestInput(nil, charset)
	sum := uint64(crc32.ChecksumIEEE(input))
	for n := range nodes {
		if within(n.Path, systemPath) { // ZooKeeper excludes descendants of /zookeeper
			continue
		}
		input = n.appendDigestInput(input[:0], charset)
		sum += uint64(crc32.ChecksumIEEE(input))
	}
	return sum
}

func (n *Node) appendDigestInput(b []byte, charset func(rune) rune) []byte {
	if n.Path != "/" {
		b = append(b, strings.Map(charset, n.Path)...)
	}
	b = append(b, n.Data...)
	for _, field := range []int64{int64(n.Czxid), int64(n.Mzxid), int64(n.Pzxid), n.CtimeMS, n.MtimeMS} {
		b = jute.AppendLong(b, field)
	}
	return n.appendVersionsAndOwner(b)
}
