package consensus

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// founding is the format of the marker file that exists while [Survivor.Found] replaces the log
// with that of a new cluster.
type founding struct {
	Old string `json:"old"` // the directory of the old log
	// Beginning is the first index of the new log. It equals identity.Beginning once that log is
	// complete.
	Beginning uint64 `json:"beginning"`
}

// readFounding returns the marker left by a [Survivor.Found] that was interrupted before the new
// log was complete, or nil if there is none. If the new log is complete, it deletes the marker.
func (d *dataDir) readFounding() (*founding, error) {
	text, err := os.ReadFile(d.file(foundingName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	f := new(founding)
	if err == nil {
		err = json.Unmarshal(text, f)
	}
	if err == nil && (!strings.HasPrefix(f.Old, "raft.until-") || !filepath.IsLocal(f.Old)) {
		err = fmt.Errorf("content is %.80q", text)
	}
	if err != nil {
		return nil, d.identityLost(foundingName, err)
	}
	id, err := d.readIdentity()
	if err != nil || id == nil || id.Beginning != f.Beginning {
		return f, err
	}
	return nil, errors.Join(d.fileSystem.Remove(d.file(foundingName)), d.sync())
}

// undoFounding puts back the log that an interrupted [Survivor.Found] has moved away.
func (d *dataDir) undoFounding() error {
	f, err := d.readFounding()
	if err != nil || f == nil {
		return err
	}
	if moved, err := d.has(f.Old); err != nil {
		return err
	} else if moved {
		if err := d.fileSystem.RemoveAll(d.raft()); err != nil {
			return err
		}
		if err := d.fileSystem.Rename(d.file(f.Old), d.raft()); err != nil {
			return err
		}
	}
	return errors.Join(d.sync(), d.fileSystem.Remove(d.file(foundingName)), d.sync())
}

// checkFounding refuses to start on a directory whose log was being replaced.
func (d *dataDir) checkFounding() error {
	f, err := d.readFounding()
	if err != nil || f == nil {
		return err
	}
	return &Refusal{Reason: ReasonLog, Detail: fmt.Sprintf("coxswain members recover was interrupted on data directory %s: run it again", d.path)}
}

// recordBeginning writes identity.json for a replica whose log starts with the initial state b.
func (d *dataDir) recordBeginning(cfg Config, b Beginning) error {
	hostname, err := ownHostname()
	if err != nil {
		return err
	}
	id := cfg.identity(hostname)
	id.Beginning = b.Index
	id.Recovered, id.Unlisted = len(b.removed) > 0, cfg.Unlisted
	id.Outdated = cfg.OutdatedMembers
	return d.writeIdentity(id)
}
