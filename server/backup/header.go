package backup

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/znode"
)

// Format is the version of the files that [Writer] writes.
const Format = 1

// Header says what is in a backup.
type Header struct {
	Format    int        `json:"format"`
	Zxid      znode.Zxid `json:"zxid"`   // of the newest transaction in it
	Digest    string     `json:"digest"` // of the state, in hexadecimal digits, as in server.Status
	Time      time.Time  `json:"time"`
	Release   string     `json:"release"` // of the server that has written it
	Server    uint64     `json:"server"`  // its number
	Nodes     int64      `json:"nodes"`
	DataBytes int64      `json:"data_bytes"`
	Sessions  int        `json:"sessions"`

	// Cluster is the identity of the cluster, as in server.Status; empty at the first feature level, and in backups of older releases.
	Cluster string `json:"cluster,omitempty"`
}

func decodeHeader(text []byte) (h Header, err error) {
	// The version is read by itself: a later one may have changed everything else.
	var version struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(text, &version); err != nil {
		return h, &Damaged{At: int64(len(magic)), Detail: "its header cannot be read: " + err.Error()}
	}
	if version.Format < 1 || version.Format > Format {
		return h, fmt.Errorf("the backup has format %d, this release reads 1 to %d: use the release that wrote it, or a later one", version.Format, Format)
	}
	if err := json.Unmarshal(text, &h); err != nil {
		return h, &Damaged{At: int64(len(magic)), Detail: "its header cannot be read: " + err.Error()}
	}
	return h, nil
}
