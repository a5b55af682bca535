package wholefile

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// readMax is far above any real settings file, secret, key store or certificate bundle.
const readMax = 16 << 20

// Read is like [os.ReadFile] for a file that a setting names. It rejects more than 16 MiB, so that
// naming a backup or a device by mistake does not exhaust the memory.
func Read(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, readMax+1))
	if len(data) > readMax {
		return nil, &fs.PathError{Op: "read", Path: name, Err: errors.New("larger than 16 MiB; check that this is the right file")}
	}
	return data, err
}
