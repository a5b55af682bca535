package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

const (
	clientAddr = "127.0.0.1:7181" // the defaults of coxswain serve and cox
	httpAddr   = "127.0.0.1:7184" // the default of the Python and TypeScript clients
	consoleURL = "http://127.0.0.1:7183/console/"
	dataDir    = "coxswain-data"
	startMax   = 20 * time.Second
)

// run starts a server with default settings, opens the shell on it with this process's input and output, and stops the
// server when the shell ends. It returns the shell's exit status.
func run(bin string) int {
	// Ignore Ctrl-C, which the shell uses to cancel its current command.
	signal.Ignore(os.Interrupt)
	if err := os.MkdirAll(dataDir, 0o700); err != nil {
		return failed(err)
	}
	if serverListens() {
		fmt.Fprintf(os.Stderr, "a server is already running on %s: opening the shell on it\n", clientAddr)
		return shell(bin, nil)
	}
	logName := filepath.Join(dataDir, "server.log")
	log, err := os.OpenFile(logName, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return failed(err)
	}
	defer log.Close()
	server := exec.Command(filepath.Join(bin, "coxswain"), "serve", "--data-dir", dataDir)
	secrets, err := os.MkdirTemp("", "coxdemo")
	if err != nil {
		return failed(err)
	}
	defer os.RemoveAll(secrets)
	serverEnv, shellEnv, err := superUser(secrets)
	if err != nil {
		return failed(err)
	}
	server.Env = slices.Concat(httpEnv(), os.Environ(), serverEnv)
	server.Stdout, server.Stderr = log, log
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // shield the server from Ctrl-C
	if err := server.Start(); err != nil {
		return failed(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Wait() }()
	for deadline := time.Now().Add(startMax); !serverReady(bin); {
		select {
		case <-ended:
			return failed(fmt.Errorf("the server did not start: see %s", logName))
		case <-time.After(5 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			_ = server.Process.Kill() // fails harmlessly if it has exited
			return failed(fmt.Errorf("the server was not ready after %v: see %s", startMax, logName))
		}
	}
	fmt.Fprintf(os.Stderr, "server on %s, data in ./%s, log in ./%s\n", clientAddr, dataDir, logName)
	fmt.Fprintln(os.Stderr, "console at", consoleURL)
	status := shell(bin, shellEnv)
	if err := server.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return failed(err)
	}
	if err := <-ended; err != nil {
		return failed(fmt.Errorf("the server exited with %w: see %s", err, logName))
	}
	return status
}

// httpEnv returns the environment that enables the HTTP port, unless the port is in use.
func httpEnv() []string {
	l, err := net.Listen("tcp", httpAddr)
	if err != nil {
		fmt.Fprintf(os.Stderr, "cannot open the HTTP port (%v); set COXSWAIN_HTTP_ADDR to another\n", err)
		return nil
	}
	// The listener only tested whether the port is free.
	_ = l.Close()
	return []string{"COXSWAIN_HTTP_ADDR=" + httpAddr}
}

// superUser writes one-time credentials to dir and returns the environment that makes the shell an
// administrator, so that it can manage quotas and namespaces. A configured login takes precedence.
func superUser(dir string) (server, shell []string, err error) {
	if os.Getenv("COXSWAIN_SUPER_USER_FILE")+os.Getenv("COXSWAIN_SERVERS")+os.Getenv("COX_USER")+os.Getenv("COX_TOKEN_FILE") != "" {
		return nil, nil, nil
	}
	password, userFile, passwordFile := rand.Text(), filepath.Join(dir, "super-user"), filepath.Join(dir, "password")
	err = errors.Join(os.WriteFile(userFile, []byte("root:"+password), 0o600), os.WriteFile(passwordFile, []byte(password), 0o600))
	// Keep the cluster open, for programs that the user starts without these credentials.
	return []string{"COXSWAIN_SUPER_USER_FILE=" + userFile, "COXSWAIN_ALLOW_ANONYMOUS=true"}, []string{"COX_USER=root", "COX_PASSWORD_FILE=" + passwordFile}, err
}

// serverReady reports whether the server is ready. Listening is not enough, because a new cluster
// accepts no logins until it is ready.
func serverReady(bin string) bool {
	return serverListens() && exec.Command(filepath.Join(bin, "coxswain"), "health", "--data-dir", dataDir).Run() == nil
}

// serverListens reports whether a server listens on the default client address.
func serverListens() bool {
	c, err := net.DialTimeout("tcp", clientAddr, time.Second)
	if err != nil {
		return false
	}
	_ = c.Close() // the connection was only a probe
	return true
}

// shell runs cox and returns its exit status.
func shell(bin string, env []string) int {
	cox := exec.Command(filepath.Join(bin, "cox"))
	cox.Env = append(os.Environ(), env...)
	cox.Stdin, cox.Stdout, cox.Stderr = os.Stdin, os.Stdout, os.Stderr
	err := cox.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return failed(err)
	}
	return cox.ProcessState.ExitCode()
}

func failed(err error) int {
	fmt.Fprintln(os.Stderr, "coxdemo:", err)
	return 1
}
