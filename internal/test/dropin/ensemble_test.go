//go:build interop

package dropin

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute/datadir"
	"github.com/coxswain-io/coxswain/internal/test/chaos"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
)

// layout describes a ZooKeeper ensemble.
type layout struct {
	voters, observers int
	maven             bool // ZooKeeper 3.9 instead of Debian's 3.8
	namespaces        bool // one network namespace per machine; needs root
	secured           bool // SASL, and only a TLS port
	logDir            bool // a separate dataLogDir
	nodes             int  // of 100 bytes each, to start with
}

// ensemble is a set of machines that each run ZooKeeper and, during a migration, a server.
type ensemble struct {
	*lab
	layout
	machines  []*machine
	classpath string
	tls       *tls.Config
	network   *chaos.Network // nil without namespaces
}

type machine struct {
	*ensemble
	id                int
	prefix            []string // enters its namespace
	addr, raftAddr    string
	flags             []string // for the server
	coxswain          string   // an earlier release to run instead of this source
	zooKeeper, server *job
}

// job is a background process.
type job struct {
	*exec.Cmd
	lab    *lab
	exited chan struct{}

	mu     sync.Mutex
	output strings.Builder
}

func newEnsemble(t testing.TB, shape layout) *ensemble {
	e := &ensemble{lab: newLab(t), layout: shape, classpath: zookeeperserver.Jar + ":/usr/share/java/slf4j-simple.jar:/usr/share/java/netty-codec.jar"}
	if e.maven {
		e.classpath = e.mavenClasspath("zookeeper")
	}
	config := "tickTime=2000\nsyncLimit=30\nmaxSessionTimeout=300000\nmaxClientCnxns=0\nadmin.enableServer=false\n" +
		"4lw.commands.whitelist=mntr\nextendedTypesEnabled=true\n" + e.placeMachines()
	config += fmt.Sprintf("initLimit=%d\n", 15+e.nodes/50_000) // a member that loses an election late waits this long
	portKey := "clientPort"
	if e.secured {
		portKey, config = "secureClientPort", config+e.writeCredentials()
	}
	if e.secured || len(e.machines) == 1 { // see "Handing back" in docs/migration.md
		config += "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n"
	}
	if e.nodes == 0 {
		config += "snapCount=500\n" // so that logs roll while they are followed
	}
	for _, m := range e.machines {
		host, port, _ := net.SplitHostPort(m.addr)
		own := fmt.Sprintf("dataDir=%s\n%s=%s\n%[2]sAddress=%[4]s\n", m.path(""), portKey, port, host)
		if e.logDir {
			own += "dataLogDir=" + m.path("logs")
		}
		e.ok(os.MkdirAll(e.file(m.path("version-2")), 0o700))
		e.write(m.path("zoo.cfg"), "%s%s", config, own)
		if len(e.machines) > 1 {
			e.write(m.path("myid"), "%d\n", m.id)
		}
		m.fill()
		m.startZooKeeper()
	}
	e.leader()
	return e
}

// placeMachines assigns addresses and returns the server.N lines.
func (e *ensemble) placeMachines() (config string) {
	n := e.voters + e.observers
	if e.namespaces {
		var err error
		e.network, err = chaos.OpenNetwork(n, 1)
		e.ok(err)
		e.Cleanup(func() { e.ok(e.network.Close()) })
	}
	var voters []string
	for i := range n {
		m, host := &machine{ensemble: e, id: i + 1}, "127.0.0.1"
		if e.namespaces {
			m.prefix, host, m.flags = e.network.Prefix(i), e.network.Addr(i).String(), []string{"--insecure-raft"}
		} else {
			m.raftAddr = host + ":" + e.freePort()
			m.flags = []string{"--raft-addr", m.raftAddr, "--client-addr", host + ":" + e.freePort(), "--admin-addr", "off"}
		}
		m.addr, e.machines = host+":"+e.freePort(), append(e.machines, m)
		role := "observer"
		if i < e.voters {
			role, voters = "participant", append(voters, fmt.Sprint(m.id, "=", m.raftAddr))
		}
		if n > 1 {
			config += fmt.Sprintf("server.%d=%s:%s:%s:%s\n", m.id, host, e.freePort(), e.freePort(), role)
		}
	}
	for _, m := range e.machines[:e.voters] {
		if !e.namespaces {
			m.flags = append(m.flags, "--members", strings.Join(voters, ","))
		}
	}
	return config
}

