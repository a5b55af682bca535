package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/coxswain-io/coxswain/internal/consensus/disk"
)

// strayFiles are settings files that Dragonboat silently loads from the working directory, and that
// override its constants.
var strayFiles = []string{"dragonboat-soft-settings.json", "dragonboat-hard-settings.json"}

func checkStrayFiles() error {
	for _, name := range strayFiles {
		if _, err := os.Lstat(name); err == nil {
			return &Refusal{Reason: ReasonConfig, Detail: fmt.Sprintf("file %s in the working directory would change the consensus library's constants: "+
				"move it away or start elsewhere", name)}
		}
	}
	return nil
}

// ownHostname returns the host name, which names the log directory.
func ownHostname() (string, error) {
	name, err := os.Hostname()
	if err != nil || !filepath.IsLocal(name) {
		return "", &Refusal{Reason: ReasonHostname, Detail: fmt.Sprintf("host name %q cannot be used as the log directory's name; set a valid host name", name), Err: err}
	}
	return name, nil
}

// adoptLog moves an existing log to the directory for the current host name. It first verifies the
// newest snapshot, and returns the result of [Config.checkNewestSnapshot].
func (c Config) adoptLog(hostname string) (newestSnapshot string, err error) {
	if newestSnapshot, err = c.checkNewestSnapshot(); err != nil {
		return "", err
	}
	if err := disk.AdoptHostname(c.raftDir(), hostname, c.deploymentID(), c.fileSystem); err != nil {
		return "", unreadableLog(c, err)
	}
	return newestSnapshot, nil
}

// checkStoredLog verifies that the latest snapshot and the log are complete and intact, unless the
// replica is running.
func (c Config) checkStoredLog(dir *dataDir) error {
	if CheckUnused(c.DataDir) != nil {
		return nil
	}
	newest, err := c.checkNewestSnapshot()
	if err != nil {
		return err
	}
	exists, err := disk.CheckLog(c.raftDir(), newest)
	if err != nil {
		return unreadableLog(c, err)
	}
	if !exists {
		return c.checkNeverRan(dir)
	}
	return nil
}

// checkNeverRan is called when there is no log. It returns a refusal unless the first start is
// still incomplete, because otherwise the log has been lost.
func (c Config) checkNeverRan(dir *dataDir) error {
	starting, err := dir.has(startingName)
	if err != nil || !starting {
		return &Refusal{Reason: ReasonLog, Detail: fmt.Sprintf("the log in %s is gone although this server has run before: %s",
			c.raftDir(), c.damageRemedy()), Err: err}
	}
	return nil
}

// checkNewestSnapshot verifies the newest snapshot and returns its path, or a refusal if it is
// damaged. It returns "" if there is no snapshot or some of its files are missing. In the latter
// case, the log store checks the snapshot later if the log depends on it.
func (c Config) checkNewestSnapshot() (string, error) {
	raftDir := c.raftDir()
	found, err := disk.Survey(raftDir)
	if err != nil {
		return "", &Refusal{Reason: ReasonLog, Detail: fmt.Sprintf("cannot scan %s: check the disk and the permissions", raftDir), Err: err}
	}
	if !found.Complete {
		return "", nil
	}
	if err := disk.CheckSnapshot(found.Snapshot); err != nil {
		return "", c.damagedSnapshot(found.Snapshot, errors.Unwrap(err))
	}
	return found.Snapshot, nil
}

func (c Config) damagedSnapshot(path string, err error) error {
	return &Refusal{Reason: ReasonSnapshot, Detail: fmt.Sprintf("snapshot %s is damaged, and the state cannot be rebuilt without it: check the disk, then %s",
		path, c.damageRemedy()), Err: err}
}

func unreadableLog(c Config, err error) error {
	if refusal := new(Refusal); errors.As(err, &refusal) {
		return err // already includes advice
	}
	if snapshot := new(disk.SnapshotError); errors.As(err, &snapshot) {
		err = c.damagedSnapshot(snapshot.Path, snapshot.Err)
	}
	return &Refusal{Reason: ReasonLog, Detail: fmt.Sprintf("the log in %s cannot be used: check the disk and the permissions; if it is damaged, %s",
		c.raftDir(), c.damageRemedy()), Err: err}
}
