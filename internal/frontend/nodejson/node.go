package nodejson

import (
	"encoding/base64"
	"time"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/client"
)

// Stat is the JSON form of a node's stat.
type Stat struct {
	Czxid       string `json:"czxid"`            // the transaction that created the node
	Mzxid       string `json:"mzxid"`            // the transaction that last set its data
	Pzxid       string `json:"pzxid"`            // the transaction that last created or deleted a child
	CtimeMS     int64  `json:"ctime_ms"`         // the creation time
	MtimeMS     int64  `json:"mtime_ms"`         // the modification time
	Version     int64  `json:"version"`          // the number of changes to the data
	Cversion    int64  `json:"cversion"`         // the number of changes to the children
	Aversion    int64  `json:"aversion"`         // the number of changes to the ACL
	Owner       string `json:"owner,omitempty"`  // the session that owns an ephemeral node
	DataLength  int64  `json:"data_length"`      // the size of the data in bytes
	NumChildren int64  `json:"num_children"`     // the number of children
	Kind        string `json:"kind"`             // `persistent`, `ephemeral`, `container` or `ttl`
	TTLMS       int64  `json:"ttl_ms,omitempty"` // the TTL of a TTL node
	// TTLLeftMS is the time until a TTL node expires, only while it has no children; can be 0.
	TTLLeftMS *int64 `json:"ttl_left_ms,omitempty"`
}

// NewStat converts s to its JSON form.
func NewStat(s client.Stat) *Stat {
	r := &Stat{
		Czxid: s.Czxid.String(), Mzxid: s.Mzxid.String(), Pzxid: s.Pzxid.String(), CtimeMS: s.CtimeMS, MtimeMS: s.MtimeMS,
		Version: s.Version, Cversion: s.Cversion, Aversion: s.Aversion, DataLength: s.DataLength, NumChildren: s.NumChildren,
		Kind: s.Kind.String(), TTLMS: s.TTLMS,
	}
	if s.Owner != 0 {
		r.Owner = client.SessionID(s.Owner).String()
	}
	if left, ok := TTLLeft(s); ok {
		ms := left.Milliseconds()
		r.TTLLeftMS = &ms
	}
	return r
}

// TTLLeft returns the time until a TTL node expires unless it is written again. The result relies
// on the local clock. It returns false for other kinds of node, and for a node with children, which
// does not expire.
func TTLLeft(s client.Stat) (time.Duration, bool) {
	if s.Kind != client.KindTTL || s.NumChildren > 0 {
		return 0, false
	}
	ttl := time.Duration(s.TTLMS) * time.Millisecond
	return min(max(time.Until(time.UnixMilli(s.MtimeMS).Add(ttl)), 0), ttl), true
}

// Data is a node's data.
type Data struct {
	Data     string `json:"data"`               // the data
	Encoding string `json:"encoding,omitempty"` // `base64` or `hex`, unless `data` is plain text
}

// NewData returns data as text if it is valid UTF-8, and otherwise in base64.
func NewData(data []byte) Data {
	if utf8.Valid(data) {
		return Data{Data: string(data)}
	}
	return NewBase64(data)
}

// NewBase64 returns data in base64.
func NewBase64(data []byte) Data { return Data{base64.StdEncoding.EncodeToString(data), "base64"} }
