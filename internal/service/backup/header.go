package backup

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/znode"
)

// Format is the version of the files that [Writer] writes.
const Format = 1

// Header describes a backup.
type Header struct {
	Format    int        `json:"format"`
	Zxid      znode.Zxid `json:"zxid"`   // the latest transaction in the backup
	Digest    string     `json:"digest"` // the state's digest in hexadecimal, as in server.Status
	Time      time.Time  `json:"time"`
	Release   string     `json:"release"` // release of the server that wrote the backup
	Server    uint64     `json:"server"`  // ID of that server
	Nodes     int64      `json:"nodes"`
	DataBytes int64      `json:"data_bytes"`
	Sessions  int        `json:"sessions"`

	// Cluster is the cluster ID, as in server.Status. It is empty at feature level 1, and in
	// backups from older releases.
	Cluster string `json:"cluster,omitempty"`
}

func decodeHeader(text []byte) (h Header, err error) {
	// Decode the version first, because a later format may change all other fields.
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
