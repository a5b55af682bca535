package audit

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/wire"
)

func TestHungWriteCountsAsFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A real file cannot be made to hang, so the write blocks while it logs a failed rotation.
		name := filepath.Join(t.TempDir(), "audit")
		if err := errors.Join(os.WriteFile(name, []byte("\n"), 0o600), os.WriteFile(name+".4", nil, 0o600), os.Mkdir(name+".5", 0o700)); err != nil {
			t.Fatal(err)
		}
		resume, changes := make(chan struct{}), make(chan error, 2)
		log := zerolog.New(nil).Hook(zerolog.HookFunc(func(*zerolog.Event, zerolog.Level, string) { <-resume }))
		l := Open(Config{File: name, Size: 1, Log: log, Changed: func(err error) { changes <- err }})
		l.Login(alice, wire.CodeOK)
		if <-changes == nil {
			t.Error("the hang was reported as a success")
		}
		close(resume)
		if err := errors.Join(<-changes, l.Close()); err != nil {
			t.Errorf("after the hang: %v", err)
		}
	})
}
