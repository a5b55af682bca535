package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

// What Debian's packages install.
const (
	java         = "/usr/bin/java"
	zooKeeperJar = "/usr/share/java/zookeeper.jar" // names the jars that it needs
	zkCli        = "/usr/share/zookeeper/bin/zkCli.sh"
)

const (
	standInCommand = "stand-in-for-zookeeper"
	coxswainFile   = "COXSUITES_COXSWAIN"
)

// programs makes a directory with the programs by which the suites start servers: zkServer.sh, and for coxswain also java. Both get the
// file zoo.cfg as their last argument.
func (h *harness) programs(ctx context.Context) (string, error) {
	dir := filepath.Join(h.dir, "programs")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	if h.against == "coxswain" {
		self, err := os.Executable()
		if err != nil {
			return "", err
		}
		script := fmt.Sprintf("#!/bin/sh\n%s='%s' exec '%s' %s \"$@\"\n", coxswainFile, h.coxswain, self, standInCommand)
		return dir, errors.Join(os.WriteFile(filepath.Join(dir, "zkServer.sh"), []byte(script), 0o755),
			os.WriteFile(filepath.Join(dir, "java"), []byte(script), 0o755))
	}
	// go-zookeeper does not understand the version that Debian's build reports.
	source := filepath.Join(h.dir, "Version.java")
	if err := os.WriteFile(source, versionJava, 0o644); err != nil {
		return "", err
	}
	if out, err := exec.CommandContext(ctx, "javac", "-cp", zooKeeperJar, "-d", dir, source).CombinedOutput(); err != nil {
		return "", fmt.Errorf("javac: %w: %s", err, out)
	}
	script := fmt.Sprintf("#!/bin/sh\nexec %s $SERVER_JVMFLAGS -cp '%s:%s' org.apache.zookeeper.server.quorum.QuorumPeerMain \"$2\"\n", java, dir, zooKeeperJar)
	return dir, os.WriteFile(filepath.Join(dir, "zkServer.sh"), []byte(script), 0o755)
}

// standIn replaces this process with a coxswain server that reads the suite's zoo.cfg and JVM flags.
func standIn(args []string) error {
	if len(args) == 0 {
		return usageError{errors.New("no configuration file given")}
	}
	flags := slices.DeleteFunc(slices.Clone(args), isEmptyJAAS)
	if err := os.Setenv("JVMFLAGS", strings.Join(flags, " ")); err != nil {
		return err
	}
	// Suites reset a server by emptying its dataDir, so keep the data there.
	config, err := os.ReadFile(args[len(args)-1])
	if err != nil {
		return err
	}
	if match := regexp.MustCompile(`(?m)^\s*dataDir=(.*\S)`).FindSubmatch(config); match != nil {
		if err := os.MkdirAll(filepath.Join(string(match[1]), "coxswain"), 0o700); err != nil {
			return err
		}
	}
	program := os.Getenv(coxswainFile)
	command := []string{program, "serve", "--zookeeper-config", args[len(args)-1], "--admin-addr", "off", "--client-addr", "127.0.0.1:0", "--allow-anonymous", "--insecure-raft"}
	return fmt.Errorf("%s: %w", program, syscall.Exec(program, command, os.Environ()))
}

// isEmptyJAAS recognizes kazoo's way of disabling SASL, which coxswain rejects as a likely mistake.
func isEmptyJAAS(flag string) bool {
	file, ok := strings.CutPrefix(flag, "-Djava.security.auth.login.config=")
	info, err := os.Stat(file)
	return ok && err == nil && info.Size() == 0
}

// startCluster starts three servers for a suite that brings none, and returns where clients connect. The servers end with ctx; stop waits
// for them.
func (h *harness) startCluster(ctx context.Context, suite string) (addrs string, stop func(), err error) {
	programs, err := h.programs(ctx)
	if err != nil {
		return "", nil, err
	}
	log, err := os.Create(filepath.Join(h.logs, suite+"-servers.log"))
	if err != nil {
		return "", nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var started []*exec.Cmd
	stop = func() {
		cancel()
		for _, cmd := range started {
			_ = cmd.Wait() // killed
		}
		log.Close()
	}
	defer func() {
		if err != nil {
			stop()
		}
	}()
	const firstPort, n = 2181, 3
	var members strings.Builder
	for i := range n {
		fmt.Fprintf(&members, "server.%d=127.0.0.1:%d:%d\n", i+1, firstPort+100+i, firstPort+200+i)
	}
	var each []string
	for i := range n {
		dir := filepath.Join(h.dir, suite, strconv.Itoa(i+1))
		config := fmt.Sprintf("dataDir=%s\nclientPort=%d\ntickTime=500\ninitLimit=20\nsyncLimit=10\nadmin.enableServer=false\n4lw.commands.whitelist=*\n%s",
			dir, firstPort+i, &members)
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "myid"), []byte(strconv.Itoa(i+1)), 0o644),
			os.WriteFile(filepath.Join(dir, "zoo.cfg"), []byte(config), 0o644)); err != nil {
			return "", nil, err
		}
		cmd := exec.CommandContext(ctx, filepath.Join(programs, "zkServer.sh"), "start-foreground", filepath.Join(dir, "zoo.cfg"))
		cmd.Env = append(os.Environ(), "SERVER_JVMFLAGS=-Dzookeeper.extendedTypesEnabled=true")
		cmd.Stdout, cmd.Stderr = log, log
		if err := cmd.Start(); err != nil {
			return "", nil, err
		}
		started = append(started, cmd)
		each = append(each, fmt.Sprintf("127.0.0.1:%d", firstPort+i))
	}
	for _, addr := range each {
		if err := waitReady(ctx, addr); err != nil {
			return "", nil, fmt.Errorf("%w; see %s", err, log.Name())
		}
	}
	return strings.Join(each, ","), stop, nil
}

const readyMax = time.Minute

// waitReady asks a server how it is until it serves.
func waitReady(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, readyMax)
	defer cancel()
	for {
		answer, err := ask(addr, "srvr")
		if strings.Contains(answer, "Mode: ") {
			return nil
		}
		if sleep.For(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("server %s does not serve: it answers %q (%v)", addr, answer, err)
		}
	}
}

// ask sends a four-letter word.
func ask(addr, word string) (string, error) {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, word); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(conn)
	return string(answer), err
}
