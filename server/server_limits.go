package server

import (
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/problem"
)

// SetLimits applies these fields of config to a running server: ConnectionsMax,
// ConnectionsPerAddressMax, ConnectionsPerUserMax, SessionsPerUserMax, WatchesMax,
// WatchesPerConnectionMax, RequestsInFlightMax, BytesInFlightMax, DiskWatermark, MemoryLimit,
// SlowLog and PreferredLeaders. Lowering a limit does not revoke what clients already hold.
func (s *Server) SetLimits(config Config) error {
	if err := config.validateLimits(); err != nil {
		return err
	}
	config.ID, config.openFiles = s.config.ID, s.config.openFiles
	lowered, err := config.boundConnections()
	if err != nil {
		return err
	}
	if lowered != "" {
		s.log.Info().Msg(lowered)
	}
	s.limits.Store(config.limits())
	s.work.SetLimits(config.RequestsInFlightMax, config.BytesInFlightMax)
	s.watches.with(func(t *watch.Table[*conn]) { t.Max, t.PerWatcher = config.WatchesMax, config.WatchesPerConnectionMax })
	return nil
}

// WritesRefused returns why the cluster rejects writes that add data, or "" if it accepts them.
func (s *Server) WritesRefused() string { return s.resources.shortage() }

// ReportHTTPLimit raises the problem [health.HTTPFull] for a minute. reason names the limit.
func (s *Server) ReportHTTPLimit(reason string) {
	s.refusals.Add(time.Now(), problem.Refusal{Code: health.HTTPFull, Limit: reason}, reason)
}
