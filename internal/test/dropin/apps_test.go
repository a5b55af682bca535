//go:build interop

package dropin

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// TestAppKafka uses Kerberos, ACLs, client certificates and Kafka's default TLS settings.
func TestAppKafka(t *testing.T) {
	l := newLab(t)
	for _, args := range []string{
		"-genkeypair -keystore keys.jks -storetype JKS -keyalg RSA -dname CN=localhost -ext san=dns:localhost,ip:127.0.0.1 -keypass " + password,
		"-exportcert -keystore keys.jks -file cert.der",
		"-importcert -keystore trust.p12 -file cert.der -noprompt",
	} {
		l.run("keytool", strings.Fields(args+" -storepass "+password)...)
	}
	l.startServers(3, l.startKDC()+"ssl.keyStore.location=keys.jks\nssl.keyStore.password="+password+
		"\nssl.trustStore.location=trust.p12\nssl.trustStore.password="+password)
	l.write("kafka.properties", `listeners=PLAINTEXT://127.0.0.1:%s
log.dirs=kafka
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:ANONYMOUS
zookeeper.connect=%s
zookeeper.set.acl=true
zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
zookeeper.ssl.client.enable=true
zookeeper.ssl.keystore.location=keys.jks
zookeeper.ssl.keystore.password=%[3]s
zookeeper.ssl.truststore.location=trust.p12
zookeeper.ssl.truststore.password=%[3]s
`, l.freePort(), strings.Join(l.secure, ","), password)
	l.runApp("Kafka", "-Djava.security.auth.login.config=kerberos.jaas")
	l.zkCli("digest.jaas", "getAcl /brokers/topics/round2", "'sasl,'app@"+realm, "'x509,'CN=localhost")
}

func TestAppSolr(t *testing.T) {
	l := newLab(t)
	l.startServers(3, "")
	l.ok(os.CopyFS(l.file("solr"), os.DirFS("testdata/apps/solr")))
	l.runApp("Solr", "-DzkHost="+strings.Join(l.plain, ","), "-DhostPort="+l.freePort())
}

func TestAppHBase(t *testing.T) {
	l := newLab(t)
	l.startServers(3, "")
	flags := []string{"-Dquorum=" + strings.Join(l.plain, ",")}
	for _, name := range []string{"java.nio", "sun.nio.ch", "java.lang", "java.lang.reflect", "jdk.internal.misc"} {
		flags = append(flags, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	l.runApp("HBase", flags...)
}

func TestAppSpring(t *testing.T) { runSecuredApp(t, "Spring", "") }
func TestAppStorm(t *testing.T)  { runSecuredApp(t, "Storm", "org.apache.storm.shade.") }

// runSecuredApp requires TLS and a SASL login. shaded is the prefix of the app's ZooKeeper classes.
func runSecuredApp(t *testing.T, name, shaded string) {
	l := newLab(t)
	l.outage = 10 * time.Second
	l.startServers(3, (&ensemble{lab: l}).writeCredentials()+"sessionRequireClientSASLAuth=true\n")
	l.runApp(name, "-Dquorum="+strings.Join(l.secure, ","), "-Dport="+strings.TrimPrefix(l.secure[0], "localhost:"),
		"-Djava.security.auth.login.config="+l.write("client.jaas",
			"Client { %sorg.apache.zookeeper.server.auth.DigestLoginModule required username=app password=%q; };", shaded, password),
		"-Dzookeeper.client.secure=true", "-Dzookeeper.clientCnxnSocket="+shaded+"org.apache.zookeeper.ClientCnxnSocketNetty",
		"-Dzookeeper.ssl.keyStore.location=store.pem", "-Dzookeeper.ssl.trustStore.location=cert.pem")
}

// runApp runs a driver from testdata/apps through a leader kill, any outage and a rolling restart.
// For each input line, a driver creates a topic, collection or table, writes to it, checks the data of all
// rounds, and prints "verified".
func (l *lab) runApp(name string, flags ...string) {
	round := l.startApp(name, flags...)
	restart := func(i int) {
		l.ok(l.cluster.Run(i))
		l.ok(l.cluster.WaitReady(l.ctx, i))
	}

	round("startup")
	leader, err := l.cluster.Leader(l.ctx)
	l.ok(err)
	l.ok(l.cluster.Kill(leader))
	round("a leader kill")
	if l.outage > 0 {
		other := (leader + 1) % l.cluster.Len()
		l.ok(l.cluster.Kill(other))
		time.Sleep(l.outage)
		l.ok(l.cluster.Run(other))
	}
	restart(leader)
	if l.outage > 0 {
		round("a lost quorum")
	}
	for i := range l.cluster.Len() {
		l.ok(l.cluster.Stop(i))
		restart(i)
	}
	round("a rolling restart")
}

// mavenClasspath resolves a profile of testdata/pom.xml.
func (l *lab) mavenClasspath(profile string) string {
	l.run("mvn", "-q", "-B", "-f", l.testdata("pom.xml"), "-P", profile,
		"org.apache.maven.plugins:maven-dependency-plugin:3.6.1:build-classpath", "-Dmdep.outputFile="+l.file("classpath"))
	classpath, err := os.ReadFile(l.file("classpath"))
	l.ok(err)
	return string(classpath)
}

func (l *lab) startApp(name string, flags ...string) (round func(after string)) {
	classpath := l.mavenClasspath(strings.ToLower(name))
	l.run("javac", "-Xlint:all,-path,-classfile", "-Werror", "-proc:none", "-cp", classpath, "-d", ".",
		l.testdata("apps/Driver.java"), l.testdata("apps/"+name+"Driver.java"))
	app := l.java(append(flags, "-Djava.io.tmpdir="+l.dir, "-cp", ".:"+classpath, name+"Driver")...)
	return l.drive(name, app)
}

// drive starts app. Each round sends it a line and waits for one that starts with "verified".
func (l *lab) drive(name string, app *exec.Cmd) (round func(after string)) {
	log, err := os.Create(l.file(name + ".log"))
	l.ok(err)
	defer log.Close()
	app.Stderr = log
	input, err := app.StdinPipe()
	l.ok(err)
	output, err := app.StdoutPipe()
	l.ok(err)
	l.start(app)
	lines := bufio.NewScanner(output)
	return func(after string) {
		fmt.Fprintln(input)
		for lines.Scan() {
			if strings.HasPrefix(lines.Text(), "verified") {
				fmt.Fprintf(l.Output(), "%s after %s: %s\n", name, after, lines.Text())
				return
			}
			fmt.Fprintln(log, lines.Text())
		}
		text, _ := os.ReadFile(log.Name())
		l.Fatalf("%s failed after %s:\n%s", name, after, text[max(0, len(text)-8000):])
	}
}
