package main

import (
	"context"
	"errors"
	"os"
	"sync"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/takeover"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/server"
)

func (o *options) checkTakeOver() error {
	switch z := &o.ZooKeeper; {
	case z.TakeOver && o.zooCfgFile == "":
		return errors.New("--take-over requires --zookeeper-config")
	case z.KeepWayBack && !z.TakeOver:
		return errors.New("--keep-way-back requires --take-over")
	}
	return nil
}

// newAgent prepares config for a take-over. It returns nil without --take-over.
func newAgent(o *options, config *server.Config, log zerolog.Logger) (*takeover.Agent, error) {
	if !config.ZooKeeper.TakeOver {
		return nil, nil
	}
	local, err := zoocfg.ReadServer(o.zooCfgFile, os.Getenv)
	if err != nil {
		return nil, err
	}
	if local.Owns(config.DataDir) {
		log.Warn().Msg(takeover.OwnedWarning(config.DataDir))
	}
	agent, err := takeover.NewAgent(local, config, &o.sources, log)
	if err != nil {
		return nil, err
	}
	config.Listen = agent.Listen
	return agent, nil
}

// runAgent runs agent, if any, until stop is called. ready is like [server.Server.Ready].
func runAgent(agent *takeover.Agent, s *server.Server) (ready func(context.Context) error, stop func()) {
	if agent == nil {
		return s.Ready, func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { agent.Run(ctx, s) })
	return func(ctx context.Context) error { return agent.Begin(ctx, s) }, func() {
		cancel()
		running.Wait()
	}
}
