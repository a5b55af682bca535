package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/internal/network/addr"
)

const (
	// The import asks the operator to stop ZooKeeper's clients once a round of catching up finds
	// fewer than fewChanges changed nodes. That keeps the downtime short.
	fewChanges = 1000
	// roundsMax limits the rounds of reading changes. After that, the import assumes that writes
	// will not stop.
	roundsMax = 10
)

// fromServer imports the nodes of a running server.
func (i *importer) fromServer(c *cli.Context) error {
	from, err := addr.Parse(c.String("from-zookeeper"))
	if err != nil {
		return usageError{fmt.Errorf("--from-zookeeper: %w", err)}
	}
	credentials, err := readCredentials(c.String("zookeeper-auth-file"))
	if err != nil {
		return usageError{fmt.Errorf("--zookeeper-auth-file: %w", err)}
	}
	ctx, cancel := context.WithCancel(i.ctx)
	defer cancel()
	source, err := zkimport.Dial(ctx, from, credentials, func(n int) { i.progress.print(func() string { return nodesText(int64(n)) }) })
	if err != nil {
		return fmt.Errorf("ZooKeeper at %s: %w", from, err)
	}
	defer source.Close()
	if i.kindsLost, err = source.HidesKinds(); err != nil {
		return fmt.Errorf("ZooKeeper at %s: %w", from, err)
	}
	if i.kindsLost && !c.Bool("accept-persistent") {
		return errors.New("a running ZooKeeper does not reveal which nodes are containers or have a TTL, so those would never be deleted; " +
			"stop it and use --from-zookeeper-dir, which preserves them, or confirm with --accept-persistent" + i.left())
	}
	nodes, err := i.read(c, source, from)
	if err != nil {
		return err
	}
	checked := i.checkSource(source, nodes)
	if err := i.write(nodes); err != nil {
		cancel()
		// Wait for the comparison to stop. Its error would only report the cancellation.
		_ = checked()
		return err
	}
	if err := checked(); err != nil {
		return err
	}
	return i.done(nodes)
}

func readCredentials(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	secret, err := client.ReadSecret(file)
	return secret.Reveal(), err
}

// read copies the nodes while ZooKeeper's clients are running. It then waits for the operator to
// stop the clients, and copies the remaining changes.
func (i *importer) read(c *cli.Context, source *zkimport.Reader, from string) (*zkimport.Copy, error) {
	failed := func(err error) error { return fmt.Errorf("reading ZooKeeper at %s: %w%s", from, err, i.left()) }
	i.note("Reading %s", from)
	if err := source.Read(); err != nil {
		return nil, failed(err)
	}
	for range roundsMax {
		if changed, err := source.KeepUp(); err != nil {
			return nil, failed(err)
		} else if changed < fewChanges {
			break
		}
	}
	nodes, err := source.Copy()
	if err != nil {
		return nil, failed(err)
	}
	if !c.Bool("programs-stopped") {
		if err := i.check(c, nodes); err != nil { // fail before the clients are stopped
			return nil, err
		}
		i.note("Read %s. Now stop all programs that use ZooKeeper, then press Enter", nodesText(int64(nodes.Len())))
		if err := i.awaitEnter(func() error { _, err := source.KeepUp(); return err }); err != nil {
			return nil, failed(err)
		}
	}
	for round := 1; ; round++ {
		changed, err := source.Refresh()
		if err != nil {
			return nil, failed(err)
		}
		if changed == 0 {
			break
		}
		if round == roundsMax {
			return nil, errors.New("ZooKeeper is still receiving writes; stop all clients and import again; nothing was written")
		}
	}
	if nodes, err = source.Copy(); err != nil {
		return nil, failed(err)
	}
	return nodes, i.check(c, nodes)
}

// awaitEnter calls meanwhile every second until the user presses Enter.
func (i *importer) awaitEnter(meanwhile func() error) error {
	entered := make(chan error, 1)
	go func() {
		// The read cannot be interrupted, so this goroutine may live until the process exits.
		_, err := bufio.NewReader(os.Stdin).ReadString('\n')
		entered <- err
	}()
	for {
		select {
		case err := <-entered:
			if err != nil {
				return errors.New("standard input closed before confirmation; in scripts, use --programs-stopped")
			}
			return nil
		case <-time.After(time.Second):
		}
		if err := meanwhile(); err != nil {
			return err
		}
	}
}

// checkSource compares ZooKeeper with the copy in the background, while the copy is being written.
// The returned function waits for the result.
func (i *importer) checkSource(source *zkimport.Reader, nodes *zkimport.Copy) (result func() error) {
	type outcome struct {
		first          []zkimport.Problem
		count, deleted int
		err            error
	}
	done := make(chan outcome, 1)
	go func() {
		var o outcome
		o.first, o.count, o.deleted, o.err = source.Check(nodes, importShown)
		done <- o
	}()
	return func() error {
		o := <-done
		if o.err != nil {
			return fmt.Errorf("ZooKeeper could not be compared with what was read: %w", o.err)
		}
		if o.deleted > 0 {
			i.note("%s deleted in ZooKeeper since it was read, such as containers without children, and still in the cluster", nodesText(int64(o.deleted)))
		}
		return i.report(o.first, o.count, "changed in ZooKeeper while the nodes were written; is a client still running?")
	}
}
