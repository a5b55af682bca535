package main

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Secrets of the test. Their first and last letters stand nowhere else. The first five are also in files of these names.
const (
	superPassword = "Zq1SuperUserPasswordq1Z" // root
	userPassword  = "Zq2PasswordOfAliceq2Z"   // alice
	nextPassword  = "Zq3TypedAtAPromptq3Z"    // next
	wrongPassword = "Zq4WrongPasswordq4Z"     // wrong
	misplaced     = "Zq5NotWhereItBelongsq5Z" // misplaced
	nodeData      = "Zq6DataOfANodeq6Z"
	overHTTP      = "Zq7SentToTheAdminPortq7Z"
	malformed     = "Zq8InAMalformedFrameq8Z"
)

// TestNoSecretIsWritten gives secrets to the programs in all ways, also in wrong ones, and looks for them in everything that is written.
func TestNoSecretIsWritten(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: this builds and drives the server's binary")
	}
	w := &written{t: t, dir: t.TempDir(), secrets: map[string][]byte{}}
	for _, text := range []string{superPassword, userPassword, nextPassword, wrongPassword, nodeData, misplaced, overHTTP, malformed} {
		w.secrets[text] = []byte(text)
	}
	for name, text := range map[string]string{"root": superPassword, "alice": userPassword, "next": nextPassword, "wrong": wrongPassword, "misplaced": misplaced} {
		w.file(name, text+"\n")
	}
	w.file("super", "root:"+superPassword+"\n")
	if err := binaries.Build(w.dir, "cmd/coxswain"); err != nil {
		t.Fatal(err)
	}
	w.run(0, "./coxswain", "tls", "init", "certs", "--server", "1=127.0.0.1")
	w.run(0, "./coxswain", "tls", "client", "certs", "alice")
	w.addKeys()

	addresses, err := ports.Free(3)
	if err != nil {
		t.Fatal(err)
	}
	clients, raft, admin := addresses[0], addresses[1], addresses[2]
	w.wrongConfigurations(addresses)
	serve := w.command("./coxswain", "serve", "--data-dir", "data", "--client-addr", clients, "--raft-addr", raft, "--admin-addr", admin,
		"--log-format", "json", "--log-level", "debug", "--audit-log", "audit", "--super-user-file", "super", "--allow-anonymous", "--tls-allow-plaintext",
		"--tls-cert", "certs/server-1.pem", "--tls-key", "certs/server-1.key", "--tls-client-ca", "certs/ca.pem", "--tls-client-auth", "optional",
		"--raft-cert", "certs/raft-1.pem", "--raft-key", "certs/raft-1.key", "--raft-ca", "certs/raft-ca.pem")
	log, err := os.Create(w.path("server.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	serve.Stdout, serve.Stderr = log, log
	if err := serve.Start(); err != nil {
		t.Fatal(err)
	}
	defer serve.Process.Kill() // if the test fails before its end
	testkit.Eventually(t, "the server is ready", func() bool { return strings.Contains(w.text("server.log"), `"ready"`) })

	w.variables = []string{"COXSWAIN_SERVERS=" + w.relay(clients)}
	w.users()
	w.prompts()
	w.failures()
	w.malformed(clients, raft)
	w.http(admin)

	// What a crash prints has the arguments of functions. Both programs have sessions now.
	watching := w.command("cox", "watch", "--since", "0", "/app")
	watching.Env = append(watching.Env, "COX_USER=alice", "COX_PASSWORD_FILE=next")
	var trace bytes.Buffer
	watching.Stderr = &trace
	out, err := watching.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := watching.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Errorf("no event: %v, %s", err, trace.String())
	}
	for _, p := range []*exec.Cmd{watching, serve} {
		if err := p.Process.Signal(syscall.SIGABRT); err != nil {
			t.Error(err)
		}
		_ = p.Wait() // it has crashed
	}
	w.add("trace of cox", trace.String())
	w.add("log of the server", w.text("server.log"))
	for name, wants := range map[string]string{"trace of cox": "goroutine ", "log of the server": "goroutine "} {
		if !strings.Contains(w.texts[name], wants) {
			t.Errorf("the %s has no %q: %s", name, wants, w.texts[name])
		}
	}
	w.add("audit log", w.text("audit"))
	w.search()
}

// written is what the programs write, and the secrets that must not be in it.
type written struct {
	t         *testing.T
	dir       string // where the programs run
	variables []string
	texts     map[string]string // by what has written it

	mu      sync.Mutex        // the relay finds secrets meanwhile
	secrets map[string][]byte // by name
}

