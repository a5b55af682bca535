package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
	"golang.org/x/sys/unix"
)

// typist is a user at a pseudo-terminal.
type typist struct {
	t      *testing.T
	pty    *os.File
	output chan []byte
	seen   []byte // what came since the last expect
}

func openTerminal(t *testing.T, cmd *exec.Cmd) *typist {
	t.Helper()
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminals here: %v", err)
	}
	t.Cleanup(func() { pty.Close() })
	fd := int(pty.Fd())
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 100}); err != nil {
		t.Fatal(err)
	}
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer tty.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	u := &typist{t: t, pty: pty, output: make(chan []byte)}
	go func() {
		defer close(u.output)
		for {
			b := make([]byte, 4096)
			n, err := pty.Read(b)
			if err != nil {
				return // the other side has gone
			}
			u.output <- b[:n]
		}
	}()
	return u
}

func (u *typist) types(text string) {
	u.t.Helper()
	if _, err := u.pty.WriteString(text); err != nil {
		u.t.Fatal(err)
	}
}

// expects waits until the terminal shows one of some texts, and returns which.
func (u *typist) expects(texts ...string) string {
	u.t.Helper()
	deadline := time.After(2 * time.Minute)
	for {
		for _, text := range texts {
			if i := bytes.Index(u.seen, []byte(text)); i >= 0 {
				u.seen = u.seen[i+len(text):]
				return text
			}
		}
		select {
		case b, ok := <-u.output:
			if !ok {
				u.t.Fatalf("the terminal has closed before %q; it showed %q", texts, u.seen)
			}
			u.seen = append(u.seen, b...)
		case <-deadline:
			u.t.Fatalf("%q does not come; the terminal shows %q", texts, u.seen)
		}
	}
}

// TestInteractive uses the interactive shell as a user would.
func TestInteractive(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	state := t.TempDir()
	cmd := exec.Command("cox")
	servers := ports.Refusing(t, 1)[0] + "," + cluster.Addrs()[0]
	cmd.Env = append(os.Environ(), "TERM=xterm", "XDG_STATE_HOME="+state, "COXSWAIN_SERVERS="+servers)
	u := openTerminal(t, cmd)
	prompt := "cox " + cluster.Addrs()[0] + "> " // names the server that is connected

	u.expects("connected to " + cluster.Addrs()[0] + ", session 0x")
	u.expects(prompt)
	u.types("create -e /worker \"\\x1b[31m\"\r")
	u.expects("Created /worker\r\n")
	u.types("get /wo\t\r") // completed
	u.expects("get /worker")
	u.expects(`\x1b[31m` + "\r\n")
	u.types("get /nope\r")
	u.expects("cox: no node: /nope\r\n")

	// An event comes above the line that is being typed, which is drawn again.
	u.types("get -w /worker\r")
	u.expects(prompt)
	u.types("create /typing")
	u.expects("create /typing")
	if _, err := c.Set(t.Context(), "/worker", []byte("x")); err != nil {
		t.Fatal(err)
	}
	u.expects("WATCHER:: DataChanged /worker")
	u.expects(prompt + "create /typing")
	u.types("\x03") // Ctrl-C gives the line up
	u.expects(prompt)

	// So do those of a watch that stays; and one that is looked at ends with Ctrl-C, but not the shell.
	u.types("addWatch --values /stay\r")
	u.expects(prompt)
	if _, _, err := c.Create(t.Context(), "/stay", []byte("here")); err != nil {
		t.Fatal(err)
	}
	u.expects("WATCHER:: Created /stay (zxid 0x")
	if _, err := c.Set(t.Context(), "/stay", []byte("still\x1b")); err != nil {
		t.Fatal(err)
	}
	u.expects(`= still\x1b`)
	u.types("watch -r --since 0 --values /stay\r")
	u.expects(`DataChanged      0x`)
	u.expects(`/stay = still\x1b`)
	u.types("\x03")
	u.expects(prompt)
	u.types("removewatches /stay\r")
	u.expects(prompt)
	u.types("deleteall /stay\r")
	u.expects("Deleted /stay (1 node)\r\n")

	u.types("multi\r")
	u.expects("multi> ")
	u.types("create /m\rend\r")
	u.expects("Created /m\r\n")
	u.types("history\r")
	u.expects("9 - multi\r\n")
	u.types("redo 3\r")
	u.expects("cox: no node: /nope\r\n")
	u.types("close\r")
	u.expects("cox (not connected)> ")
	u.types("ls /\r")
	u.expects("cox: not connected: connect opens a session")
	u.types("connect\r")
	u.expects("state    connected\r\n")
	u.types("create -e /again\r")
	u.expects("Created /again\r\n")
	u.types("\x04") // Ctrl-D leaves
	if err := cmd.Wait(); err != nil {
		t.Errorf("the shell ended with %v; it showed %q", err, u.seen)
	}

	names, _, err := c.Children(t.Context(), "/")
	if got := strings.Join(names, " "); got != "m" || err != nil {
		t.Errorf("the shell has left %q, %v", got, err)
	}
	path := filepath.Join(state, "cox", "history")
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("the history: %v, %v", info, err)
	}
	text, err := os.ReadFile(path)
	if got := strings.Split(strings.TrimSpace(string(text)), "\n"); err != nil || len(got) < 5 || got[2] != "get /nope" {
		t.Errorf("the history is %q", got)
	}
}

