//go:build interop

package dropin

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

var binary = flag.String("dropin.binary", "", "the coxswain to test; default: build it")

const (
	realm    = "COXSWAIN.TEST"
	password = "changeit"
)

func TestMain(m *testing.M) {
	if flag.Parse(); *binary == "" {
		*binary = filepath.Join(binaries.Prebuild("cmd/coxswain"), "coxswain")
		defer binaries.Remove()
	}
	m.Run()
}

// lab is a test's directory and processes. Everything listens on loopback.
type lab struct {
	testing.TB
	ctx           context.Context
	dir           string
	cluster       *process.Cluster
	plain, secure []string      // ZooKeeper addresses
	outage        time.Duration // how long runApp leaves the cluster without a quorum
}

func newLab(t testing.TB) *lab {
	binaries.Use(t)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	t.Cleanup(cancel)
	l := &lab{TB: t, ctx: ctx, dir: t.TempDir()}
	host, err := os.Hostname()
	l.ok(err)
	l.write("hosts", "127.0.0.1 localhost %s\n", host)
	return l
}

func (l *lab) ok(err error) {
	if l.Helper(); err != nil {
		l.Fatal(err)
	}
}

func (l *lab) file(name string) string { return filepath.Join(l.dir, name) }

func (l *lab) write(name, format string, args ...any) string {
	l.ok(os.WriteFile(l.file(name), fmt.Appendf(nil, format, args...), 0o600))
	return l.file(name)
}

func (l *lab) testdata(name string) string {
	path, err := filepath.Abs(filepath.Join("testdata", name))
	l.ok(err)
	return path
}

func (l *lab) freePort() string {
	addrs, err := ports.Free(1)
	l.ok(err)
	_, port, err := net.SplitHostPort(addrs[0])
	l.ok(err)
	return port
}

func (l *lab) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(l.ctx, program, args...)
	cmd.Dir = l.dir
	cmd.Env = append(os.Environ(), "KRB5_CONFIG="+l.file("krb5.conf"), "KRB5_KDC_PROFILE="+l.file("krb5.conf"),
		"KRB5CCNAME="+l.file("tickets"), "KRB5RCACHEDIR="+l.dir)
	return cmd
}

func (l *lab) run(program string, args ...string) {
	l.Helper()
	if out, err := l.command(program, args...).CombinedOutput(); err != nil {
		l.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
}

// start runs cmd until the test ends.
func (l *lab) start(cmd *exec.Cmd) {
	l.ok(cmd.Start())
	l.Cleanup(func() { _ = cmd.Wait() }) // killed by its context
}

// java returns a JVM that starts quickly and never uses DNS.
func (l *lab) java(args ...string) *exec.Cmd {
	return l.command("java", slices.Concat([]string{
		"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djdk.net.hosts.file=hosts", "-Djava.security.krb5.conf=krb5.conf",
	}, args)...)
}

// startServers starts n servers whose zoo.cfg ends with config.
func (l *lab) startServers(n int, config string) {
	places, err := process.Loopback(n)
	l.ok(err)
	for i := range places {
		plain, secure := l.freePort(), l.freePort()
		l.plain, l.secure = append(l.plain, "localhost:"+plain), append(l.secure, "localhost:"+secure)
		addrs := "clientPortAddress=127.0.0.1\nclientPort=" + plain
		if strings.Contains(config, "ssl.") {
			addrs += "\nsecureClientPortAddress=127.0.0.1\nsecureClientPort=" + secure
		}
		file := l.write(fmt.Sprint("zoo.cfg.", i), "dataDir=.\n4lw.commands.whitelist=*\n%s\n%s", addrs, config)
		places[i].Through = []string{"env", "--chdir", l.dir, "COXSWAIN_ZOOKEEPER_CONFIG=" + file}
	}
	l.cluster, err = process.StartAt(l.ctx, *binary, l.dir, places)
	l.ok(err)
	l.Cleanup(func() {
		for i := 0; i < n && l.Failed(); i++ {
			l.Log(l.cluster.LogTail(i))
		}
		l.ok(l.cluster.Close())
	})
}

const krb5Conf = `[libdefaults]
default_realm = %[1]s
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
[realms]
%[1]s = {
  kdc = 127.0.0.1:%[2]s
  kdc_listen = 127.0.0.1:%[2]s
  kdc_tcp_listen = 127.0.0.1:%[2]s
  database_name = %[3]s/principals
  key_stash_file = %[3]s/stash
}
`

// startKDC starts a KDC, obtains a ticket for app/localhost, and writes server.jaas, kerberos.jaas
// and digest.jaas. It returns the matching zoo.cfg lines.
func (l *lab) startKDC() string {
	l.write("krb5.conf", krb5Conf, realm, l.freePort(), l.dir)
	l.run("/usr/sbin/kdb5_util", "create", "-s", "-P", password)
	for _, name := range []string{"zookeeper", "app"} {
		l.run("/usr/sbin/kadmin.local", "addprinc", "-randkey", name+"/localhost")
		l.run("/usr/sbin/kadmin.local", "ktadd", "-k", name+".keytab", name+"/localhost")
	}
	kdc := l.command("/usr/sbin/krb5kdc", "-n")
	messages, err := kdc.StderrPipe()
	l.ok(err)
	l.start(kdc)
	_, err = messages.Read(make([]byte, 1)) // it prints "starting" once it listens
	l.ok(err)
	l.run("/usr/bin/kinit", "-kt", "app.keytab", "app/localhost")
	const (
		kerberos = `com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="%[1]s.keytab" principal="%[1]s/localhost";`
		digest   = `org.apache.zookeeper.server.auth.DigestLoginModule required `
	)
	l.write("server.jaas", "Server { "+kerberos+digest+"user_operator=%q; };", "zookeeper", password)
	l.write("kerberos.jaas", "Client { "+kerberos+" };", "app")
	l.write("digest.jaas", "Client { "+digest+"username=operator password=%q; };", password)
	l.write("wrong.jaas", "Client { "+digest+"username=operator password=wrong; };")
	return "java.security.auth.login.config=server.jaas\nsessionRequireClientSASLAuth=true\n" +
		"kerberos.removeHostFromPrincipal=true\nsuperUser=operator\n"
}
