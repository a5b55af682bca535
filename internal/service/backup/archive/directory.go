package archive

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/service/backup"
)

// abandonedAfter is how long a temporary file may go unmodified before it counts as abandoned.
const abandonedAfter = 10 * time.Minute

// timeForm is the format of the UTC time in a backup's file name, which also contains the ID of the
// server that wrote it. Temporary names are chosen by package wholefile.
const timeForm = "20060102T150405Z"

var (
	backupName    = regexp.MustCompile(`^coxswain-(\d{8}T\d{6}Z)-server-(\d+)\.backup$`)
	temporaryName = regexp.MustCompile(`^\.coxswain-\d{8}T\d{6}Z-server-(\d+)\.backup\.\d+$`)
)

func nameOf(made time.Time, server uint64) string {
	return fmt.Sprintf("coxswain-%s-server-%d.backup", made.Format(timeForm), server)
}

// entry describes a backup file, based on its name and size.
type entry struct {
	name   string
	made   time.Time
	server uint64
	bytes  int64
}

// list returns the files that are named like backups, newest first.
func (a *Archive) list() ([]entry, error) {
	files, err := os.ReadDir(a.config.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: create the directory, or mount it", err)
	} else if err != nil {
		return nil, err
	}
	var found []entry
	for _, f := range files {
		parts := backupName.FindStringSubmatch(f.Name())
		if parts == nil || !f.Type().IsRegular() {
			continue
		}
		made, err := time.Parse(timeForm, parts[1])
		server, tooLarge := strconv.ParseUint(parts[2], 10, 64)
		info, gone := f.Info() // fails if another server has just deleted the file
		if err == nil && tooLarge == nil && gone == nil {
			found = append(found, entry{f.Name(), made, server, info.Size()})
		}
	}
	slices.SortFunc(found, func(a, b entry) int { return b.made.Compare(a.made) })
	return found, nil
}

// CheckDirectory returns an error if backups cannot be listed and written in dir. It leaves the
// directory unchanged.
func CheckDirectory(dir string) error {
	if _, err := (&Archive{config: Config{Dir: dir}}).list(); err != nil {
		return err
	}
	try, err := wholefile.Create(filepath.Join(dir, "coxswain-check"))
	if err != nil {
		return err
	}
	try.Discard()
	return nil
}

// newest returns the newest backup of this cluster, or nil. It ignores backups dated more than one
// interval in the future, which were made before a clock was set back.
func (a *Archive) newest(found []entry) *entry {
	for i := range found {
		if time.Until(found[i].made) > a.config.Every {
			continue
		}
		header, err := a.header(found[i].name)
		// An unreadable backup may be another cluster's, or one of ours that another user has taken over.
		if errors.Is(err, fs.ErrPermission) && a.wroteLast(found[i].name) || err == nil && a.ofThisCluster(header) {
			return &found[i]
		}
	}
	return nil
}

// wroteLast reports whether name is that of the last backup that this server wrote.
func (a *Archive) wroteLast(name string) bool {
	if a.written == "" {
		remembered, _ := os.ReadFile(a.config.Memo) // without it, the next backup only comes early
		a.written = string(remembered)
	}
	return name == a.written
}

// ofThisCluster reports whether the backup has this cluster's ID. Clusters below feature level 2
// have an empty ID. Once a cluster has an ID, it cannot tell whether it wrote a backup without one,
// so it treats that backup as another cluster's.
func (a *Archive) ofThisCluster(h backup.Header) bool {
	cluster, _ := a.config.Position()
	return h.Cluster == cluster
}

func (a *Archive) header(name string) (backup.Header, error) {
	a.duty.Progress(0) // report progress, because reading thousands of headers is not a stall
	f, err := a.open(filepath.Join(a.config.Dir, name))
	if err != nil {
		return backup.Header{}, err
	}
	defer f.Close()
	r, err := backup.NewReader(f)
	if err != nil {
		return backup.Header{}, err
	}
	return r.Header, nil
}

// turn reports whether this server may write the backup for which it has created the named
// temporary file. It may if no other server is writing one or has just finished one. If two servers
// create their files at the same time, at least one sees the other's.
func (a *Archive) turn(temporary string) (bool, error) {
	files, err := os.ReadDir(a.config.Dir)
	if err != nil {
		return false, err
	}
	mine, err := os.Stat(filepath.Join(a.config.Dir, temporary))
	if err != nil {
		return false, err
	}
	for _, f := range files {
		parts := temporaryName.FindStringSubmatch(f.Name())
		if parts == nil || f.Name() == temporary {
			continue
		}
		info, err := f.Info()
		if err != nil {
			continue // the file has been renamed or discarded
		}
		// Give up if another server has written to its temporary file recently. Both times come
		// from the file system, so clock skew between the servers does not matter.
		if parts[1] != strconv.FormatUint(a.config.Server, 10) && mine.ModTime().Sub(info.ModTime()) < abandonedAfter {
			return false, nil
		}
		// A killed server left this file. If removing it fails, the next backup tries again.
		_ = os.Remove(filepath.Join(a.config.Dir, f.Name()))
	}
	found, err := a.list()
	return err == nil && a.due(a.newest(found)), err
}

// prune deletes the backups that this server wrote, except those among the cluster's Config.Keep
// newest. A backup with a higher zxid than the cluster's holds data that the cluster lacks, so it
// is neither counted nor deleted.
func (a *Archive) prune(found []entry) error {
	type kept struct {
		entry
		backup.Header
	}
	_, reached := a.config.Position()
	var all []kept
	for _, e := range found {
		if h, err := a.header(e.name); err == nil && a.ofThisCluster(h) && h.Zxid <= reached {
			all = append(all, kept{e, h})
		}
	}
	slices.SortStableFunc(all, func(a, b kept) int { return cmp.Compare(b.Zxid, a.Zxid) })
	for _, old := range all[min(a.config.Keep, len(all)):] {
		if old.server != a.config.Server || old.Server != a.config.Server {
			continue
		}
		a.duty.Progress(0)
		if err := os.Remove(filepath.Join(a.config.Dir, old.name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		a.config.Log.Info().Str("file", filepath.Join(a.config.Dir, old.name)).Msg("old backup deleted")
	}
	return nil
}