func TestPaste(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	cmd := exec.Command("cox")
	cmd.Env = append(os.Environ(), "TERM=xterm", "XDG_STATE_HOME="+t.TempDir(), "COXSWAIN_SERVERS="+cluster.Addrs()[0])
	u := openTerminal(t, cmd)
	const modeOn, modeOff = "\x1b[?2004h", "\x1b[?2004l"
	pasted := func(text string) string { return "\x1b[200~" + text + "\x1b[201~\r" }
	u.expects(modeOn)
	u.types("create /a\rcreate /another\r")
	u.expects("Created /another")
	for _, tt := range []struct{ keys, shown, value string }{
		{pasted("\tset\t/a\t'a\tb\x1b[A␉'"), "Set /a ", "a\tb\x1b[A␉"},
		{pasted("set /a 'x \r\n\r\n\tquit\r\n# y'"), "Set /a ", "x \n\n\tquit\n# y"},
		{"\x1b[A\r", "Set /a ", "x \n\n\tquit\n# y"}, // recalled from the history
		{"set /a 'not\tmarked\r\t\t'\r", "Set /a ", "not\tmarked\n\t\t"},
		{pasted("multi\r\tset /a '\rend\r'\rend"), "Set /a ", "\nend\n"},
		{pasted("set /a 'C:\\dir\rit's\rdelete /a\r'"), "unknown escape", "\nend\n"},
		{"set /a 'open\r\x04", "the closing ' is missing", "\nend\n"},
	} {
		u.types(tt.keys)
		u.expects(tt.shown)
		if node, err := c.Get(t.Context(), "/a"); err != nil || string(node.Data) != tt.value {
			t.Errorf("%q stored %q, %v; want %q", tt.keys, node.Data, err, tt.value)
		}
	}

	// Neither a program nor the parent shell inherits the mode.
	u.types("lock l -- echo started\r")
	u.expects(modeOff)
	u.expects("started")
	u.expects(modeOn)
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	u.expects(modeOff)
	_ = cmd.Wait() // TestSignalsAtThePrompt checks the status
}

// Long lines are wrapped between words.
func TestNarrowTerminal(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	cmd := exec.Command("cox")
	cmd.Env = append(os.Environ(), "TERM=xterm", "XDG_STATE_HOME="+t.TempDir(), "COXSWAIN_SERVERS="+cluster.Addrs()[0])
	u := openTerminal(t, cmd)
	if err := unix.IoctlSetWinsize(int(u.pty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 60}); err != nil {
		t.Fatal(err)
	}
	u.expects("> ")
	u.types("help lock\r")
	u.expects("\r\nlock: hold a lock while a program runs, or until Ctrl-C\r\n")
	u.expects("> ")
	u.types("cox rm -v 1 -v 2 /a\r") // as it is pasted from an example
	u.expects("cox: option -v is given twice (usage: delete [-v VERSION]\r\n     PATH)\r\n")
	u.types("create /a-name-of-some-length\r")
	u.expects("Created ")
	u.types("create /another-name-of-some-length\r")
	u.expects("Created ")
	u.types("ls\r")
	u.expects("[a-name-of-some-length, another-name-of-some-length]\r\n")
	u.types("config set a '\"" + strings.Repeat("word ", 20) + "\"'\r")
	u.expects("Set /config/a (version 1)\r\n")
	u.types("config history a\r")
	u.expects("version  time ")
	u.expects("word word\r\n")
	u.types("set /config x\r")
	u.expects("Set /config (version 1)\r\n")
	u.types("delete /another-name-of-some-length/\r")
	u.expects("Deleted /another-name-of-some-length\r\n")
	u.types("\x04")
	if err := cmd.Wait(); err != nil {
		t.Errorf("the shell ended with %v; it showed %q", err, u.seen)
	}
}