func (w *written) path(name string) string { return filepath.Join(w.dir, name) }

func (w *written) file(name, text string) {
	w.t.Helper()
	if err := os.WriteFile(w.path(name), []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

func (w *written) text(name string) string {
	w.t.Helper()
	text, err := os.ReadFile(w.path(name))
	if err != nil {
		w.t.Fatal(err)
	}
	return string(text)
}

func (w *written) add(by, text string) {
	if w.texts == nil {
		w.texts = map[string]string{}
	}
	w.texts[by] += text
}

func (w *written) secret(name string, value []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.secrets[name] = value
}

func (w *written) command(name string, args ...string) *exec.Cmd {
	if name == "./coxswain" {
		name = w.path("coxswain")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute) // ends a server that should not have started
	w.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = w.dir, slices.Concat(os.Environ(), w.variables, []string{"XDG_STATE_HOME=" + w.dir, "GORACE=" + goRace})
	return cmd
}

// run runs a command that must exit with a status, and adds all that it prints.
func (w *written) run(status int, name string, args ...string) {
	w.t.Helper()
	w.add("output of "+strings.Join(args, " "), w.printed(status, name, args...))
}

// printed runs a command whose purpose is to print a secret, and returns what it prints. Its error messages are added.
func (w *written) printed(status int, name string, args ...string) string {
	w.t.Helper()
	cmd := w.command(name, args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, _ := cmd.Output() // the status is compared
	w.add("errors of "+strings.Join(args, " "), stderr.String())
	if got := cmd.ProcessState.ExitCode(); got != status {
		w.t.Errorf("%s: exit status %d, want %d: %s%s", args, got, status, stdout, stderr.String())
	}
	return string(stdout)
}

// addKeys adds the private keys that were made.
func (w *written) addKeys() {
	w.t.Helper()
	names, err := filepath.Glob(w.path("certs/*.key"))
	if err != nil || len(names) != 5 {
		w.t.Fatalf("keys: %v, %v", names, err)
	}
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil {
			w.t.Fatal(err)
		}
		block, _ := pem.Decode(content)
		key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		if err != nil {
			w.t.Fatal(err)
		}
		number, err := key.(*ecdsa.PrivateKey).Bytes()
		if err != nil {
			w.t.Fatal(err)
		}
		w.secret(filepath.Base(name), number)
	}
}

// wrongConfigurations has servers refuse to start because a secret is where something else belongs.
func (w *written) wrongConfigurations(addresses []string) {
	common := []string{"serve", "--data-dir", "none", "--client-addr", addresses[0], "--raft-addr", addresses[1], "--admin-addr", "off"}
	for _, text := range []string{
		misplaced, "root:" + misplaced, "*" + misplaced, "super-user-password: " + misplaced, "super-user-file: [" + misplaced + "]", "super-user-file: {root: " + misplaced + "}",
		"- " + misplaced, "root: " + misplaced + ": x", "\t" + misplaced, "\"" + misplaced,
	} {
		w.file("config.yaml", text+"\n")
		w.run(2, "./coxswain", append(common, "--config", "config.yaml")...)
	}
	for _, flags := range [][]string{
		{"--tls-cert", "misplaced", "--tls-key", "misplaced"}, {"--tls-cert", "certs/server-1.key", "--tls-key", "certs/server-1.pem"},
		{"--tls-cert", "certs/server-1.pem", "--tls-key", "certs/raft-1.key"}, {"--tls-cert", "certs/server-1.pem", "--tls-key", "certs/server-1.key", "--tls-client-ca", "certs/ca.key"},
		{"--raft-cert", "misplaced", "--raft-key", "misplaced", "--raft-ca", "misplaced"},
	} {
		w.run(1, "./coxswain", append(common, flags...)...)
	}
}

// relay passes connections on to a server, and adds the passwords of all sessions that are opened.
func (w *written) relay(to string) string {
	w.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		w.t.Fatal(err)
	}
	var running sync.WaitGroup
	w.t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return // closed
			}
			running.Go(func() {
				defer client.Close()
				server, err := net.Dial("tcp", to)
				if err != nil {
					return
				}
				running.Go(func() {
					defer server.Close()
					_, _ = io.Copy(server, client) // until one of them closes
				})
				body, err := wire.NewFrameReader(io.TeeReader(server, client), wire.FrameMax).Next()
				if err == nil {
					if welcome, err := wire.DecodeWelcome(body); err == nil && !welcome.Password.IsZero() {
						w.secret(fmt.Sprintf("password of session %#x", welcome.SessionID), welcome.Password[:])
					}
				}
				_, _ = io.Copy(client, server)
			})
		}
	})
	return listener.Addr().String()
}

