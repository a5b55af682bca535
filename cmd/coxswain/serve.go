package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/tracing"
	"github.com/coxswain-io/coxswain/internal/base/buildinfo"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/consensus/loglines"
	"github.com/coxswain-io/coxswain/internal/ports/etcd"
	"github.com/coxswain-io/coxswain/server"
)

// drainMax bounds a graceful shutdown. A shutdown that is cut short loses no data, but may cause an
// election.
const drainMax = 10 * time.Second

// serveCommand returns the command that runs a server, whose log goes to stderr.
func serveCommand(stderr *logQueue) *cli.Command {
	return &cli.Command{
		Name:  "serve",
		Usage: "run a server",
		Description: `Without flags, runs a single-server cluster on loopback and stores its data
in ./coxswain-data.

For a three-server cluster, create certificates with coxswain tls init and
pass the same --members on every host:

   coxswain serve --id 1 --client-addr a:7181 --raft-addr a:7182 \
       --members 1=a:7182,2=b:7182,3=c:7182 \
       --tls-cert server-1.pem --tls-key server-1.key \
       --tls-client-ca ca.pem \
       --raft-cert raft-1.pem --raft-key raft-1.key --raft-ca raft-ca.pem \
       --super-user-file super-user

Beyond loopback, clients need a login or a certificate. To admit anonymous
clients on a trusted network, pass --allow-anonymous.

The admin port serves /livez (200 while the process is running), /readyz
(200 while it is serving clients), /status (JSON) and /metrics (Prometheus).

On SIGTERM or Ctrl-C, the server moves its clients to other servers,
transfers leadership and exits with status 0. After a second signal it stops
waiting for clients, and exits within 10 s. SIGHUP reloads the settings and
TLS files, like coxswain reload, unless the server's terminal was closed, in
which case it stops.

Set OTEL_EXPORTER_OTLP_ENDPOINT to send spans for traced client requests to
an OpenTelemetry collector.

Every flag --some-name can also be set as COXSWAIN_SOME_NAME or as some-name
in the configuration file. Empty variables are ignored.`,
		Flags: serveFlags(), CustomHelpTemplate: groupedHelp(),
		OnUsageError: func(c *cli.Context, err error, _ bool) error {
			return serveFailed(c.String("log-format"), wrongUsage(c, err, false))
		},
		Action: func(c *cli.Context) error {
			if c.NArg() > 0 {
				err := fmt.Errorf("serve takes flags only, not %q (a switch is set as --join or --join=yes)", c.Args().First())
				return serveFailed(c.String("log-format"), usageError{err})
			}
			given := givenSettings(c)
			o, err := loadOptions(given)
			logFormat := o.texts["log-format"]
			if err != nil {
				return serveFailed(logFormat, usageError{err})
			}
			return serveFailed(logFormat, serve(o, given, stderr))
		},
	}
}

// serveError is a fatal server error. It is also logged, in the configured format.
type serveError struct {
	error
	style logStyle
}

func (e serveError) Unwrap() error { return e.error }

func serveFailed(logFormat string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, server.ErrAnonymousNotAllowed) {
		err = usageError{err} // a restart cannot fix it
	}
	// Ignore an invalid --log-format, which may be what err is about.
	style, _ := styleOf(logFormat)
	return serveError{err, style}
}

