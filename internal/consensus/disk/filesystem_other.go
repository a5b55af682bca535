//go:build !linux

package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// Only Linux reserves disk space and syncs data without metadata.

func reserve(*os.File, int64) error { return nil }

func needsSpare(string) bool { return false }

func reservesInVain(string) bool { return false }

func blockBytesOf(st *unix.Statfs_t) uint64 { return uint64(st.Bsize) }

func syncData(file *os.File) error { return file.Sync() }
