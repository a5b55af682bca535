package render

import (
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
)

// These types are embedded in the commands' JSON records.
type (
	StatJSON = nodejson.Stat
	DataJSON = nodejson.Data
)

// NewStatJSON returns the JSON form of s.
func NewStatJSON(s client.Stat) *StatJSON { return nodejson.NewStat(s) }

// NewDataJSON returns the JSON form of data: text if it is valid UTF-8, and base64 otherwise.
func NewDataJSON(data []byte) DataJSON { return nodejson.NewData(data) }

// zkCliTime is how zkCli shows times.
const zkCliTime = "Mon Jan 02 15:04:05 MST 2006"

// PrintStat prints zkCli's stat fields in zkCli's order, followed by coxswain's own.
func (o *Output) PrintStat(s client.Stat) {
	line := func(name string, value any) { o.Printf("%-14s = %v\n", name, value) }
	line("cZxid", s.Czxid)
	line("ctime", time.UnixMilli(s.CtimeMS).Format(zkCliTime))
	line("mZxid", s.Mzxid)
	line("mtime", time.UnixMilli(s.MtimeMS).Format(zkCliTime))
	line("pZxid", s.Pzxid)
	line("cversion", s.Cversion)
	line("dataVersion", s.Version)
	line("aclVersion", s.Aversion)
	line("ephemeralOwner", client.SessionID(s.Owner))
	line("dataLength", s.DataLength)
	line("numChildren", s.NumChildren)
	if s.Kind == client.KindContainer || s.Kind == client.KindTTL {
		line("kind", s.Kind)
	}
	if s.Kind == client.KindTTL {
		line("ttl", time.Duration(s.TTLMS)*time.Millisecond)
	}
	if left, ok := nodejson.TTLLeft(s); ok {
		line("ttlLeft", left.Round(time.Millisecond))
	}
}
