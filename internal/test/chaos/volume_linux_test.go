package chaos

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestPowerLossKeepsOnlySyncedData(t *testing.T) {
	if why := noVolumes(); why != "" {
		t.Skip(why)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	must(mountDisk(dir))
	defer func() { must(unmountDisk(dir)) }()
	v, err := mountVolume(dir)
	must(err)
	defer func() { must(v.close()) }()

	path, want := filepath.Join(dir, "log"), ""
	for range 2 {
		log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		must(err)
		_, err = log.WriteString("synced ")
		must(errors.Join(err, log.Sync()))
		_, err = log.WriteString("lost")
		must(errors.Join(err, log.Close(), v.cutPower()))

		want += "synced "
		if got, err := os.ReadFile(path); string(got) != want {
			t.Fatalf("the file contains %q, %v; want %q", got, err, want)
		}
	}
}
