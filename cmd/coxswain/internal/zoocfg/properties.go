package zoocfg

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/magiconair/properties"

	"github.com/coxswain-io/coxswain/internal/usertext"
)

const (
	jaasKey     = "java.security.auth.login.config"
	readOnlyKey = "readonlymode.enabled"

	containerPrefix = "znode.container."
)

// readText reads UTF-8 or UTF-16, and falls back to Java's ISO 8859-1.
func readText(file string) (string, error) {
	data, err := os.ReadFile(file)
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
		if key, ok := strings.CutPrefix(m[1], "zookeeper."); ok || key == jaasKey || key == readOnlyKey || strings.HasPrefix(key, containerPrefix) {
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
		case key == jaasKey && t.given["zookeeper-jaas-file"] != "":
		case protects(key, value):
			t.fail(key, "set in %s, which is not executed; export it in SERVER_JVMFLAGS or add it to zoo.cfg", script)
		default:
			t.warn("ignored key %q in %s", key, script)
		}
	})
}

// scanScripts visits the properties that appear only in the scripts that zkServer.sh sources.
func (t *translator) scanScripts(dir string, visit func(script, key, value string)) {
	for _, name := range []string{"java.env", "zookeeper-env.sh", "environment"} {
		text, err := readText(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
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