// writeCredentials creates one certificate for all parties, and returns the zoo.cfg lines.
func (e *ensemble) writeCredentials() string {
	e.run("sh", "-ec", "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost,IP:127.0.0.1 "+
		"-keyout key.pem -out cert.pem; umask 077; cat key.pem cert.pem > store.pem")
	pair, err := tls.LoadX509KeyPair(e.file("cert.pem"), e.file("key.pem"))
	e.ok(err)
	e.tls = &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	e.tls.RootCAs.AddCert(pair.Leaf)
	e.write("digest.jaas", "Server { %s user_app=%q; };\nClient { %[1]s username=app password=%[2]q; };",
		"org.apache.zookeeper.server.auth.DigestLoginModule required", password)
	return "ssl.keyStore.location=store.pem\nssl.trustStore.location=cert.pem\n" +
		"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\njava.security.auth.login.config=digest.jaas\n"
}

func (m *machine) path(name string) string { return fmt.Sprintf("zk%d/%s", m.id, name) }

// dataDir is the server's default data directory.
func (m *machine) dataDir() string { return m.file(fmt.Sprint("coxswain-zk", m.id)) }

// fill writes the initial snapshot.
func (m *machine) fill() {
	if m.nodes == 0 {
		return
	}
	const perParent = 1000
	var snapshot bytes.Buffer
	m.ok(datadir.WriteSnapshot(&snapshot, nil, func(yield func(*datadir.Node) bool) {
		n := &datadir.Node{Path: "/", Data: make([]byte, 100), ACL: []jute.ACL{jute.OpenACL}, Created: perParent}
		for i := 0; yield(n) && i < m.nodes; i++ {
			if n.Path = fmt.Sprint("/fill", i/perParent); i%perParent > 0 {
				n.Path += fmt.Sprint("/node", i)
			}
		}
	}))
	m.ok(os.WriteFile(m.file(m.path("version-2/snapshot.100000000")), snapshot.Bytes(), 0o600))
}

// spawn starts a process on m. Its output is shown at once if echo is set, or else on failure.
func (m *machine) spawn(echo bool, args ...string) *job {
	args = slices.Concat(m.prefix, args)
	j := &job{Cmd: m.command(args[0], args[1:]...), lab: m.lab, exited: make(chan struct{})}
	// Like the ZooKeeper that they replace, the servers admit anonymous clients.
	j.Env = append(j.Environ(), "COXSWAIN_ALLOW_ANONYMOUS=true")
	output, err := j.StdoutPipe()
	m.ok(err)
	j.Stderr = j.Stdout
	m.ok(j.Start())
	go func() {
		defer close(j.exited)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			j.mu.Lock()
			j.output.WriteString(lines.Text() + "\n")
			j.mu.Unlock()
			if echo {
				fmt.Fprintf(m.Output(), "zk%d  %s\n", m.id, lines.Text())
			}
		}
		_ = j.Wait() // callers check ProcessState
	}()
	m.Cleanup(func() {
		if j.stop(os.Kill); m.Failed() && !echo && (j == m.server || j == m.zooKeeper) {
			m.Logf("zk%d:\n%s", m.id, j.text()[max(0, len(j.text())-1500):])
		}
	})
	return j
}

func (j *job) text() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.output.String()
}

func (j *job) running() bool {
	select {
	case <-j.exited:
		return false
	default:
		return true
	}
}

func (j *job) stop(signal os.Signal) {
	_ = j.Process.Signal(signal) // it may have exited
	<-j.exited
}

// awaitOutput waits until the job has printed text.
func (j *job) awaitOutput(text string) {
	j.lab.Helper()
	j.lab.await(text, func() bool { return !j.running() || strings.Contains(j.text(), text) })
	if !strings.Contains(j.text(), text) {
		j.lab.Fatalf("%v exited without printing %q:\n%s", j.Args, text, j.text())
	}
}

