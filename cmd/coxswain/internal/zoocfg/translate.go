package zoocfg

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// ZooKeeper's defaults.
const (
	defaultTickMS                = 3000
	defaultMinTicks              = 2
	defaultMaxTicks              = 20
	defaultConnectionsPerAddress = 60
	defaultAdminPort             = 8080
)

// Config is a translated configuration.
type Config struct {
	Settings  map[string]string // by flag name
	Passwords map[string]string // by key store path
	Warnings  []string          // including one for each ignored key
	// ImportCommand imports ZooKeeper's data files. It is empty if there are none, and in a take-over.
	ImportCommand string
}

// Load translates file. The given settings take precedence and are omitted from the result.
func Load(file string, given map[string]string, getenv func(string) string) (*Config, error) {
	t, err := newTranslator(file, given, environmentOptions(getenv))
	if err != nil {
		return nil, err
	}
	t.checkScripts(filepath.Dir(file))
	t.translate()
	if err := errors.Join(t.errs...); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return &t.Config, nil
}

type translator struct {
	Config
	values map[string]string // keys not yet translated
	given  map[string]string
	errs   []error

	takeOver bool     // ZooKeeper runs beside the server
	running  *Running // nil unless the values are those of a running ZooKeeper
}

// newTranslator reads file, whose keys take precedence over the JVM's options.
func newTranslator(file string, given, options map[string]string) (*translator, error) {
	static, err := readProperties(file)
	if err != nil {
		return nil, err
	}
	t := &translator{
		Config: Config{Settings: map[string]string{}, Passwords: map[string]string{}},
		values: map[string]string{}, given: given,
	}
	maps.Copy(t.values, options)
	maps.Copy(t.values, static)
	t.detectTakeOver(t.values["dataDir"])
	return t, nil
}

func (t *translator) translate() {
	dataDir := t.dataDir()
	t.placeData(dataDir)
	t.clientPorts(t.ensemble(dataDir))
	t.adminPort()
	t.limits()
	t.words()
	t.authentication()
	t.quorumSecurity()
	t.leftovers()
}

func (t *translator) fail(key, format string, args ...any) {
	t.errs = append(t.errs, fmt.Errorf("%q: %s", key, fmt.Sprintf(format, args...)))
}

func (t *translator) warn(format string, args ...any) {
	t.Warnings = append(t.Warnings, "ZooKeeper configuration: "+fmt.Sprintf(format, args...))
}

// set records a translated setting, unless the value is empty or the user has given the setting
// explicitly.
func (t *translator) set(name, value string) {
	if t.running != nil {
		t.running.implied[name] = value
	}
	switch given, overridden := t.given[name]; {
	case value == "":
	case !overridden:
		t.Settings[name] = value
	case given != value:
		t.warn("overridden by --%s", name)
	}
}

func (t *translator) setting(name string) string { return cmp.Or(t.given[name], t.Settings[name]) }

func (t *translator) take(key string) string {
	defer delete(t.values, key)
	return t.values[key]
}

// keys returns the remaining keys that start with prefix, in order.
func (t *translator) keys(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.values)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// number takes key's value as an integer of at most limit. It returns fallback if key is unset or
// -1.
func (t *translator) number(key string, fallback, limit int) int {
	text := cmp.Or(t.take(key), "-1")
	n, err := strconv.Atoi(text)
	if err != nil || n < -1 || n > limit {
		t.fail(key, "want a number up to %d without quotes or a trailing comment, not %q", limit, text)
	} else if n >= 0 {
		return n
	}
	return fallback
}

// boolean takes key's value as a boolean. It is stricter than Java, which reads every misspelling
// as false.
func (t *translator) boolean(key string, fallback bool) bool {
	text := strings.ToLower(cmp.Or(t.take(key), strconv.FormatBool(fallback)))
	if text != "true" && text != "false" {
		t.fail(key, "want true or false without quotes or a trailing comment, not %q", text)
	}
	return text == "true"
}

func (t *translator) enable(name, key string) {
	if t.boolean(key, false) {
		t.set(name, "true")
	}
}

func list(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

func (t *translator) dataDir() string {
	dir := t.take("dataDir")
	if dir == "" {
		t.fail("dataDir", "not set")
	}
	return dir
}

func (t *translator) placeData(dir string) {
	if t.given["data-dir"] == "" {
		t.set("data-dir", DefaultDataDir(dir))
	}
	t.checkNewDataDir(dir)
	if !t.takeOver {
		t.ImportCommand = importCommand(dir, t.values["dataLogDir"])
	}
}

// address takes a host and a port key and joins their values. It returns "" if the port is unset or
// 0.
func (t *translator) address(hostKey, portKey string, defaultPort int) string {
	host, port := t.take(hostKey), t.number(portKey, defaultPort, math.MaxUint16)
	if port != 0 {
		return net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(port))
	}
	if host != "" {
		t.fail(hostKey, "requires %s", portKey)
	}
	return ""
}

