//go:build engines

package engines

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

const ensembleHosts = `127.0.0.1 localhost machine
10.99.0.1 a.example.org
10.99.0.2 b.example.org
10.99.0.3 c.example.org
`

const zooCfg = `tickTime=2000
initLimit=30
syncLimit=30
dataDir=/var/lib/zookeeper
clientPort=2181
secureClientPort=2281
serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
admin.enableServer=false
authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider
kerberos.removeHostFromPrincipal=true
ssl.trustStore.location=/etc/zookeeper/conf/trust.p12
ssl.trustStore.password=trust-secret
server.1=a.example.org:2888:3888
server.2=b.example.org:2888:3888
server.3=c.example.org:2888:3888
`

// zooKeeperDefaults holds the settings that only the JVM's command line reveals.
const zooKeeperDefaults = `CLASSPATH=$CLASSPATH:/usr/share/java/netty-codec.jar:/usr/share/java/netty-resolver.jar
JAVA_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.security.auth.login.config=/etc/zookeeper/conf/jaas.conf
  -Dzookeeper.sessionRequireClientSASLAuth=true @/etc/zookeeper/conf/tls.options"
`

const krb5Conf = `[libdefaults]
default_realm = EXAMPLE.ORG
dns_lookup_kdc = false
dns_lookup_realm = false
udp_preference_limit = 1
[realms]
EXAMPLE.ORG = {
  kdc = a.example.org
}
`

// zkCli runs Java's client on the first machine. Its first argument is the principal: secure uses
// TLS, and anonymous does not log in.
const zkCli = `#!/bin/bash
login=$1 port=2181 options=(-Dzookeeper.sasl.clientconfig="$1")
shift
case $login in
anonymous) options=(-Dzookeeper.sasl.client=false) ;;
secure) port=2281 options+=(-Dzookeeper.{client.secure=true,clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty}
	-Dzookeeper.ssl.keyStore.{location=/root/keys.p12,password=key-secret} -Dzookeeper.ssl.trustStore.{location=/root/trust.p12,password=trust-secret}) ;;
esac
exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.security.auth.login.config=/root/client.jaas "${options[@]}" \
	-cp /usr/share/java/zookeeper.jar:/usr/share/java/netty-codec.jar:/usr/share/java/netty-resolver.jar org.apache.zookeeper.ZooKeeperMain \
	-server "${SERVERS:-a.example.org:$port,b.example.org:$port,c.example.org:$port}" "$@"
`

func jaasSection(name, keytab, principal string) string {
	const module = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true"
	return fmt.Sprintf("%s { %s keyTab=%q principal=%q; };\n", name, module, keytab, principal)
}

// connect puts the machines on one network, as 10.99.0.1 and up. A reboot disconnects them.
func connect(t *testing.T, machines []*Machine) {
	ip := func(m *Machine, args string) {
		run(t, "nsenter", append([]string{"--target", strconv.Itoa(m.init), "--net", "ip"}, strings.Fields(args)...)...)
	}
	ip(machines[0], "link add eth0 type bridge")
	for i, m := range machines {
		if i > 0 {
			ip(machines[0], fmt.Sprintf("link add port%d type veth peer name eth0 netns %d", i, m.init))
			ip(machines[0], fmt.Sprintf("link set port%d master eth0 up", i))
		}
		ip(m, fmt.Sprintf("address add 10.99.0.%d/24 dev eth0", i+1))
		ip(m, "link set eth0 up")
	}
}

// await runs a script until it succeeds.
func (m *Machine) await(script string) {
	m.t.Helper()
	testkit.Within(m.t, 2*time.Minute, script, func() bool {
		_, err := m.Try(script + " || { sleep 0.5; false; }")
		return err == nil
	})
}

// zooKeeperMode succeeds if the local member serves in a mode that matches the pattern.
func zooKeeperMode(pattern string) string {
	return `timeout 5 bash -c 'exec 3<>/dev/tcp/127.0.0.1/2181; printf srvr >&3; grep "^Mode: ` + pattern + `" <&3'`
}