// users makes users, and logs them in with files that options and variables name.
func (w *written) users() {
	root := []string{"--user", "root", "--password-file", "root"}
	as := func(args ...string) []string { return slices.Concat(root, args) }
	w.run(0, "cox", as("create", "/app", nodeData)...)
	w.run(0, "cox", as("role", "set", "writers", "cdrw", "/")...)
	w.run(0, "cox", as("user", "add", "alice", "writers", "--new-password-file", "alice")...)
	token := strings.TrimSpace(w.printed(0, "cox", as("user", "token", "alice")...))
	w.file("token", token+"\n")
	_, secret, _ := strings.Cut(token, ":")
	w.secret("token", []byte(secret))
	hash := w.printed(0, "cox", as("get", "/coxswain/access/users/alice")...)
	w.secret("hash of a password", []byte(hash[strings.LastIndex(strings.SplitN(hash, "\n", 2)[0], "$")+1:][:40]))
	w.run(0, "cox", as("user", "list", "--json")...)
	w.run(0, "cox", as("access", "required")...)
	w.run(0, "cox", "--token-file", "token", "lock", "/lock", "--", "env")
	before := w.variables
	w.variables = append(before, "COX_USER=alice", "COX_PASSWORD_FILE=alice", "COX_CA=certs/ca.pem", "COX_CERT=certs/client-alice.pem", "COX_KEY=certs/client-alice.key")
	w.run(0, "cox", "whoami", "--json")
	w.run(0, "cox", "sessions")
	w.run(2, "cox", "--cert", "certs/client-alice.key", "whoami")
	w.run(2, "cox", "--key", "alice", "whoami")
	w.run(2, "cox", "--ca", "alice", "whoami")
	w.variables = before
}

// prompts changes a password at a terminal.
func (w *written) prompts() {
	w.t.Helper()
	cmd := w.command("cox", "--user", "root", "user", "password", "alice")
	cmd.Env = append(cmd.Env, "TERM=xterm")
	u := openTerminal(w.t, cmd)
	for _, answer := range [][2]string{{"password of root: ", superPassword}, {"new password of alice: ", nextPassword}, {"the same again: ", nextPassword}} {
		u.expects(answer[0])
		u.types(answer[1] + "\r")
	}
	for b := range u.output {
		u.seen = append(u.seen, b...)
	}
	if err := cmd.Wait(); err != nil {
		w.t.Errorf("%v: %s", err, u.seen)
	}
	w.add("terminal", string(u.seen))
}

// failures has logins and requests refused.
func (w *written) failures() {
	for _, user := range []string{"alice", "root", "nobody"} {
		for _, file := range []string{"wrong", "misplaced"} {
			w.run(1, "cox", "--user", user, "--password-file", file, "whoami")
		}
	}
	w.run(2, "cox", "--token-file", "wrong", "whoami")
	w.run(2, "cox", "--password-file", "wrong", "whoami")
	alice := func(args ...string) []string {
		return append([]string{"--user", "alice", "--password-file", "next"}, args...)
	}
	for _, args := range [][]string{
		{"create", "/app", nodeData}, {"create", "/none/x", nodeData}, {"set", "-v", "7", "/app", nodeData}, {"set", "/none", nodeData, "--json"},
		{"create", "/coxswain/access/users/bob", "password " + nodeData}, {"setAcl", "/app", "digest:alice:" + nodeData + ":r"},
	} {
		cmd := w.command("cox", alice(args...)...)
		out, err := cmd.CombinedOutput()
		if err == nil && args[0] != "setAcl" {
			w.t.Errorf("%s is not refused: %s", args, out)
		}
		w.add("errors of "+args[0]+" "+args[1], string(out))
	}
}

