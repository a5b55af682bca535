package validate

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// patience is how long a problem may take to be noticed everywhere, on a busy machine.
const patience = 90 * time.Second

// cluster is three servers, each a process with a configuration file.
type cluster struct {
	t        *testing.T
	dir      string
	ports    [3][3]string // for clients, for servers, admin
	running  [3]*exec.Cmd
	problems *prometheus
	slow     *exec.Cmd // what makes the disk of server 1 slow
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{t: t, dir: t.TempDir()}
	// Listing the sources makes the cached result depend on them.
	err := fs.WalkDir(os.DirFS(deployed(t, "..")), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (path == ".git" || path == "bin") {
			return fs.SkipDir
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "-o", c.dir, "./cmd/coxswain", "./cmd/cox")
	build.Dir = "../.."
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var admin, members []string
	for i := range c.ports {
		for j := range c.ports[i] {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close() // when all ports are chosen
			c.ports[i][j] = l.Addr().String()
		}
		admin = append(admin, c.ports[i][2])
		members = append(members, fmt.Sprintf("%d=%s", i+1, c.ports[i][1]))
	}
	c.configure(0)
	c.certify(365 * 24 * time.Hour)
	c.problems = newPrometheus(t, admin)
	t.Cleanup(func() {
		for i := range c.running {
			c.kill(i)
		}
	})
	t.Setenv("COXSWAIN_MEMBERS", strings.Join(members, ","))
	return c
}

// configure writes the file of server 1 anew, with a watermark for its disk.
func (c *cluster) configure(watermark uint64) {
	text := "log-level: info\n"
	if watermark > 0 {
		text += fmt.Sprintf("disk-watermark: %d\n", watermark)
	}
	c.write("server.yaml", []byte(text))
}

func (c *cluster) write(name string, content []byte) {
	c.t.Helper()
	if err := os.WriteFile(filepath.Join(c.dir, name), content, 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// certify gives all servers a new certificate, of which a hundred days have passed. Clients trust it.
func (c *cluster) certify(left time.Duration) {
	c.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		c.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "coxswain"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-100 * 24 * time.Hour), NotAfter: time.Now().Add(left), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		c.t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		c.t.Fatal(err)
	}
	c.write("server.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
	c.write("server.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
}

func (c *cluster) run(i int) {
	c.t.Helper()
	log, err := os.OpenFile(c.log(i), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(filepath.Join(c.dir, "coxswain"), "serve", "--id", strconv.Itoa(i+1), "--data-dir", c.data(i), "--members", os.Getenv("COXSWAIN_MEMBERS"),
		"--client-addr", c.ports[i][0], "--raft-addr", c.ports[i][1], "--admin-addr", c.ports[i][2], "--config", filepath.Join(c.dir, "server.yaml"),
		"--tls-cert", filepath.Join(c.dir, "server.pem"), "--tls-key", filepath.Join(c.dir, "server.key"), "--log-format", "json")
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.running[i] = cmd
}

func (c *cluster) data(i int) string { return filepath.Join(c.dir, strconv.Itoa(i+1)) }
func (c *cluster) log(i int) string  { return c.data(i) + ".log" }

func (c *cluster) kill(i int) {
	if cmd := c.running[i]; cmd != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		c.running[i] = nil
	}
}

// cox runs a command and returns what it prints, and its exit status.
func (c *cluster) cox(args ...string) (string, int) {
	cmd := exec.Command(filepath.Join(c.dir, "cox"), append([]string{"--ca", filepath.Join(c.dir, "server.pem"), "-s", c.ports[0][0]}, args...)...)
	out, _ := cmd.CombinedOutput() // what it prints is judged
	return string(out), cmd.ProcessState.ExitCode()
}

// reload has server 1 read its settings again.
func (c *cluster) reload() {
	c.t.Helper()
	if out, err := exec.Command(filepath.Join(c.dir, "coxswain"), "reload", "--data-dir", c.data(0)).CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %s", err, out)
	}
}

// shown returns where a problem of server 1, or one that it knows of, is shown.
func (c *cluster) shown(code string) (places []string) {
	if response, err := http.Get("http://" + c.ports[0][2] + "/readyz"); err == nil {
		var text bytes.Buffer
		_, _ = text.ReadFrom(response.Body)
		_ = response.Body.Close()
		if strings.Contains(text.String(), "("+code+")") {
			places = append(places, "/readyz")
		}
	}
	var status struct{ Problems []struct{ Code string } }
	answer, exit := c.cox("--json", "status")
	err := json.Unmarshal([]byte(answer), &status)
	if err == nil && exit != min(1, len(status.Problems)) {
		c.t.Errorf("the exit status is %d: %s", exit, answer)
	}
	if err != nil || slices.ContainsFunc(status.Problems, func(p struct{ Code string }) bool { return p.Code == code }) {
		places = append(places, "cox status")
	}
	c.cox("--timeout", "1s", "put", "/written", code) // the disk of servers that nobody writes to is never slow
	c.problems.scrape(c.t)
	if slices.ContainsFunc(c.problems.firing(c.t), func(alert string) bool { return strings.HasSuffix(alert, " "+code) }) {
		places = append(places, "an alert")
	}
	return places
}

// await waits until a problem is shown everywhere, or nowhere.
func (c *cluster) await(code string, everywhere bool) {
	c.t.Helper()
	deadline := time.After(patience)
	for {
		places := c.shown(code)
		if everywhere && len(places) == 3 || !everywhere && len(places) == 0 {
			return
		}
		select {
		case <-deadline:
			log, _ := os.ReadFile(c.log(0))
			status, _ := c.cox("status")
			c.t.Fatalf("%s: shown in %q; cox status says\n%s\nlog:\n%s", code, places, status, log)
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// Each sickness shows in cox status, /readyz, the log and an alert, and goes when the servers are well again.
func TestSickServersAreNoticed(t *testing.T) {
	c := startCluster(t)
	for i := range c.running {
		c.run(i)
	}
	c.leadsFirst()
	c.cox("put", "/written", "x") // there are latencies of what was asked for only
	c.problems.scrape(t)
	c.problems.scrape(t)
	checkDashboard(t, c.problems, false)
	for _, s := range []struct {
		name, code, log string
		sicken, mend    func()
	}{
		{"full disk", "disk-full", "disk nearly full", func() { c.configure(1 << 60); c.reload() }, func() { c.configure(0); c.reload() }},
		{"expiring certificate", "certificate-expires", "the certificate for the client port", func() { c.certify(5 * 24 * time.Hour) }, func() { c.certify(365 * 24 * time.Hour) }},
		{"slow fsync", "disk-slow", "the disk is slow", c.slowDown, c.speedUp},
		{"a member away", "member-silent", "server 3 does not answer", func() { c.leadsFirst(); c.kill(2) }, func() { c.run(2) }},
		{"lost quorum", "no-quorum", "no quorum: servers 2 and 3 do not answer", func() { c.kill(1); c.kill(2) }, func() { c.run(1); c.run(2) }},
	} {
		t.Run(s.name, func(t *testing.T) {
			c.t = t
			c.await(s.code, false)
			s.sicken()
			c.await(s.code, true)
			s.mend()
			c.await(s.code, false)
			log, err := os.ReadFile(c.log(0))
			if err != nil {
				t.Fatal(err)
			}
			begins := regexp.MustCompile(`"level":"(warn|error)","problem":"` + s.code + `".*"message":"` + s.log)
			ends := regexp.MustCompile(`"level":"info","problem":"` + s.code + `".*"message":".* after \d+ s"`)
			if !begins.Match(log) || !ends.Match(log) {
				t.Errorf("the log does not say when it began and ended:\n%s", log)
			}
		})
	}
}

// slowDown makes each sync of the log of server 1 take a fifth of a second longer.
func (c *cluster) slowDown() {
	c.t.Helper()
	if _, err := exec.LookPath("strace"); err != nil {
		c.t.Skip("this needs strace")
	}
	c.slow = exec.Command("strace", "-qq", "-f", "-o", "/dev/null", "-p", strconv.Itoa(c.running[0].Process.Pid),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=200000")
	if err := c.slow.Start(); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) speedUp() {
	_ = c.slow.Process.Signal(os.Interrupt) // which lets the server go on
	_ = c.slow.Wait()
}

// leadsFirst makes server 1 the leader, who knows which members are away.
func (c *cluster) leadsFirst() {
	c.t.Helper()
	deadline := time.After(patience)
	for {
		out, err := exec.Command(filepath.Join(c.dir, "coxswain"), "members", "transfer", "1", "--data-dir", c.data(0)).CombinedOutput()
		if err == nil {
			return
		}
		select {
		case <-deadline:
			c.t.Fatalf("%v: %s", err, out)
		case <-time.After(500 * time.Millisecond):
		}
	}
}