// bootEnsemble starts Debian's ZooKeeper on three machines, with Kerberos and TLS.
func bootEnsemble(t *testing.T) []*Machine {
	machines := []*Machine{Boot(t, "zookeeperd", "krb5-kdc", "krb5-admin-server"), Boot(t, "zookeeperd"), Boot(t, "zookeeperd")}
	for _, m := range machines {
		m.Write("/etc/hosts", ensembleHosts)
		m.Write("/etc/krb5.conf", krb5Conf)
		m.Run("systemctl stop zookeeper")
	}
	connect(t, machines)
	first := machines[0]
	first.Write("/etc/krb5kdc/kdc.conf", "[kdcdefaults]\nkdc_tcp_listen = 88\n")
	first.Write("/root/zk", zkCli)
	first.Write("/root/client.jaas", jaasSection("secure", "/root/secure.keytab", "secure")+jaasSection("plain", "/root/plain.keytab", "plain"))
	first.Run(`chmod +x zk
		kdb5_util create -s -P secret
		for principal in secure plain zookeeper/{a,b,c}.example.org; do
			kadmin.local addprinc -randkey $principal
			kadmin.local ktadd -k ${principal%/*}.keytab $principal
		done
		systemctl restart krb5-kdc
		keytool -genkeypair -keyalg RSA -dname CN=ensemble -ext san=dns:a.example.org,dns:b.example.org,dns:c.example.org -keystore keys.p12 -storepass key-secret
		keytool -exportcert -keystore keys.p12 -storepass key-secret -file cert.der
		keytool -importcert -noprompt -keystore trust.p12 -storepass trust-secret -file cert.der`)
	for i, m := range machines {
		if m != first {
			m.Copy(first.Root+"/root/zookeeper.keytab", first.Root+"/root/keys.p12", first.Root+"/root/trust.p12")
		}
		m.Write("/root/zoo.cfg", zooCfg)
		m.Write("/root/myid", fmt.Sprintln(i+1))
		m.Write("/root/tls.options", "-Dzookeeper.ssl.keyStore.location=/etc/zookeeper/conf/keys.p12\n-Dzookeeper.ssl.keyStore.password=key-secret\n")
		m.Write("/root/jaas.conf", jaasSection("Server", "/etc/zookeeper/conf/zookeeper.keytab", fmt.Sprintf("zookeeper/%c.example.org", 'a'+i)))
		m.Write("/etc/default/zookeeper", zooKeeperDefaults)
		m.Run(`cp zoo.cfg myid /etc/zookeeper/conf
			install -o zookeeper -m 600 tls.options jaas.conf zookeeper.keytab keys.p12 trust.p12 /etc/zookeeper/conf
			systemctl start zookeeper`)
	}
	for _, m := range machines {
		m.await(zooKeeperMode(""))
	}
	return machines
}