func (t *translator) clientPorts(self member) {
	plain, secure := t.clientPort("clientPort", self.client), t.clientPort("secureClientPort", self.secure)
	t.set("zookeeper-addr", plain)
	t.set("zookeeper-secure-addr", secure)
	if plain != "" {
		t.set("zookeeper-allow-plaintext", "true")
	}
	if t.setting("zookeeper-addr")+t.setting("zookeeper-secure-addr") == "" {
		t.fail("clientPort", "not set, and neither is secureClientPort")
	}
	if t.boolean("client.portUnification", false) || t.setting("zookeeper-secure-addr") != "" {
		t.clientTLS()
	}
}

// clientPort returns the client address configured by key (such as clientPort) or by listed, the
// address in this server's server.N entry. If both are set, their ports must agree.
func (t *translator) clientPort(key, listed string) string {
	static := t.address(key+"Address", key, 0)
	if static == "" || listed == "" {
		return static + listed
	}
	host, port, _ := net.SplitHostPort(static)
	if !strings.HasSuffix(listed, ":"+port) {
		t.fail(key, "conflicts with %q in this server's server.N entry", listed)
	}
	if wildcard(host) {
		return listed
	}
	return static
}

func wildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// adminPort translates ZooKeeper's AdminServer settings into --admin-addr. It does so only if they
// are set explicitly, and not during a take-over, when ZooKeeper still uses that port.
func (t *translator) adminPort() {
	explicit := t.values["admin.enableServer"]+t.values["admin.serverPort"]+t.values["admin.serverAddress"] != ""
	enabled := t.boolean("admin.enableServer", true)
	addr := t.address("admin.serverAddress", "admin.serverPort", defaultAdminPort)
	for _, key := range []string{"admin.forceHttps", "admin.needClientAuth"} {
		if t.boolean(key, false) && enabled && t.given["admin-addr"] == "" {
			t.fail(key, "not supported; set --admin-addr, and secure it with --tls-cert and --tls-client-ca")
		}
	}
	if !enabled || addr == "" {
		addr = "off"
	}
	if explicit && !t.takeOver {
		t.set("admin-addr", addr)
	} else if explicit && addr != "off" {
		t.warn("the AdminServer's port is not taken over; its commands move to --admin-addr")
	}
}

func (t *translator) limits() {
	tick := t.number("tickTime", defaultTickMS, math.MaxInt32)
	timeout := func(key string, ticks int) string {
		ms := t.number(key, ticks*tick, math.MaxInt32)
		supported := min(max(ms, session.MinTimeoutMS), session.MaxTimeoutMS)
		if supported != ms {
			t.warn("%s is %d ms instead of %d ms", key, supported, ms)
		}
		return strconv.Itoa(supported) + "ms"
	}
	t.set("zookeeper-min-session-timeout", timeout("minSessionTimeout", defaultMinTicks))
	t.set("zookeeper-max-session-timeout", timeout("maxSessionTimeout", defaultMaxTicks))
	t.set("max-connections-per-address", strconv.Itoa(t.number("maxClientCnxns", defaultConnectionsPerAddress, math.MaxInt32)))
	if n := t.number("maxCnxns", 0, math.MaxInt32); n > 0 {
		t.set("max-connections", strconv.Itoa(n))
	}
	if ms := t.number(containerPrefix+"checkIntervalMs", 0, math.MaxInt32); ms > 0 {
		t.set("zookeeper-container-grace", strconv.Itoa(ms)+"ms")
		t.warn("%scheckIntervalMs becomes the time for which every empty container is kept", containerPrefix)
	}
	if ms := t.number(containerPrefix+"maxNeverUsedIntervalMs", 0, math.MaxInt32); ms > 0 {
		t.set("zookeeper-container-unused", strconv.Itoa(max(ms, znode.ContainerUnusedMS))+"ms")
	}
	t.enable("zookeeper-read-only", readOnlyKey)
}

func (t *translator) words() {
	words := []string{"srvr"} // ZooKeeper always enables it, for zkServer.sh status
	if readOnly, _ := usertext.Bool(t.setting("zookeeper-read-only")); readOnly {
		words = append(words, "isro") // read-only clients use it to find a writable server
	}
	for _, word := range list(t.take("4lw.commands.whitelist")) {
		if word == "*" || slices.Contains(zookeeper.Words, word) {
			words = append(words, word)
		} else {
			t.warn("ignored unsupported four-letter word %q", word)
		}
	}
	t.set("zookeeper-words", strings.Join(words, ","))
}
