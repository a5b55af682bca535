package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	machine "github.com/coxswain-io/coxswain/client/internal/session"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A Config configures a [Client]. The zero value connects to a local server.
type Config struct {
	// Servers lists the host:port addresses of one cluster. They are tried in random order. If a
	// server has not responded after 250 ms, the client also tries the next one. Host names are
	// resolved on each dial. If DNS resolution fails, the previously resolved addresses are used.
	//
	// If empty, it defaults to the comma-separated COXSWAIN_SERVERS environment variable, which cox
	// sets for child processes, or else 127.0.0.1:7181. A path suffix in the variable, as in
	// HOST:PORT/app, applies [Client.Chroot].
	//
	// The COX_NAMESPACE environment variable roots the client at that namespace, whether or not
	// Servers is set. Dial fails if the path suffix is outside that namespace, and in the cases in
	// which [Client.Namespace] fails.
	//
	// If Servers is set, the client ignores the path suffix in COXSWAIN_SERVERS, and logs a warning
	// if that selects another namespace. COXSWAIN_NAMESPACE selects none in Go. While it is set,
	// requests fail with [ErrBadArguments] until the program has used that namespace or called
	// [Client.Namespace].
	Servers []string

	// Preferred optionally lists the Servers to try first, such as those in the local zone. A
	// client that falls back to another server moves back later, as described for Relocate.
	Preferred []string

	// Relocate moves a client without Preferred servers to the nearest server, if that saves more
	// than 5 ms per round trip. Setting the environment variable COXSWAIN_RELOCATE to 1 or true has
	// the same effect. Each server's limits must then be high enough for all clients to which it is
	// the nearest.
	//
	// The client looks for a better server within about ten seconds of connecting, and then about
	// once a minute. After losing its connection to a server, the client does not move back to that
	// server for five minutes, or for up to 80 minutes after repeated failures. A move keeps the
	// session, its watches and pending calls, and the state stays [Connected]. Sessions with a
	// timeout below four seconds do not move.
	Relocate bool

	// DisableRelocation keeps the client on its server for as long as that works, regardless of
	// Preferred, Relocate and COXSWAIN_RELOCATE.
	DisableRelocation bool

	// SessionTimeout is how long the session survives without contacting the service. The service
	// may grant a different timeout; see [SessionInfo]. The default is 10 seconds.
	SessionTimeout time.Duration

	// Name identifies the client in server logs and session lists. It is limited to 128 bytes and
	// defaults to program@host/pid.
	Name string

	// Level is the default read consistency. The zero value is [Linearizable]. A [Stale] client is
	// read-only and has no session.
	Level Level

	// Renew opens a new session whenever the current session expires, in whichever cluster responds.
	// Calls wait for the new session, and registrations ([Client.Register]) and persistent watches
	// carry over. The old session's ephemeral nodes are deleted, and its one-shot watches and
	// [Client.SessionContext] terminate with [ErrSessionExpired]. [SessionInfo].Renewals counts
	// expirations.
	//
	// Without Renew, the client renews its session only when that is safe: in the same cluster, and
	// if the session owned nothing but registrations and the jobs of queue workers. Any other
	// ephemeral node, such as a lock, counts from when its create is sent until the client deletes
	// it. A session from Handover is assumed to own such nodes. Renewal is also unsafe if another
	// session has taken the path of a registration, other than a service instance. If it is not
	// safe, the client logs a warning and terminates, so that writes that relied on the lost nodes
	// keep failing.
	Renew bool

	// DisableRenewal makes every expiry terminate the client. It has no effect with Renew.
	DisableRenewal bool

	// RetryFor limits how long a call waits for an available server before failing, without effect,
	// with [ErrUnreached]. Writes rejected with [ErrThrottled] are retried with backoff for the
	// same duration. The limit does not apply to Dial, [Client.Register] or writes already sent.
	// [WithRetryFor] overrides it per call.
	//
	// If zero, calls wait until their context is done and throttled writes are not retried.
	RetryFor time.Duration

	// Handover optionally resumes a session from [Client.Export]. SessionTimeout then applies only
	// to later sessions. If the session has expired, Dial returns [ErrSessionExpired] or, with
	// Renew, opens a new session with Renewals set to 1.
	Handover Handover

	// TLS configures transport encryption; see [LoadTLS]. A server's certificate must chain to
	// RootCAs and list the host from Servers as a subject alternative name.
	//
	// If nil, connections are plaintext, unless Servers comes from COXSWAIN_SERVERS and COX_CA,
	// COX_CERT or COX_KEY names a file to load.
	TLS *tls.Config

	// User is authenticated with Password or Token. All three are optional with a TLS client
	// certificate. The default is anonymous, unless Servers comes from COXSWAIN_SERVERS: then
	// COX_USER is used with the first line of the file named by COX_PASSWORD_FILE or
	// COX_TOKEN_FILE.
	User     string
	Password Secret
	Token    Secret // includes the user name, so User is optional

	// PasswordFile, TokenFile and CAFile supply Password, Token and TLS.RootCAs. They are reread
	// for each connection, so they can be replaced while the client runs. While a file is
	// unreadable or slow to read, the previous value is used. If a server rejects a new password or
	// token from a file, the client tries the last one that was accepted. CAFile enables TLS.
	PasswordFile, TokenFile, CAFile string

	// InsecureLogin allows sending Password or Token in plaintext to a remote host, exposing it to
	// eavesdroppers. By default credentials require TLS or a local server.
	InsecureLogin bool

	// Observe is an optional hook for metrics and tracing. It is invoked at the start of each call
	// with the context, operation ("get", "set", "multi") and view-relative path, which is empty
	// for multi-path calls. It returns the trace to propagate and an optional completion callback.
	// Both functions run in the caller's goroutine. Background traffic, such as heartbeats and
	// registrations, is not observed.
	Observe func(ctx context.Context, kind, path string) (Trace, func(CallEnd))

	// DialContext optionally replaces the TCP dialer, for proxies and tests. It receives the
	// address as written in Servers and must honor ctx. While one server is slow to respond,
	// DialContext is called concurrently for other servers. With Preferred or Relocate, it is also
	// called while the client is connected. TLS is layered over the returned connection.
	DialContext func(ctx context.Context, network, addr string) (net.Conn, error)

	root   chroot                // from COXSWAIN_SERVERS or COX_NAMESPACE
	secret *rereader[Secret]     // rereads PasswordFile or TokenFile; nil without them
	roots  func() *x509.CertPool // rereads CAFile; nil without it

	ownServers     bool   // Servers was set explicitly rather than defaulted
	namespace      string // from COX_NAMESPACE
	namespaceAlias string // from COXSWAIN_NAMESPACE
	namespaceRoot  bool   // root is from COX_NAMESPACE alone
}