// awaitExit waits for the job to exit with the given status, after printing text.
func (j *job) awaitExit(status int, text string) {
	j.lab.Helper()
	j.lab.await(fmt.Sprint(j.Args, " to exit"), func() bool { return !j.running() })
	if j.awaitOutput(text); j.ProcessState.ExitCode() != status {
		j.lab.Fatalf("%v: %v, want status %d", j.Args, j.ProcessState, status)
	}
}

func (l *lab) await(what string, done func() bool) {
	l.Helper()
	testkit.Within(l, 3*time.Minute, what, done)
}

// show prints what an operator would type.
func (m *machine) show(command string) { fmt.Fprintf(m.Output(), "zk%d$ %s\n", m.id, command) }

func (m *machine) startZooKeeper() {
	m.show("# start ZooKeeper")
	heap := 96 + m.nodes/1000
	flags := []string{fmt.Sprintf("-Xms%dm", heap), fmt.Sprintf("-Xmx%dm", heap), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dzookeeper.jmx.log4j.disable=true"}
	if m.secured {
		flags = append(flags, "-Djava.security.auth.login.config=digest.jaas")
	}
	m.zooKeeper = m.spawn(false, m.java(append(flags, zookeeperserver.Arguments(m.classpath, m.path("zoo.cfg"))...)...).Args...)
}

func (m *machine) startServer() {
	args := []string{cmp.Or(m.coxswain, *binary), "serve", "--zookeeper-config", m.path("zoo.cfg"), "--take-over", "--keep-way-back"}
	m.show("coxswain " + strings.Join(args[1:], " ") + " … &")
	m.server = m.spawn(false, slices.Concat(args, m.flags, m.releaseFlags())...)
}

// releaseFlags gives an earlier release today's default data directory.
func (m *machine) releaseFlags() []string {
	if m.coxswain == "" {
		return nil
	}
	return []string{"--data-dir", m.dataDir()}
}

// operate starts a coxswain zookeeper command.
func (m *machine) operate(command string, flags ...string) *job {
	args := append([]string{cmp.Or(m.coxswain, *binary), "zookeeper", command, m.path("zoo.cfg")}, flags...)
	m.show("coxswain " + strings.Join(args[1:], " "))
	return m.spawn(true, append(args, m.releaseFlags()...)...)
}

func (e *ensemble) dial(network, addr string, timeout time.Duration) (net.Conn, error) {
	if e.secured {
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, network, addr, e.tls)
	}
	return net.DialTimeout(network, addr, timeout)
}

func (m *machine) mode() string { return zookeeperserver.Mode(m.dial, m.addr, 5*time.Second) }

// leader waits until every ZooKeeper serves, and returns the leader.
func (e *ensemble) leader() (leader *machine) {
	for _, m := range e.machines {
		e.await(fmt.Sprint("ZooKeeper ", m.id), func() bool {
			if !m.zooKeeper.running() {
				e.Fatalf("ZooKeeper %d exited", m.id)
			}
			mode := m.mode()
			if mode == "leader" {
				leader = m
			}
			return mode != ""
		})
	}
	return cmp.Or(leader, e.machines[0])
}

func (e *ensemble) addrs() (addrs []string) {
	for _, m := range e.machines {
		addrs = append(addrs, m.addr)
	}
	return addrs
}

// control sends a migration request to the admin socket, and reports whether it succeeded.
func (m *machine) control(method, name string, body []byte, result any) bool {
	return m.admin(method, "/migration/"+name, body, result)
}

// admin is like control for any path.
func (m *machine) admin(method, path string, body []byte, result any) bool {
	transport := http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", m.dataDir()+"/admin.sock")
	}}
	request, err := http.NewRequestWithContext(m.ctx, method, "http://localhost"+path, bytes.NewReader(body))
	m.ok(err)
	response, err := transport.RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK && json.NewDecoder(response.Body).Decode(result) == nil
}

func (m *machine) awaitState(what string, done func(*migration.State) bool) {
	m.Helper()
	m.await(what, func() bool {
		if !m.server.running() {
			m.Fatalf("server %d exited", m.id)
		}
		var st migration.State
		return m.control(http.MethodGet, "state", nil, &st) && done(&st)
	})
}
