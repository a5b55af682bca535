package archive

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/coxswain-io/coxswain/internal/service/backup"
)

// CheckNewest verifies the checksums of each cluster's newest backup in dir, as returned by [List].
// It returns an error if one is damaged, or if List had to omit the most recent file.
func CheckNewest(dir string) error {
	all, damage, err := scan(dir)
	for _, s := range all {
		_, err := readWhole(filepath.Join(dir, s.File))
		damage = errors.Join(damage, err)
	}
	return errors.Join(err, damage)
}

// SuggestIntact returns err. If err reports a damaged backup, it appends the name of the newest
// intact backup in dir, or says that there is none.
func SuggestIntact(dir string, err error) error {
	if !unrestorable(err) {
		return err
	}
	found, listErr := New(Config{Dir: dir}).list()
	if listErr != nil {
		return err
	}
	for _, e := range found {
		path := filepath.Join(dir, e.name)
		if h, readErr := readWhole(path); readErr == nil {
			return fmt.Errorf("%w\nto use the newest intact backup instead, name its file: %v", err, Series{File: path, Header: h})
		}
	}
	return fmt.Errorf("%w\ndirectory %s contains no intact backup", err, dir)
}

// readWhole verifies the checksums of a backup without loading it.
func readWhole(path string) (backup.Header, error) {
	f, err := os.Open(path)
	if err != nil {
		return backup.Header{}, err
	}
	defer f.Close()
	r, err := backup.NewReader(f)
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	if err != nil {
		return backup.Header{}, fmt.Errorf("%s: %w", path, err)
	}
	return r.Header, nil
}
