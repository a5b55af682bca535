package zoocfg

import (
	"net"
	"os"
	"strings"
	"testing"
)

const (
	standalone = "dataDir=.\nclientPort=2181\n"
	servers    = "server.1=a:2888:3888\nserver.2=[::1]:2888:3888|b:1:2:participant;[::1]:2181\nserver.3=c:2888:3888:observer\n"
	secured    = "secureClientPort=2281\nssl.keyStore.location=k.jks\nssl.keyStore.password=hunter2\n"
)

// load translates config in a directory with other files, given as names and contents.
func load(t *testing.T, config, flags string, files ...string) (*Config, error) {
	t.Chdir(t.TempDir())
	files = append([]string{"zoo.cfg", config, "myid", "\ufeff2 \r\n", "dynamic", servers, "empty", ""}, files...)
	for i := 0; i < len(files); i += 2 {
		if err := os.WriteFile(files[i], []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Load("zoo.cfg", nil, func(string) string { return flags })
}

func TestTranslation(t *testing.T) {
	for config, want := range map[string]string{
		standalone + "tickTime=2000":                                       "zookeeper-min-session-timeout=4000ms zookeeper-max-session-timeout=40000ms",
		standalone + servers:                                               "id=2 members=1=a:2888,2=[::1]:2888 zookeeper-addr=[::1]:2181",
		standalone + servers + "server.0=z:1:2":                            "id=3 members=1=z:1,2=a:2888,3=[::1]:2888",
		"dataDir=.\ndynamicConfigFile=dynamic":                             "raft-addr=[::1]:2888 zookeeper-addr=[::1]:2181",
		standalone + "superUser=a\nsuperUser.1=b":                          "zookeeper-super-users=sasl:a;sasl:b",
		standalone + "sessionRequireClientSASLAuth=TRUE":                   "zookeeper-require-auth=sasl",
		standalone + "4lw.commands.whitelist=ruok, dump":                   "zookeeper-words=srvr,ruok",
		"dataDir=.\nssl.clientAuth=none\nssl.protocol=TLSv1.3\n" + secured: "zookeeper-addr= zookeeper-secure-addr=:2281 zookeeper-tls-min-version=1.3",
	} {
		c, err := load(t, config, "")
		if err != nil {
			t.Fatal(err)
		}
		for setting := range strings.FieldsSeq(want) {
			if name, value, _ := strings.Cut(setting, "="); c.Settings[name] != value {
				t.Errorf("%q: got %q, want %s", config, c.Settings[name], setting)
			}
		}
	}
}

func TestJavaSyntaxAndEncodings(t *testing.T) {
	const text = "clientPort=1\n! comment \\\n  dataDir : a\\:\\u00e9${x} \t\nclientPort 21\\\n   81\nsnapCount\n"
	for _, config := range []string{
		text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), strings.ReplaceAll(text, "\n", "\r"),
		strings.ReplaceAll(text, `\u00e9`, "\xe9"), "\xfe\xff\x00" + strings.Join(strings.Split(text, ""), "\x00"),
	} {
		c, err := load(t, config, "")
		if err != nil || !strings.HasSuffix(c.Settings["data-dir"], "/coxswain-a:é${x}") || c.Settings["zookeeper-addr"] != ":2181" ||
			len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], "snapCount") {
			t.Errorf("%q: got %+v, %v", config, c, err)
		}
	}
}

func TestRejectedKeys(t *testing.T) {
	for _, lines := range []string{
		"ssl.crl=true", "ssl.clientHostnameVerification=true", "authProvider.1=com.example.Provider", "audit.enable=true",
		"DigestAuthenticationProvider.enabled=false", "DigestAuthenticationProvider.digestAlg=SHA-256",
		"SASLAuthenticationProvider.superPassword=hunter2", "enforce.auth.enabled=true", "admin.forceHttps=true",
		"sessionRequireClientSASLAuth=true # yes", "sessionRequireClientSaslAuth=true", "clientPort=70000",
		"quorum.auth.enableSasl=true\n" + servers, "sslQuorum=true\n" + servers, "clientPort=1\n" + servers,
		"ssl.trustStore.location=\n" + secured, "dynamicConfigFile=empty", "dynamicConfigFile=missing", "server.1=a",
	} {
		key, _, _ := strings.Cut(lines, "=")
		if _, err := load(t, standalone+lines, ""); err == nil || !strings.Contains(err.Error(), key) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", key, err)
		}
	}
}

func TestStartScriptsAreNotIgnored(t *testing.T) {
	const flags = "-Dzookeeper.sessionRequireClientSASLAuth=true -Xmx1g -D" + jaasKey + "=/jaas.conf"
	const script = `SERVER_JVMFLAGS="` + flags + `"`
	if _, err := load(t, standalone, "", "java.env", script); err == nil {
		t.Error("java.env was ignored")
	}
	c, err := load(t, standalone, flags, "java.env", script)
	if err != nil || c.Settings["zookeeper-require-auth"] != "sasl" || c.Settings["zookeeper-jaas-file"] != "/jaas.conf" {
		t.Errorf("got %+v, %v", c, err)
	}
}

func FuzzConfig(f *testing.F) {
	f.Add(standalone + servers + secured + "a\\u0041 : -Dzookeeper.b='c'\\\n d")
	f.Fuzz(func(t *testing.T, text string) {
		systemProperties(text)
		values, _ := parseProperties(text)
		for _, value := range values {
			if m, err := parseMember(value); err == nil {
				if _, _, err := net.SplitHostPort(m.raftAddr()); err != nil {
					t.Error(err)
				}
			}
		}
	})
}

func TestLoadOpensNothingByItself(t *testing.T) {
	if c, err := load(t, standalone+servers, ""); err != nil || c.Settings["insecure-raft"] != "" || c.Settings["allow-anonymous"] != "" {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestContainerProperties(t *testing.T) {
	c, err := load(t, standalone, "-Dznode.container.checkIntervalMs=5000 -Dznode.container.maxNeverUsedIntervalMs=1000")
	if err != nil || c.Settings["zookeeper-container-grace"] != "5000ms" || c.Settings["zookeeper-container-unused"] != "300000ms" {
		t.Errorf("got %+v, %v", c, err)
	}
}
