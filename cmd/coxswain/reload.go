package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/server"
)

func reloadableNames() (names []string) {
	for _, s := range new(options).settings() {
		if s.reloadable {
			names = append(names, s.name)
		}
	}
	return names
}

func reloadCommand() *cli.Command {
	return &cli.Command{
		Name:  "reload",
		Usage: "reload the local server's settings",
		Description: `Rereads the configuration file and TLS files without a restart. New
certificates and these settings take effect immediately:

   ` + strings.Join(reloadableNames(), "\n   ") + `

Prints the applied changes and any that need a restart. An invalid file
changes nothing. SIGHUP also triggers a reload and logs the result.`,
		Flags:        localFlags(),
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() > 0 {
				return usageError{errors.New("usage: coxswain reload --data-dir DIR")}
			}
			o, err := newOperator(c, dataDirDefault)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
			defer cancel()
			o.ctx = ctx
			var done admin.Reloaded
			if err := o.request(http.MethodPost, "/reload", nil, &done); err != nil {
				return err
			}
			_, err = fmt.Fprintln(c.App.Writer, strings.Join(reloadedLines(done), "\n"))
			return err
		},
	}
}

// reloadedLines formats the result of a reload.
func reloadedLines(done admin.Reloaded) (lines []string) {
	for _, change := range done.Changed {
		lines = append(lines, "changed: "+change)
	}
	for _, change := range done.Restart {
		lines = append(lines, "needs a restart: "+change)
	}
	if len(lines) == 0 {
		lines = append(lines, "no setting has changed")
	}
	if done.TLS {
		lines = append(lines, "the TLS files were read again")
	}
	return lines
}

// reloader applies configuration changes to a running server.
type reloader struct {
	given  map[string]string // flags and variables, which a reload cannot change
	server *server.Server
	log    zerolog.Logger

	mu    sync.Mutex
	texts map[string]string // the values in effect
}

// reload applies the reloadable settings. An invalid configuration changes nothing.
func (s *reloader) reload() (done admin.Reloaded, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o, err := loadOptions(s.given)
	if err != nil {
		return done, fmt.Errorf("nothing has changed: %w", err)
	}
	if err := s.server.SetLimits(o.Config); err != nil {
		return done, fmt.Errorf("nothing has changed: %w", err)
	}
	limitHeap(o.MemoryLimit)
	zerolog.SetGlobalLevel(o.logLevel)
	for _, name := range slices.Sorted(maps.Keys(o.texts)) {
		old, text := s.texts[name], o.texts[name]
		if text == old {
			continue
		}
		change := fmt.Sprintf("%s: %s instead of %s", name, shown(text), shown(old))
		if name == superUsersSetting {
			change = name
		}
		if slices.Contains(reloadableNames(), name) {
			done.Changed = append(done.Changed, change)
			s.texts[name] = text
		} else {
			done.Restart = append(done.Restart, change)
		}
	}
	done.TLS = o.ClientTLS.Cert != "" || o.TLS.Cert != "" || o.ZooKeeper.TLS.Cert != ""
	if err := s.server.ReloadTLS(); err != nil {
		return done, fmt.Errorf("settings were reloaded, but the previous certificates stay in use: %w", err)
	}
	return done, nil
}

// hangup reloads the settings and logs the result.
func (s *reloader) hangup() {
	done, err := s.reload()
	if err != nil {
		s.log.Error().Err(err).Msg("SIGHUP: the settings cannot be used")
		return
	}
	s.log.Info().Strs("changed", done.Changed).Strs("need_restart", done.Restart).Msg("SIGHUP: settings and TLS files reloaded")
}

// shown returns text, or "nothing" if it is empty.
func shown(text string) string {
	if text == "" {
		return "nothing"
	}
	return text
}
