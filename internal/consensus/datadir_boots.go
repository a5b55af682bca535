package consensus

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

// starts is the format of starts.json.
type starts struct {
	Count  uint64           `json:"count"` // total boots
	Newest peerquery.Starts `json:"newest"`
	Sum    uint32           `json:"sum"`
}

func (s starts) checksum() uint32 { return crc32.ChecksumIEEE(fmt.Append(nil, s.Count, s.Newest)) }

// readStarts reads the recent boot numbers from starts.json. It returns the zero value if the file
// is damaged, or missing because only older releases have run. Earlier boots then cannot be used to
// detect a rollback.
func (d *dataDir) readStarts() (read starts) {
	text, err := os.ReadFile(d.file(startsName))
	if err != nil || json.Unmarshal(text, &read) != nil || read.Sum != read.checksum() {
		return starts{}
	}
	return read
}

// nextBoot persists and returns a new boot number. Numbers must never repeat, because the machine
// ignores entries from earlier boots. The number is stored in three files and the highest value is
// used, so that one corrupt file cannot lower it.
func (d *dataDir) nextBoot(first bool) (uint64, error) {
	var last uint64
	text, err := os.ReadFile(d.file(bootName))
	switch {
	case err == nil:
		last, err = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 63)
		if err != nil || last == 0 {
			return 0, d.identityLost(bootName, fmt.Errorf("content is %.40q", text))
		}
	case !errors.Is(err, fs.ErrNotExist) || !first:
		return 0, d.identityLost(bootName, err)
	}
	if text, err := os.ReadFile(d.file(bootCopyName)); err == nil {
		if copied, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 63); err == nil {
			last = max(last, copied)
		}
	}
	d.starts = d.readStarts()
	last = max(last, d.starts.Newest.Last())
	boot := last + 1
	if last > 0 {
		boot += d.gap()
	}
	if d.starts.Count == 0 {
		// There is no stored count. Older releases numbered boots consecutively, so the last boot
		// number is also the number of boots.
		d.starts.Count = last
	}
	d.starts.Count++
	d.starts.Newest = d.starts.Newest.Add(last, boot)
	d.starts.Sum = d.starts.checksum()
	if text, err = json.Marshal(d.starts); err != nil {
		return 0, err
	}
	content := []byte(strconv.FormatUint(boot, 10) + "\n")
	for _, file := range []struct {
		name    string
		content []byte
	}{{startsName, append(text, '\n')}, {bootName, content}, {bootCopyName, content}} {
		if err := d.write(file.name, file.content); err != nil {
			return 0, err
		}
	}
	return boot, nil
}