// malformed sends frames with secrets that cannot be decoded to both ports, and adds the answers.
func (w *written) malformed(clients, raft string) {
	hello := wire.AppendHello(nil, &wire.Hello{Version: wire.ProtocolVersion, TimeoutMS: 5000, Name: "test", User: "alice", Secret: malformed})
	request := wire.AppendRequest(nil, &wire.Request{Kind: wire.Create, Ops: []znode.Op{{Kind: znode.OpCreate, Path: "/app/x", Data: []byte(malformed)}}})
	withLength := func(frame []byte, n int) []byte { // frame with another length and as much of its body
		body := append(slices.Clone(frame[4:]), malformed...)[:n]
		return append([]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}, body...)
	}
	good := wire.AppendHello(nil, &wire.Hello{Version: wire.ProtocolVersion, TimeoutMS: 5000, Name: "test", User: "alice", Secret: nextPassword})
	for _, sent := range [][]byte{
		hello, withLength(hello, len(hello)-4-3), withLength(hello, len(hello)-4+9), withLength(request, len(request)-4),
		[]byte(malformed), []byte("POST /" + malformed + " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + malformed + "\r\n\r\n"), []byte("CXR" + malformed + malformed),
		slices.Concat(good, withLength(request, len(request)-4-3)), slices.Concat(good, withLength(request, len(request)-4+9)), slices.Concat(good, []byte(malformed)),
	} {
		for _, address := range []string{clients, raft} {
			c, err := net.Dial("tcp", address)
			if err != nil {
				w.t.Fatal(err)
			}
			if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
				w.t.Fatal(err)
			}
			_, _ = c.Write(sent) // it may close before it has read all
			_ = c.(*net.TCPConn).CloseWrite()
			answer, _ := io.ReadAll(c)
			c.Close()
			w.add("answers to malformed frames", string(answer))
		}
	}
}

// http asks the admin port with secrets in all places, and adds the answers.
func (w *written) http(admin string) {
	for _, path := range []string{"/", "/status", "/metrics", "/readyz", "/livez", "/healthz", "/none", "/" + overHTTP} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			request, err := http.NewRequestWithContext(w.t.Context(), method, "http://"+admin+path+"?password="+overHTTP, strings.NewReader(overHTTP))
			if err != nil {
				w.t.Fatal(err)
			}
			request.SetBasicAuth("root", overHTTP)
			answer, err := http.DefaultClient.Do(request)
			if err != nil {
				w.t.Fatal(err)
			}
			var text bytes.Buffer
			if err := answer.Write(&text); err != nil {
				w.t.Fatal(err)
			}
			answer.Body.Close()
			w.add(method+" "+path, text.String())
		}
	}
}

// search looks for all secrets in all texts.
func (w *written) search() {
	w.mu.Lock()
	defer w.mu.Unlock()
	total := 0
	for by, text := range w.texts {
		total += len(text)
		for name, secret := range w.secrets {
			for _, spelling := range spellings(secret) {
				if i := strings.Index(text, spelling); i >= 0 {
					w.t.Errorf("%s: %s stands there as %q: …%q…", by, name, spelling, text[max(0, i-100):min(len(text), i+100)])
				}
			}
		}
	}
	w.t.Logf("%d secrets, %d texts, %d bytes", len(w.secrets), len(w.texts), total)
}

// partBytes is how much of the beginning or the end of a secret must not be seen.
const partBytes = 6

// spellings returns how the beginning and the end of a secret may stand in a text: as they are, quoted, as numbers, in hex, and in base64.
func spellings(secret []byte) (all []string) {
	for _, part := range [][]byte{secret[:partBytes], secret[len(secret)-partBytes:]} {
		quoted := fmt.Sprintf("%q", part)
		numbers := strings.Trim(fmt.Sprint(part), "[]")
		array := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%#v", part), "[]byte{"), "}")
		all = append(all, string(part), quoted[1:len(quoted)-1], numbers, strings.ReplaceAll(numbers, " ", ","), array, fmt.Sprintf("%x", part), fmt.Sprintf("%X", part))
		for before := range 3 { // bytes that are encoded together with the first ones
			bits := 8 * before
			for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
				encoded := encoding.EncodeToString(append(make([]byte, before), part...))
				all = append(all, encoded[(bits+5)/6:(bits+8*partBytes)/6])
			}
		}
	}
	return all
}

func TestSpellingsOfASecret(t *testing.T) {
	secret := []byte("\x00\xfe secret \xff\x01")
	for _, text := range []string{
		string(secret), fmt.Sprintf("%q", secret), fmt.Sprint(secret), fmt.Sprintf("%#v", secret), fmt.Sprintf("%x", secret), fmt.Sprintf("%X", secret),
		base64.StdEncoding.EncodeToString(secret), base64.URLEncoding.EncodeToString([]byte("a" + string(secret))), base64.StdEncoding.EncodeToString([]byte("ab" + string(secret) + "c")),
	} {
		if !slices.ContainsFunc(spellings(secret), func(s string) bool { return strings.Contains(text, s) }) {
			t.Errorf("%q is not found", text)
		}
	}
}
