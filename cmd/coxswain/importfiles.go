package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute/datadir"
)

// readFiles loads and verifies the directories of a stopped ZooKeeper server.
func (i *importer) readFiles(c *cli.Context) (*zkimport.Copy, error) {
	data := c.String("from-zookeeper-dir")
	logs := cmp.Or(c.String("from-zookeeper-log-dir"), data)
	i.note("Reading %s", data)
	tree, err := datadir.Load(os.DirFS(data), os.DirFS(logs))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", data, err)
	}
	switch digestMatches, err := tree.Verify(); {
	case err != nil && c.Bool("allow-incomplete"):
		i.incomplete = true
		i.note("Warning: %v", err)
	case errors.Is(err, datadir.ErrNoLogs):
		return nil, fmt.Errorf("%s: %w; set --from-zookeeper-log-dir to the server's dataLogDir, or import only the snapshot with --allow-incomplete", logs, err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w; copy the files again, or import them as they are with --allow-incomplete", logs, err)
	case digestMatches:
		i.note("The nodes match ZooKeeper's own digest")
	}
	if ms := tree.LastWriteMS(); ms > 0 {
		i.note("Last transaction: %v at %s. If ZooKeeper took writes after that, the newest log is missing",
			tree.Zxid, time.UnixMilli(ms).UTC().Format(time.RFC3339))
	}
	return zkimport.FromFiles(tree), nil
}
