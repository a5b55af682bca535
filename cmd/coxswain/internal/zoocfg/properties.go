package zoocfg

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/magiconair/properties"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
)

const (
	jaasKey     = "java.security.auth.login.config"
	readOnlyKey = "readonlymode.enabled"

	maxBufferKey = "jute.maxbuffer"

	containerPrefix = "znode.container."
)

// jdkSecurityKeys are the JDK's properties that restrict which TLS clients a server accepts.
var jdkSecurityKeys = []string{"com.sun.net.ssl.checkRevocation", "java.security.properties", "jdk.tls.server.protocols", "jdk.tls.server.cipherSuites"}

// If zoo.cfg is under debianConfig, Debian's init script also sources the file debianDefaults. They
// are variables so that tests can replace them.
var debianConfig, debianDefaults = "/etc/zookeeper", "/etc/default/zookeeper"

// keyOf returns the zoo.cfg name of a system property, and whether it affects ZooKeeper.
func keyOf(property string) (string, bool) {
	key, ok := strings.CutPrefix(property, "zookeeper.")
	return key, ok || key == jaasKey || key == readOnlyKey || key == maxBufferKey ||
		strings.HasPrefix(key, containerPrefix) || slices.Contains(jdkSecurityKeys, key)
}

// environmentOptions returns ZooKeeper's system properties from the environment variables that the
// JVM and ZooKeeper's and Kafka's start scripts read.
func environmentOptions(getenv func(string) string) map[string]string {
	options := map[string]string{}
	for _, variable := range []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "JAVA_OPTS", "KAFKA_OPTS", "EXTRA_ARGS", "SERVER_JVMFLAGS", "JVMFLAGS", "_JAVA_OPTIONS"} {
		maps.Copy(options, systemProperties(getenv(variable)))
	}
	return options
}

// readText reads a UTF-8 or UTF-16 text file. It treats anything else as ISO 8859-1, as Java does.
func readText(file string) (string, error) {
	data, err := wholefile.Read(file)
	if err != nil {
		return "", err
	}
	if text, err := usertext.Decode(data); err == nil {
		return text, nil
	}
	var recoded strings.Builder
	for _, b := range data {
		if b == 0 {
			return "", fmt.Errorf("%s is not a text file", file)
		}
		recoded.WriteRune(rune(b))
	}
	return usertext.Decode([]byte(recoded.String()))
}

func readProperties(file string) (map[string]string, error) {
	text, err := readText(file)
	if err != nil {
		return nil, err
	}
	values, err := parseProperties(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return values, nil
}

func parseProperties(text string) (map[string]string, error) {
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	p, err := loader.LoadBytes([]byte(text + "\n\n")) // Java allows a continuation on the last line
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, key := range p.Keys() {
		value, _ := p.Get(key)
		values[strings.TrimSpace(strings.TrimFunc(key, usertext.Invisible))] = strings.TrimSpace(value)
	}
	return values, nil
}

var systemProperty = regexp.MustCompile(`(?:^|[\s"'=])-D([\w.-]+)=("[^"]*"|'[^']*'|[^\s"']*)`)

// systemProperties returns ZooKeeper's -D options among JVM flags, under their zoo.cfg names.
func systemProperties(flags string) map[string]string {
	values := map[string]string{}
	for _, m := range systemProperty.FindAllStringSubmatch(flags, -1) {
		if key, ok := keyOf(m[1]); ok {
			values[key] = strings.Trim(m[2], `"'`)
		}
	}
	return values
}

// checkScripts rejects security properties that are set only in shell scripts. Their values cannot
// be known without running them.
func (t *translator) checkScripts(dir string) {
	t.scanScripts(dir, func(script, key, value string) {
		switch {
		case t.given[supersededBy(key)] != "":
		case protects(key, value) && !t.tolerates(script):
			t.fail(key, "set in %s, which is not executed; export it in SERVER_JVMFLAGS, or see coxswain zookeeper config", script)
		case key == maxBufferKey:
			t.values[key] = value // keep the key, so that leftovers reports it and its effect
		default:
			t.warn("ignored key %q in %s", key, script)
		}
	})
}

// tolerates reports whether the server may start even though it cannot apply the options in script.
// That is allowed only for debianDefaults, in two cases: a take-over inspects the running JVM
// instead, and a server that already has data may have been set up by a release that did not read
// the file.
func (t *translator) tolerates(script string) bool {
	return script == debianDefaults && (t.takeOver || hasEntries(cmp.Or(t.given["data-dir"], DefaultDataDir(t.values["dataDir"]))))
}

// supersededBy returns the setting that replaces a security key, or "".
func supersededBy(key string) string {
	for prefix, name := range map[string]string{
		jaasKey: "jaas-file", "authProvider.": "jaas-file", "sasl.serverconfig": "jaas-section", "security.auth_to_local": "kerberos-rules",
		"kerberos.removeHost": "kerberos-remove-host", "kerberos.removeRealm": "kerberos-remove-realm",
		"sessionRequireClientSASLAuth": "require-auth", "enforce.auth.": "require-auth",
		"superUser": "super-users", "DigestAuthenticationProvider.superDigest": "super-users", "X509AuthenticationProvider.superUser": "super-users",
		"ssl.keyStore.": "tls-cert", "ssl.trustStore.": "tls-client-ca", "ssl.clientAuth": "tls-cert", "ssl.ciphersuites": "tls-ciphers",
		"ssl.protocol": "tls-cert", "ssl.enabledProtocols": "tls-cert",
	} {
		if strings.HasPrefix(key, prefix) {
			return "zookeeper-" + name
		}
	}
	return ""
}

// assumeScripts adds the system properties found in the start scripts in dir. It reads them
// literally, ignoring shell conditions and variables.
func (t *translator) assumeScripts(dir string) {
	t.scanScripts(dir, func(_, key, value string) { t.values[key] = value })
}

// scanScripts visits the properties that are set only in the scripts that ZooKeeper's start script
// sources.
func (t *translator) scanScripts(dir string, visit func(script, key, value string)) {
	scripts := []string{filepath.Join(dir, "java.env"), filepath.Join(dir, "zookeeper-env.sh"), filepath.Join(dir, "environment")}
	if dir, _ := filepath.Abs(dir); strings.HasPrefix(dir+"/", debianConfig+"/") {
		scripts = slices.Insert(scripts, 0, debianDefaults)
	}
	for _, name := range scripts {
		text, err := readText(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !t.tolerates(name) {
			t.fail(name, "%v", err)
		}
		for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
			if strings.HasPrefix(strings.TrimSpace(line), "#") || strings.Contains(line, "CLIENT_JVMFLAGS=") {
				continue
			}
			for key, value := range systemProperties(line) {
				if _, set := t.values[key]; !set {
					visit(name, key, value)
				}
			}
		}
	}
}
