//go:build interop

package dropin

import (
	"os"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
)

// zkCli runs commands in ZooKeeper's shell, and checks that the output contains each wanted text.
func (l *lab) zkCli(jaas, commands string, wanted ...string) {
	l.Helper()
	cmd := l.java("-Djava.security.auth.login.config="+jaas, "-cp", zookeeperserver.Jar+":/usr/share/java/commons-cli.jar",
		"org.apache.zookeeper.ZooKeeperMain", "-server", l.plain[0])
	cmd.Stdin = strings.NewReader(strings.ReplaceAll(commands, "; ", "\n") + "\n")
	out, err := cmd.CombinedOutput() // fails if the last command does
	for _, want := range wanted {
		if !strings.Contains(string(out), want) {
			l.Errorf("%s: no %q in the output (%v):\n%s", commands, want, err, out)
		}
	}
}

func TestInteropSASL(t *testing.T) {
	l := newLab(t)
	l.startServers(1, l.startKDC())
	l.zkCli("kerberos.jaas", "create /app secret auth::cdrwa; getAcl /app", "'sasl,'app@"+realm)
	l.zkCli("wrong.jaas", "get /app", "AuthFailed")
	l.zkCli("digest.jaas",
		"get /app; setquota -n 5 /app; setquota -B 90 /app; listquota /app; delquota /app; ls /zookeeper/quota",
		"secret", "count=5,bytes=-1=;byteHardLimit=90", "count=1,bytes=6", "[]")
	l.run("/usr/bin/python3", l.testdata("interop/sasl_login.py"), l.plain[0], password)
	log, err := os.ReadFile(l.cluster.LogFile(0))
	l.ok(err)
	for _, cause := range []string{"wrong password", "invalid Kerberos ticket"} {
		if !strings.Contains(string(log), cause) {
			t.Errorf("the server did not log %q", cause)
		}
	}
}
