package zookeeper

import (
	"math"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/znode"
)

// projectStat converts the stat of the node at path to ZooKeeper's form. Version and Aversion keep
// only their low 31 bits, so that neither is -1, which means any version in a request.
func projectStat(path string, s *znode.Stat) jute.Stat {
	p := jute.Stat{
		Czxid: s.Czxid, Mzxid: s.Mzxid, Pzxid: s.Pzxid, CtimeMS: s.CtimeMS, MtimeMS: s.MtimeMS,
		Version: int32(s.Version & math.MaxInt32), Cversion: int32(s.Cversion), Aversion: int32(s.Aversion & math.MaxInt32),
		DataLength: int32(s.DataLength), NumChildren: int32(s.NumChildren),
	}
	if s.Kind == znode.Ephemeral {
		p.Owner = s.Owner
	}
	if path == "/" { // count the child /zookeeper, which is not stored
		p.NumChildren++
		p.Cversion--
	}
	return p
}

// appendStat appends the stat of a node.
func appendStat(out []byte, path string, s *znode.Stat) []byte {
	p := projectStat(path, s)
	return jute.AppendStat(out, &p)
}
