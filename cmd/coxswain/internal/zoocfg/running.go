package zoocfg

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/jvm"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
)

// Running is the configuration of a running ZooKeeper, including its JVM's actual options.
type Running struct {
	Config
	Dir      string            // ZooKeeper's working directory; empty if unknown
	Doubts   []string          // why this may not be the configuration in effect
	Blockers []string          // settings that rule out a take-over
	Losses   map[string]string // the effect of each key that a take-over would drop

	// implied holds every setting that ZooKeeper's configuration translates to. Unlike Settings, it
	// includes those that the user has overridden.
	implied   map[string]string
	servesTLS bool
}

// mainClasses lists ZooKeeper's own main classes, which read only zoo.cfg and system properties. A
// program that embeds ZooKeeper may configure it in other ways.
var mainClasses = []string{"org.apache.zookeeper.server.quorum.QuorumPeerMain", "org.apache.zookeeper.server.ZooKeeperServerMain"}

// fileOnlyKeys are limits for which ZooKeeper ignores a system property.
var fileOnlyKeys = []string{"tickTime", "minSessionTimeout", "maxSessionTimeout", "maxClientCnxns"}

// Observe translates the configuration of the running ZooKeeper: its zoo.cfg and the options of the
// JVM that listens on its client port. If that process cannot be inspected, it adds the reason to
// Doubts and falls back to the environment and start scripts.
func (s *Server) Observe(given map[string]string, getenv func(string) string) (*Running, error) {
	process, err := jvm.Listening(cmp.Or(s.Addr, s.SecureAddr))
	return s.observe(process, err, given, environmentOptions(getenv))
}

func (s *Server) observe(process *jvm.Process, hidden error, given, options map[string]string) (*Running, error) {
	r := &Running{}
	standard := hidden == nil && slices.Contains(mainClasses, process.Main) && len(process.Args) == 1
	switch {
	case hidden != nil:
		r.Doubts = append(r.Doubts, hidden.Error())
	case !standard:
		r.Doubts = append(r.Doubts, fmt.Sprintf("the process runs %.80q, not ZooKeeper's own main class with a zoo.cfg", process.Main))
	default:
		clear(options)
	}
	if process != nil {
		r.Dir = process.Dir
		for name, value := range process.Properties {
			if key, ok := keyOf(name); ok && !slices.Contains(fileOnlyKeys, key) {
				options[key] = value
			}
		}
	}
	t, err := newTranslator(s.file, given, options)
	if err != nil {
		return nil, err
	}
	if standard {
		for key, value := range options {
			// The JVM's value wins for properties without the "zookeeper." prefix, because zoo.cfg
			// cannot set those.
			if _, unprefixed := keyOf(key); unprefixed {
				t.values[key] = value
			}
		}
		r.checkProcess(process, s.file, t.values)
	} else {
		t.assumeScripts(filepath.Dir(s.file))
	}
	if t.values["ssl.protocol"] == "TLSv1.3" && t.values["ssl.enabledProtocols"] == "" && t.values["ssl.keyStore.location"] != "" {
		// With ssl.protocol=TLSv1.3, newer versions of ZooKeeper also accept TLS 1.2, so test
		// whether this one does.
		if accepted, err := acceptsTLS12(cmp.Or(s.SecureAddr, s.Addr)); err != nil {
			r.Doubts = append(r.Doubts, fmt.Sprintf("testing for TLS 1.2: %v", err))
		} else if accepted {
			t.values["ssl.enabledProtocols"] = "TLSv1.2,TLSv1.3"
		}
	}
	r.translate(t)
	return r, nil
}

// handshakeTimeout allows for a JVM's first handshake, which can take seconds.
const handshakeTimeout = 10 * time.Second

// acceptsTLS12 reports whether the server at addr accepts TLS 1.2, judging by whether the handshake
// gets as far as its certificate.
func acceptsTLS12(addr string) (accepted bool, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return false, err
	}
	defer socket.Close()
	_ = tls.Client(socket, &tls.Config{MaxVersion: tls.VersionTLS12, InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error {
		accepted = true
		return errors.New("probe complete")
	}}).HandshakeContext(ctx) // the error is ignored, because the handshake is always aborted
	return accepted, ctx.Err()
}

// checkProcess adds to r.Doubts if the process may not be running with the current content of file,
// or of the other files that it read at startup.
func (r *Running) checkProcess(p *jvm.Process, file string, values map[string]string) {
	ours, err1 := wholefile.Read(file)
	theirs, err2 := p.ReadFile(p.Args[0])
	if err := errors.Join(err1, err2); err != nil || !bytes.Equal(ours, theirs) {
		r.Doubts = append(r.Doubts, fmt.Sprintf("ZooKeeper was started with %q, which is unreadable or differs from %s", p.Args[0], file))
	}
	readOnce := slices.Clone(p.Files)
	// zoo.cfg must not have changed since the start either, unless there is a dynamic
	// configuration. ZooKeeper then rewrites zoo.cfg while it runs.
	if values["dynamicConfigFile"] == "" {
		readOnce = append(readOnce, p.Args[0])
	}
	if jaas := jaasFile(p.Properties[jaasKey]); jaas != "" {
		readOnce = append(readOnce, jaas)
	}
	for _, name := range readOnce {
		if err := p.CheckUnchanged(name); err != nil {
			r.Doubts = append(r.Doubts, fmt.Sprintf("%v; restart ZooKeeper", err))
		}
	}
}

func (r *Running) translate(t *translator) {
	r.Losses, r.implied, t.running = map[string]string{}, map[string]string{}, r
	r.Blockers = t.blockers()
	t.translate()
	for _, err := range t.errs {
		r.Blockers = append(r.Blockers, err.Error())
	}
	r.Config = t.Config
}
