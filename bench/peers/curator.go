package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
)

//go:embed interop/Contend.java
var contendJava []byte

const curatorJar = "/usr/share/java/curator-recipes.jar" // names the jars that it needs

// curator is a JVM that runs Curator's recipes. It lasts as long as its cluster, so that it is warm.
type curator struct {
	process *exec.Cmd
	input   io.WriteCloser
	output  io.Reader
}

func (z *zooKeeper) startCurator(ctx context.Context) error {
	if _, err := os.Stat(curatorJar); err != nil {
		return fmt.Errorf("%w: apt-get install libcurator-recipes-java default-jdk-headless", err)
	}
	source := filepath.Join(z.dir, "Contend.java")
	process := exec.CommandContext(ctx, java, append([]string{"-cp", curatorJar + ":" + zooKeeperJar, source}, z.addrs...)...)
	process.Stderr = os.Stderr
	input, inputErr := process.StdinPipe()
	output, outputErr := process.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, os.WriteFile(source, contendJava, 0o644)); err != nil {
		return err
	}
	if err := process.Start(); err != nil {
		return err
	}
	z.curator = &curator{process, input, output}
	return nil
}

// contend measures Curator's version of a recipe.
func (z *zooKeeper) contend(ctx context.Context, r *recipe, warmup, duration time.Duration) (load.Result, error) {
	if z.curator == nil {
		if err := z.startCurator(ctx); err != nil {
			return load.Result{}, err
		}
	}
	var steps float64
	_, err := fmt.Fprintln(z.curator.input, r.name, r.participants, warmup.Milliseconds(), duration.Milliseconds(), newRecipePath())
	if err == nil {
		_, err = fmt.Fscanln(z.curator.output, &steps)
	}
	return load.Result{PerSecond: steps / duration.Seconds()}, err
}

// Close ends Curator and all servers.
func (z *zooKeeper) Close() (err error) {
	if z.curator != nil {
		err = errors.Join(z.curator.input.Close(), z.curator.process.Wait())
	}
	return errors.Join(err, z.processes.Close())
}