func serve(o *options, given map[string]string, stderr *logQueue) error {
	// This may re-execute the program, so it must precede any output.
	raiseTimerSlack()
	signal.Ignore(syscall.SIGPIPE)     // keep running if the log's reader exits
	zerolog.SetGlobalLevel(o.logLevel) // set globally, so that a reload can change it
	log := newLogger(zerolog.TraceLevel, o.logStyle, stderr)
	build := buildinfo.Read()
	log.Info().Str("version", build.Version).Str("commit", build.Commit).Str("commit_date", build.Date).Msg("starting")
	slog.SetDefault(slog.New(zerolog.NewSlogHandler(log))) // for libraries that use log or slog
	loglines.ExitOnPanic(func(err error) {
		log.Error().Err(err).Msg("fatal error; exiting")
		stderr.close(exitFlushWait)
		// Exit with status 2, as a panic does. The systemd unit does not restart the server after
		// that status.
		os.Exit(2)
	})
	for _, warning := range o.overridden {
		log.Warn().Msg(warning)
	}
	warnOpenPorts(log, o)
	warnOpenKeys(log, o.ClientTLS.Key, o.TLS.Key, o.ZooKeeper.TLS.Key)
	stop := make(chan os.Signal, 2)
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(stop)
	starting, started := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer started()
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)

	config := o.Config
	// Check that the data directory is unused before opening any port. Otherwise a second server on
	// the same directory would only report that a port is in use.
	if err := consensus.CheckUnused(config.DataDir); err != nil {
		return err
	}
	// Open the admin ports before the server, whose first start may wait a long time for its peers.
	ports := adminPorts{dataDir: config.DataDir, log: log}
	defer ports.close()
	var adminListens string
	if o.adminAddr != "" {
		var err error
		if ports.port, err = listenAdmin(o); err != nil {
			return err
		}
		adminListens = ports.port.Addr()
	}
	captureStandardLog(log)
	gateways, err := openGateways(o, log)
	defer gateways.close(context.Background())
	if err != nil {
		return err
	}
	notify(log, "STATUS=starting")
	config.Waiting = ports.waiting
	limitHeap(config.MemoryLimit)
	config.TuneGC = os.Getenv("GOGC") == ""
	config.Log, config.Interrupt = &log, starting.Done()
	config.Version, config.Commit, config.CommitDate = build.Version, build.Commit, build.Date
	pod, err := preparePod(starting, o.statefulSet, &config, log)
	if err != nil {
		return err
	}
	if tracing.Wanted() {
		traces, err := tracing.New(context.Background(), build.Version, config.ID, log)
		if err != nil {
			// Only warn: platforms often set the OTEL variables for all programs, so unsupported
			// values must not keep the server from starting.
			log.Warn().Err(err).Msg("tracing is disabled")
		} else {
			defer closeTraces(traces)
			config.Traced = traces.Request
		}
	}
	if gateways.http != nil {
		config.HTTPAddr, config.ChecksHealth = gateways.http.Addr(), gateways.prober != nil
	}
	if o.adminUsesTLS() {
		config.ConsoleAddr = adminListens
	}
	config.Metrics = gateways.writeMetrics
	agent, err := newAgent(o, &config, log)
	if err != nil {
		return err
	}
	s, err := server.Start(config)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := o.recordPeerTLS(); err != nil {
		log.Warn().Err(err).Msg("failed to record the Raft TLS paths; coxswain members recover will need --config")
	}
	ready, stopAgent := runAgent(agent, s)
	defer stopAgent()
	// Open the admin socket first, so that it exists by the time /readyz succeeds.
	current := &reloader{given: given, server: s, log: log, texts: o.texts}
	if err := ports.control(s, current.reload, agent.Handler(s)); err != nil {
		return err
	}
	if ports.port != nil {
		gateways.serveConsole(o, ports.port, s)
	}
	gateways.started(s)
	if gateways.etcd != nil && ports.port != nil {
		gateways.etcd.ServeMetrics(etcd.Metrics{Permit: o.metricsRule(ports.port.Addr()).permit, Write: s.WriteMetrics})
	}
	if pod != nil {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go pod.Reconcile(ctx, s)
		stop = pod.DelayStop(ctx, s, stop)
	}
	return serveUntil(s, ready, stop, hangups, current, adminListens, gateways)
}

// closeTraces flushes the remaining spans, waiting up to a second. The exporter logs any failure.
func closeTraces(traces *tracing.Exporter) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = traces.Close(ctx)
}