// TestMigrationRunbook replaces and purges ZooKeeper with the commands in docs/migration.md.
func TestMigrationRunbook(t *testing.T) {
	deb := Package(t)
	machines := bootEnsemble(t)
	first := machines[0]
	defer func() {
		for i := 0; i < len(machines) && t.Failed(); i++ {
			t.Log(run(t, "find", machines[i].Root+"/root", "-name", "*.out", "-exec", "tail", "-v", "-n", "20", "{}", "+"))
		}
	}()
	step := func(text string) string { return documented(t, "migration.md", text) }
	expect := func(script, want string) {
		t.Helper()
		if out, _ := first.Try(script); !strings.Contains(out, want) {
			t.Fatalf("%s printed no %q:\n%s", script, want, out)
		}
	}

	// Each client keeps one session, and writes a node that only it can read after every step.
	logins, written := []string{"secure", "plain"}, 0
	for _, login := range logins {
		first.Run(fmt.Sprintf(`mkfifo %[1]s.in; systemd-run --same-dir bash -c './zk %[1]s -waitforconnection <>%[1]s.in >%[1]s.out 2>&1'`, login))
		first.await("grep SaslAuthenticated " + login + ".out")
		first.Run(fmt.Sprintf("echo create -e /%[1]s-lock >%[1]s.in", login))
	}
	write := func(after string) {
		t.Helper()
		written++
		for _, login := range logins {
			// A request fails while the client is reconnecting.
			first.await(fmt.Sprintf(`echo create /%[1]s-%[2]d %[1]s-secret auth::r >%[1]s.in; grep -E '(Created|already exists:) /%[1]s-%[2]d' %[1]s.out`, login, written))
		}
		t.Logf("both sessions wrote after %s", after)
	}
	write("starting")

	for _, m := range machines {
		m.Copy(deb)
		m.Run("apt-get install --yes ./coxswain_*.deb")
	}
	first.Run(step("tls init"))
	for i, m := range machines {
		if m != first {
			m.Copy(first.Root + "/root/certs")
		}
		m.Run(strings.ReplaceAll(step("zookeeper check"), "raft-1", fmt.Sprint("raft-", i+1)))
	}
	t.Log(first.Run("cat /etc/coxswain.yaml"))
	expect("coxswain zookeeper check /etc/zookeeper/conf/zoo.cfg --config /etc/coxswain.yaml --zookeeper-require-auth=", "problem  logins")

	first.Run("systemd-run --unit try --property StandardError=file:/root/try.out " + step("zookeeper try"))
	first.await("grep 'connect test clients' try.out")
	expect("SERVERS=a.example.org:12281 ./zk secure get /secure-1", "secure-secret")
	expect("systemctl stop try; cat try.out", "sasl:secure@EXAMPLE.ORG")

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	background := func(m *Machine, script string) {
		running.Go(func() {
			if out, err := m.command(ctx, script).CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", script, err, out)
			}
		})
	}
	for _, m := range machines {
		background(m, step("enable --now coxswain-takeover"))
	}
	running.Wait()

	leader := machines[slices.IndexFunc(machines, func(m *Machine) bool {
		_, err := m.Try(zooKeeperMode("leader"))
		return err == nil
	})]
	followers := slices.DeleteFunc(slices.Clone(machines), func(m *Machine) bool { return m == leader })
	background(leader, strings.TrimSpace(step("zookeeper follow"))+" >follow.out 2>&1")
	retire := strings.TrimSpace(step("zookeeper retire")) + " || exit"
	leader.await("grep 'Phase: following. Next: retire' follow.out")
	t.Log(followers[0].Run(retire))
	leader.await("grep 'Phase: armed' follow.out")
	write("arming")
	leader.Run(retire)
	running.Wait()
	t.Log(leader.Run("cat follow.out"))
	followers[1].Run(retire)
	write("the switch")
	expect("coxswain zookeeper config /etc/zookeeper/conf/zoo.cfg | diff - /etc/coxswain.yaml && echo unchanged", "unchanged")

	for i, m := range machines {
		m.Run(step("apt-get purge"))
		m.Run("test ! -e /var/lib/zookeeper; rm -rf /etc/zookeeper")
		write(fmt.Sprint("purging machine ", i+1))
	}
	for _, login := range logins {
		expect(fmt.Sprintf("./zk %[1]s stat /%[1]s-lock", login), "ephemeralOwner = 0x")
	}

	for _, m := range machines {
		m.stop()
	}
	for _, m := range machines {
		m.start()
	}
	connect(t, machines)
	for _, m := range machines {
		m.await("systemctl is-active coxswain")
	}
	for _, login := range logins {
		for i := range written {
			expect(fmt.Sprintf("./zk %[1]s get /%[1]s-%[2]d", login, i+1), login+"-secret")
		}
	}
	expect("./zk plain get /secure-1", "Insufficient permission")
	expect("./zk anonymous create /anonymous", "failed to authenticate")
	expect("cox status", "All is well")
	t.Logf("after a reboot of all machines, all %d nodes are intact and protected", written*len(logins))
}