// SIGTERM and SIGHUP end a shell at its prompt at once, and close its session. SIGINT does not end it.
func TestSignalsAtThePrompt(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGHUP} {
		cmd := exec.Command("cox")
		cmd.Env = append(os.Environ(), "TERM=xterm", "XDG_STATE_HOME="+t.TempDir(), "COXSWAIN_SERVERS="+cluster.Addrs()[0])
		u := openTerminal(t, cmd)
		u.expects("> ")
		u.types("create -e /mine\r")
		u.expects("Created /mine\r\n")
		u.expects("> ")
		if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
		// On a busy machine the signal comes during the next command, and interrupts that.
		for answer := ""; answer != "true\r\n"; {
			u.types("exists /mi\t\r")
			answer = u.expects("true\r\n", "cox: interrupted\r\n")
		}
		u.expects("> ")
		if err := cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		err := cmd.Wait()
		if status := cmd.ProcessState.ExitCode(); status != run.SignalStatus+int(signal) {
			t.Errorf("%v: exit status %d, %v; it showed %q", signal, status, err, u.seen)
		}
		if _, there, err := c.Exists(t.Context(), "/mine"); there || err != nil {
			t.Errorf("%v: the shell has left its ephemeral node behind: %v", signal, err)
		}
	}
}

// TestPasswordPrompt logs in at a terminal: the password is asked for, and neither shown nor kept in the history.
func TestPasswordPrompt(t *testing.T) {
	t.Parallel()
	super := filepath.Join(t.TempDir(), "super")
	if err := os.WriteFile(super, []byte("root:rootpass\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := servertest.Start(t, 1, func(c *server.Config) { c.SuperUserFile = super })
	state := t.TempDir()
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command("cox", args...)
		cmd.Env = append(os.Environ(), "TERM=xterm", "XDG_STATE_HOME="+state, "COXSWAIN_SERVERS="+cluster.Addrs()[0])
		return cmd
	}
	one := command("--user", "root", "user", "add", "bob")
	one.Args = append([]string{"sh", "-c", `stty cols 0 && exec "$0" "$@"`}, one.Args...) // as on a serial line
	if one.Path, one.Err = exec.LookPath("sh"); one.Err != nil {
		t.Fatal(one.Err)
	}
	u := openTerminal(t, one)
	for _, answer := range [][2]string{{"password of root: ", "rootpass\r"}, {"new password of bob: ", "bobpass\r"}, {"the same again: ", "bobpass\r"}} {
		u.expects(answer[0])
		u.types(answer[1])
	}
	if shown := u.expects("Added user bob", "pass\r\n"); shown != "Added user bob" {
		t.Errorf("the terminal shows %q", shown)
	}
	if err := one.Wait(); err != nil {
		t.Error(err)
	}

	// After the prompt, the terminal's input goes to the program.
	program := command("--timeout", "1m", "--user", "bob", "lock", "l", "--", "sh", "-c", "echo started; read line; echo got $line")
	u = openTerminal(t, program)
	u.expects("password of bob: ")
	u.types("\x1b[200~bobpass\x1b[201~\r")
	u.expects("started")
	u.types("input\r")
	u.expects("got input")
	if err := program.Wait(); err != nil {
		t.Error(err)
	}

	shell := command()
	u = openTerminal(t, shell)
	prompt := "cox " + cluster.Addrs()[0] + "> "
	u.expects(prompt)
	u.types("addauth digest bob:bobpass\r")
	u.expects("login USER asks for the password")
	u.expects(prompt)
	u.types("login bob\r")
	u.expects("password of bob: ")
	u.types("bobpass\r")
	u.expects("state    connected")
	u.expects(prompt)
	u.types("whoami\r")
	u.expects("user     bob")
	u.expects(prompt)
	u.types("login root\r")
	u.expects("password of root: ")
	u.types("\x03") // changes its mind
	u.expects(prompt)
	u.types("whoami\r")
	u.expects("user     bob")
	u.expects(prompt)
	u.types("quit\r")
	if err := shell.Wait(); err != nil {
		t.Error(err)
	}
	err := filepath.WalkDir(state, func(path string, _ os.DirEntry, err error) error {
		if text, readErr := os.ReadFile(path); err == nil && readErr == nil && bytes.Contains(text, []byte("bobpass")) {
			t.Errorf("%s has %s", path, text)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
