package archive

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/wire"
)

// A Series summarizes one cluster's scheduled backups in a directory.
type Series struct {
	File          string `json:"file"` // the name of the backup with the highest zxid
	backup.Header        // the header of File

	first, last time.Time // times of the oldest and newest backups, from their file names
	hadNodes    bool
}

// String returns the file name, node count and cluster ID on one line.
func (s Series) String() string {
	return fmt.Sprintf("%s  cluster %s  nodes %d", s.File, cmp.Or(s.Cluster, "-"), s.Nodes)
}

// List returns a Series for each cluster with scheduled backups in dir, the most recent first. It
// omits files whose header is damaged.
func List(dir string) ([]Series, error) {
	all, _, err := scan(dir)
	return all, err
}

// Newest returns the path of the newest scheduled backup in dir. If dir holds backups of several
// clusters, it fails unless each older cluster was either empty or replaced by the most recent one
// through a restore.
func Newest(dir string) (string, error) {
	all, damage, err := scan(dir)
	if err := cmp.Or(err, damage); err != nil {
		return "", err
	}
	if slices.ContainsFunc(all[1:], func(s Series) bool { return s.hadNodes && !all[0].succeeds(s) }) {
		var choices strings.Builder
		for _, s := range all {
			fmt.Fprintf(&choices, "\n  %v", s)
		}
		return "", fmt.Errorf("directory %s contains backups of different clusters; name the file to restore. The newest of each:%s", dir, &choices)
	}
	return filepath.Join(dir, all[0].File), nil
}

// succeeds reports whether the cluster of s was restored from the cluster of old and replaced it.
// It returns false if the two ran at the same time, as in a restore rehearsal, because their data
// has then diverged.
func (s Series) succeeds(old Series) bool {
	a, okA := parseCluster(s.Cluster)
	b, okB := parseCluster(old.Cluster)
	return okA && okB && a.Related(b) && s.Zxid > old.Zxid && !s.first.Before(old.last)
}

func parseCluster(text string) (id wire.Cluster, ok bool) {
	decoded, err := hex.DecodeString(text)
	copy(id[:], decoded)
	return id, err == nil && len(decoded) == len(id)
}

// scan implements [List]. If the most recent file was omitted because it cannot be restored, damage
// is the reason.
func scan(dir string) (all []Series, damage, err error) {
	a := New(Config{Dir: dir})
	found, err := a.list()
	if err != nil {
		return nil, nil, err
	}
	for n, e := range found {
		h, err := a.header(e.name)
		if err != nil {
			err = fmt.Errorf("%s: %w", filepath.Join(dir, e.name), err)
			if !unrestorable(err) {
				return nil, nil, err
			}
			if n == 0 {
				damage = err
			}
			continue
		}
		// Find the series of this backup's cluster. Backups without a cluster ID are assumed to
		// come from one cluster, unless an older backup has a higher zxid than a newer one.
		i := slices.IndexFunc(all, func(s Series) bool { return s.Cluster == h.Cluster && (h.Cluster != "" || h.Zxid <= s.Zxid) })
		if i < 0 {
			i = len(all)
			all = append(all, Series{File: e.name, Header: h, last: e.made})
		}
		s := &all[i]
		s.first = e.made
		s.hadNodes = s.hadNodes || h.Nodes > 0
		// This file is dated earlier but has a higher zxid, so a clock was set back. Prefer it.
		if h.Zxid > s.Zxid {
			s.File, s.Header = e.name, h
		}
	}
	if len(all) == 0 {
		return nil, nil, cmp.Or(damage, fmt.Errorf("directory %s contains no scheduled backup", dir))
	}
	return all, damage, nil
}

// unrestorable reports whether err means that the file is damaged, missing or not a backup. Other
// errors, such as a denied permission or a newer format, do not rule out a restore.
func unrestorable(err error) bool {
	_, damaged := errors.AsType[*backup.Damaged](err)
	return damaged || errors.Is(err, backup.ErrNoBackup) || errors.Is(err, fs.ErrNotExist)
}