// serveUntil logs when the server is ready, waits for a signal, and stops the server.
func serveUntil(s *server.Server, awaitReady func(context.Context) error, stop chan os.Signal, hangups <-chan os.Signal, current *reloader, adminListens string, gateways gateways) error {
	log := current.log
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	terminal := isatty.IsTerminal(os.Stderr.Fd())
	ready := make(chan error, 1)
	go func() { ready <- awaitReady(ctx) }()
	waiting := time.NewTicker(5 * time.Second)
	defer waiting.Stop()
	var alive <-chan time.Time
	if timeout, err := daemon.SdWatchdogEnabled(false); err != nil {
		log.Warn().Err(err).Msg("ignoring the systemd watchdog")
	} else if timeout > 0 {
		ticker := time.NewTicker(timeout / 2)
		defer ticker.Stop()
		alive = ticker.C
	}
	for {
		select {
		case <-alive:
			// Call Status as a liveness check. If the server is stuck, the call blocks and the
			// watchdog is not notified.
			s.Status()
			notify(log, daemon.SdNotifyWatchdog)
		case err := <-ready:
			if errors.Is(err, server.ErrAnonymousNotAllowed) {
				// The server may already lead, or have clients on loopback.
				drain, cancel := context.WithTimeout(context.Background(), drainMax)
				defer cancel()
				_ = s.Drain(drain) // at worst, the others hold an election
			}
			if err != nil {
				return err
			}
			st := s.Status()
			me := strconv.FormatUint(st.Server, 10)
			line := log.Info()
			if addr := s.ZooKeeperAddr(); addr != "" {
				line.Str("zookeeper", addr)
			}
			if addr := s.ZooKeeperSecureAddr(); addr != "" {
				line.Str("zookeeper_secure", addr)
			}
			gateways.addTo(line)
			line.Str("version", st.Version).Uint64("id", st.Server).Str("clients", s.ClientAddr()).Str("raft", cmp.Or(st.Members[me], st.Joining[me], st.Observers[me])).
				Str("admin", adminListens).Int("members", len(st.Members)).Stringer("zxid", st.Zxid).Msg("ready")
			if n := len(st.Members) + len(st.Joining); n%2 == 0 {
				log.Warn().Msg(evenMembers(n))
			}
			if st.OpenToAll != "" {
				log.Warn().Msg(st.OpenToAll)
			}
			notify(log, daemon.SdNotifyReady, "STATUS=serving clients at "+s.ClientAddr())
			waiting.Stop()
			ready = nil
		case <-waiting.C:
			log.Info().Msg("waiting for a majority of the members to be reachable")
		case <-hangups:
			if terminal && !isatty.IsTerminal(os.Stderr.Fd()) {
				select {
				case stop <- syscall.SIGHUP: // the terminal of the server was closed
				default:
				}
				continue
			}
			current.hangup()
		case sig := <-stop:
			log.Info().Stringer("signal", sig).Msg("draining: clients connect to other servers")
			notify(log, daemon.SdNotifyStopping, "STATUS=moving clients to other servers")
			drain, cancel := context.WithTimeout(context.Background(), drainMax)
			defer cancel()
			stopped := make(chan struct{})
			defer close(stopped)
			go hurryOnSignal(log, stop, stopped, cancel)
			gateways.close(drain)
			if err := s.Drain(drain); err != nil {
				log.Warn().Err(err).Msg("stopping before the drain was complete")
			}
			if err := s.Close(); err != nil {
				return err
			}
			log.Info().Msg("stopped")
			return nil
		}
	}
}

// hurriedStopMax is how long closing the files may take after a second signal.
const hurriedStopMax = 10 * time.Second

// hurryOnSignal cuts the drain short when a second signal arrives. If the server has still not
// stopped after hurriedStopMax, for example because a file operation hangs, it exits the process.
func hurryOnSignal(log zerolog.Logger, signals <-chan os.Signal, stopped <-chan struct{}, endDrain func()) {
	select {
	case <-signals:
		log.Info().Msgf("second signal: exiting within %v, even if files cannot be closed", hurriedStopMax)
		endDrain()
	case <-stopped:
		return
	}
	select {
	case <-time.After(hurriedStopMax):
		os.Exit(1)
	case <-stopped:
	}
}

// notify sends status lines to systemd, if the server runs as a systemd unit.
func notify(log zerolog.Logger, lines ...string) {
	if _, err := daemon.SdNotify(false, strings.Join(lines, "\n")+"\n"); err != nil {
		log.Warn().Err(err).Msg("failed to notify systemd")
	}
}
