package takeover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/server"
)

// Try runs a temporary server with a copy of the local member's nodes until ctx is done, so that
// the operator can test clients. It uses the ZooKeeper settings in config, with offset added to the
// port numbers, and logs each login and rejection.
func Try(ctx context.Context, local *zoocfg.Server, config *server.Config, offset int, log zerolog.Logger) error {
	nodes, err := readNodes(local)
	if err != nil {
		return err
	}
	trial, err := trialConfig(config, offset)
	if err != nil {
		return err
	}
	// Create the listeners unbound, and bind them only once the copy is complete. The native port
	// is never bound, because ZooKeeper's login requirements do not cover it.
	ports := map[string]*port{}
	trial.Listen = func(_, addr string) (listener net.Listener, err error) {
		ports[addr], err = newPort(addr)
		return ports[addr], err
	}
	trial.Log = new(log.Hook(zerolog.HookFunc(func(e *zerolog.Event, level zerolog.Level, message string) {
		if level < zerolog.WarnLevel && message != "identified a ZooKeeper client" {
			e.Discard()
		}
	})))
	if trial.DataDir, err = os.MkdirTemp("", "coxswain-try"); err != nil {
		return err
	}
	defer os.RemoveAll(trial.DataDir)
	s, err := server.Start(trial)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := fill(ctx, s, nodes); err != nil {
		return fmt.Errorf("copying the nodes: %w", err)
	}
	ready := log.Info().Int("nodes", nodes.Len())
	for name, addr := range map[string]string{"zookeeper": trial.ZooKeeperAddr, "zookeeper_secure": trial.ZooKeeper.SecureAddr} {
		if addr == "" {
			continue
		}
		if err := ports[addr].bind(); err != nil {
			return fmt.Errorf("%w; choose another --port-offset", err)
		}
		ready.Str(name, addr)
	}
	ready.Msg("connect test clients now; Ctrl-C discards their writes")
	<-ctx.Done()
	return nil
}

func readNodes(local *zoocfg.Server) (*zkimport.Copy, error) {
	files, err := loadSource(local, 0)
	if err != nil {
		return nil, err
	}
	nodes := zkimport.FromNodes(files.Zxid(), slices.Collect(files.Nodes()))
	if first, count := nodes.Problems(1); count > 0 {
		return nil, fmt.Errorf("%v; run coxswain zookeeper check first", first[0])
	}
	return nodes, nil
}

// trialConfig returns the configuration of a single server that treats ZooKeeper clients as config
// does, with offset added to its ZooKeeper ports.
func trialConfig(config *server.Config, offset int) (trial server.Config, _ error) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return trial, err
	}
	trial = server.Config{
		ClientAddr: "127.0.0.1:0", RaftAddr: free.Addr().String(), DiskWatermark: config.DiskWatermark,
		ZooKeeperAddr: config.ZooKeeperAddr, ZooKeeper: config.ZooKeeper, ZooKeeperWords: config.ZooKeeperWords,
		ClientTLS: config.ClientTLS, ClientCertOptional: config.ClientCertOptional, ClientPlaintext: config.ClientPlaintext,
		AllowAnonymous: config.AllowAnonymous,
	}
	trial.ZooKeeper.TakeOver, trial.ZooKeeper.KeepWayBack = false, false
	for _, addr := range []*string{&trial.ZooKeeperAddr, &trial.ZooKeeper.SecureAddr} {
		if host, text, err := net.SplitHostPort(*addr); err == nil {
			number, _ := strconv.Atoi(text) // zoocfg has validated the port
			*addr = net.JoinHostPort(host, strconv.Itoa(number+offset))
		}
	}
	return trial, free.Close()
}

func fill(ctx context.Context, s *server.Server, nodes *zkimport.Copy) error {
	if err := s.Ready(ctx); err != nil {
		return err
	}
	c, err := dialAdministrator(ctx, s)
	if err != nil {
		return err
	}
	return errors.Join(nodes.Write(ctx, c, func(int) {}), c.Close(ctx))
}

func dialAdministrator(ctx context.Context, s *server.Server) (*client.Client, error) {
	return client.Dial(clientenv.WithoutNamespace(ctx), client.Config{
		Servers:     []string{"127.0.0.1:1"}, // a placeholder that DialContext ignores
		DialContext: func(context.Context, string, string) (net.Conn, error) { return s.ConnectAdministrator() },

		// Stay on this connection even if COXSWAIN_RELOCATE is set.
		DisableRelocation: true,
	})
}
