package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/kubernetes"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/server"
)

// statefulSet returns the named StatefulSet in this pod's namespace. Requests to the servers' admin
// ports use the TLS files in COX_CA, COX_CERT and COX_KEY.
func statefulSet(name string, log zerolog.Logger) *kubernetes.Set {
	return kubernetes.InCluster(name, log, tlsFromEnvironment)
}

func tlsFromEnvironment() (*tls.Config, error) {
	files := clientenv.ReadCredentials()
	return client.LoadTLS(files.CA, files.Cert, files.Key)
}

// preparePod completes config for a server of the named StatefulSet. Without a name it returns nil.
func preparePod(ctx context.Context, name string, config *server.Config, log zerolog.Logger) (*kubernetes.Pod, error) {
	if name == "" {
		return nil, nil
	}
	return statefulSet(name, log).Prepare(ctx, config)
}

// releaseName matches NAMESPACE/NAME, both DNS labels.
var releaseName = regexp.MustCompile(`^([a-z0-9-]+)/([a-z0-9-]+)$`)

// podServers expands the --stateful-set value of "coxswain tls init" into the equivalent --server
// values, one per possible pod, for [parseServerHosts].
func podServers(text string) (parts []string, _ error) {
	fields := strings.Split(text, ",")
	release := releaseName.FindStringSubmatch(fields[0])
	if release == nil || strings.Contains(text, "=") {
		return nil, fmt.Errorf("--stateful-set %q: want NAMESPACE/NAME, such as default/coxswain", text)
	}
	for i, hosts := range kubernetes.Hosts(release[1], release[2]) {
		hosts[0] = fmt.Sprintf("%d=%s", i+1, hosts[0])
		parts = slices.Concat(parts, hosts, fields[1:])
	}
	return parts, nil
}

func rolloutCommand(stderr *logQueue) *cli.Command {
	return &cli.Command{
		Name:  "rollout",
		Usage: "replace outdated Kubernetes pods without losing the quorum",
		Description: `The Helm chart runs this command in a pod beside the servers. It evicts one
outdated pod at a time, and only while all other servers are healthy. It
needs the variables COX_CA, COX_CERT and COX_KEY to query the servers.

GET /readyz returns 200 while all servers are up to date and healthy.
Otherwise it returns 503 and what the rollout is waiting for.`,
		Flags: []cli.Flag{
			envFlag("stateful-set", "", "`NAME` of the servers' StatefulSet"),
			envFlag("admin-addr", "127.0.0.1:7183", "serve /readyz on `HOST:PORT`"),
			&cli.StringFlag{Name: "checksum", Usage: "act only while the StatefulSet's annotation " + kubernetes.ChecksumAnnotation + " is `TEXT`"},
		},
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() > 0 || c.String("stateful-set") == "" {
				return usageError{errors.New("usage: coxswain rollout --stateful-set NAME")}
			}
			listener, err := net.Listen("tcp", c.String("admin-addr"))
			if err != nil {
				return err
			}
			log := newLogger(zerolog.InfoLevel, styleJSON, stderr)
			rollout := statefulSet(c.String("stateful-set"), log).Rollout(c.String("checksum"))
			mux := http.NewServeMux()
			mux.Handle("GET /readyz", rollout)
			probes := &http.Server{Handler: mux, ReadTimeout: 10 * time.Second}
			ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
			defer cancel()
			go func() {
				rollout.Run(ctx)
				probes.Close()
			}()
			if err := probes.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				return err
			}
			return nil
		},
	}
}
