package disk

import (
	"bytes"
	"crypto/md5"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lni/dragonboat/v4/raftpb"
)

// hostFiles are the files in which Dragonboat records which host owns its directory. Each holds the
// last 8 bytes of an MD5 sum, followed by the content. If one is corrupt, Dragonboat panics without
// naming the file, or dereferences nil.
var hostFiles = []string{"NODEHOST.ID", hostOwnerName}

// hostOwnerName is the file that records the host name, the Raft address and the immutable
// settings.
const hostOwnerName = "dragonboat.ds"

const hostFileSumBytes = 8

// checkHostFiles returns an error for the first unreadable host file. Dragonboat recreates missing
// ones.
func checkHostFiles(raftDir string) error {
	for _, name := range hostFiles {
		path := filepath.Join(raftDir, name)
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if len(text) < hostFileSumBytes {
			return fmt.Errorf("%s is damaged: it has only %d bytes", path, len(text))
		}
		if sum := md5.Sum(text[hostFileSumBytes:]); !bytes.Equal(text[:hostFileSumBytes], sum[md5.Size-hostFileSumBytes:]) {
			return fmt.Errorf("%s is damaged: its checksum does not match", path)
		}
	}
	return nil
}

// sealHostFile prepends the checksum to a host file's content.
func sealHostFile(content []byte) []byte {
	sum := md5.Sum(content)
	return append(sum[md5.Size-hostFileSumBytes:], content...)
}

// AdoptHostname adapts Dragonboat's directory to hostname, which appears in the log's path
// (HOSTNAME/DEPLOYMENT) and in the owner file. Under a new name Dragonboat would start an empty
// log, and containers get a new name on every start.
func AdoptHostname(raftDir, hostname string, deployment uint64, files FileSystem) error {
	if err := checkHostFiles(raftDir); err != nil {
		return err
	}
	home := filepath.Join(raftDir, hostname, fmt.Sprintf("%020d", deployment))
	if _, err := os.Stat(home); errors.Is(err, fs.ErrNotExist) {
		if err := moveLog(raftDir, home, files); err != nil {
			return err
		}
	} else if err != nil {
		return err
	}
	path := filepath.Join(raftDir, hostOwnerName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var owner raftpb.RaftDataStatus
	if err := owner.Unmarshal(text[hostFileSumBytes:]); err != nil {
		return fmt.Errorf("%s cannot be read: %w", hostOwnerName, err)
	}
	if owner.Hostname == "" || strings.EqualFold(owner.Hostname, hostname) {
		return nil
	}
	owner.Hostname = "" // an empty name matches any host
	content, err := owner.Marshal()
	if err != nil {
		return err
	}
	return ReplaceFile(path, sealHostFile(content), files)
}

// moveLog moves the log, if there is one, to home.
func moveLog(raftDir, home string, files FileSystem) error {
	var found string
	// The trailing separator makes WalkDir follow raftDir if it is a symbolic link.
	err := filepath.WalkDir(raftDir+string(filepath.Separator), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == filepath.Base(home) {
			found = path
			return fs.SkipAll
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if found == "" {
		return nil
	}
	if err := MakeDirectory(filepath.Dir(home), files); err != nil {
		return err
	}
	if err := files.Rename(found, home); err != nil {
		return err
	}
	if err := errors.Join(SyncDirectory(filepath.Dir(home), files), SyncDirectory(filepath.Dir(found), files)); err != nil {
		return err
	}
	if filepath.Dir(found) != raftDir {
		files.Remove(filepath.Dir(found)) // the old host's directory, now empty
	}
	return nil
}