// A Trace is a W3C trace context. The zero value means no trace.
type Trace = wire.Trace

// A CallEnd describes a completed call; see [Config].Observe.
type CallEnd struct {
	Server   string // address connected to at completion, if any
	Attempts int    // times sent, including after reconnects and throttling
	Duration time.Duration
	Err      error // the call's error without the expected version; nil on success
}

// validate returns cfg with defaults applied, or an error for the first invalid setting.
func (cfg Config) validate() (Config, error) {
	cfg.ownServers = len(cfg.Servers) > 0
	if !cfg.ownServers {
		servers, root, err := addr.ParseCluster(os.Getenv(serversVariable))
		if err != nil {
			return cfg, fmt.Errorf("environment variable %s: %w: %w", serversVariable, ErrBadAddress, err)
		}
		if root != "" {
			if err := znode.ValidatePath(root); err != nil {
				return cfg, fmt.Errorf("environment variable %s: %w", serversVariable, invalid("dial", err))
			}
		}
		cfg.Servers, cfg.root = servers, chroot(root)
		credentials := clientenv.ReadCredentials()
		if len(servers) > 0 && cfg.PasswordFile == "" && cfg.TokenFile == "" {
			if cfg, err = cfg.loginFromEnvironment(credentials); err != nil {
				return cfg, err
			}
		}
		if len(servers) > 0 && cfg.TLS == nil && cfg.DialContext == nil && cfg.CAFile == "" {
			cfg.CAFile = credentials.CA
			if cfg.TLS, err = LoadTLS(cfg.CAFile, credentials.Cert, credentials.Key); err != nil {
				return cfg, fmt.Errorf("environment variables COX_CA, COX_CERT and COX_KEY: %w", err)
			}
		}
	}
	if len(cfg.Servers) == 0 {
		cfg.Servers = []string{serverDefault}
	}
	if !cfg.Relocate && !cfg.DisableRelocation {
		switch value := os.Getenv(relocateVariable); strings.ToLower(strings.TrimSpace(value)) {
		case "1", "true":
			cfg.Relocate = true
		case "", "0", "false":
		default:
			return cfg, fmt.Errorf("environment variable %s: invalid value %q: use 1, true, 0 or false", relocateVariable, value)
		}
	}
	cfg.SessionTimeout = cmp.Or(cfg.SessionTimeout, timeoutDefault)
	if cfg.SessionTimeout < time.Millisecond {
		return cfg, fmt.Errorf("session timeout %v is too short: use at least a second", cfg.SessionTimeout)
	}
	if cfg.RetryFor < 0 {
		return cfg, fmt.Errorf("invalid Config.RetryFor %v: use a positive duration, or 0 to retry until the context is done", cfg.RetryFor)
	}
	if cfg.Name == "" {
		cfg.Name = ownName()
	}
	if len(cfg.Name) > wire.NameBytesMax {
		return cfg, fmt.Errorf("client name has %d bytes, the limit is %d", len(cfg.Name), wire.NameBytesMax)
	}
	if cfg.Level > Session && cfg.Level != Stale {
		return cfg, fmt.Errorf("unknown read level %d: use Linearizable, Session or Stale", cfg.Level)
	}
	if cfg.Level == Stale && !cfg.Handover.IsZero() {
		return cfg, errors.New("Config.Handover cannot be used with level Stale, which has no session")
	}
	if err := cfg.openFiles(); err != nil {
		return cfg, err
	}
	return cfg.login()
}

func (cfg *Config) renewal() machine.Renewal {
	switch {
	case cfg.Renew:
		return machine.RenewAlways
	case cfg.DisableRenewal:
		return machine.RenewNever
	}
	return machine.RenewIfSafe
}

// ownName returns a name that identifies this process to operators. It omits the host name if that
// is unavailable and truncates the result to the maximum length.
func ownName() string {
	name := filepath.Base(os.Args[0])
	if host, err := os.Hostname(); err == nil {
		name += "@" + host
	}
	pid := "/" + strconv.Itoa(os.Getpid())
	return strings.ToValidUTF8(name[:min(len(name), wire.NameBytesMax-len(pid))], "") + pid
}
