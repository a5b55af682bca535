package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/server"
)

// peerTLSName is the name of a file in the data directory that records the paths of the server's
// Raft TLS files. It lets a command that is given only --data-dir query the other servers.
const peerTLSName = "raft-tls.yaml"

// recordPeerTLS writes the peerTLSName file, or removes it if the server has no Raft TLS.
func (o *options) recordPeerTLS() (err error) {
	name := filepath.Join(o.DataDir, peerTLSName)
	if o.TLS.Cert == "" {
		return os.RemoveAll(name)
	}
	paths := map[string]string{}
	for _, key := range []string{"raft-ca", "raft-cert", "raft-key", "keystore-password-file"} {
		if o.texts[key] == "" {
			continue
		}
		if paths[key], err = filepath.Abs(o.texts[key]); err != nil {
			return err
		}
	}
	text, err := yaml.Marshal(paths)
	if err != nil {
		return err
	}
	file, err := wholefile.Create(name)
	if err != nil {
		return err
	}
	defer file.Discard()
	if _, err := file.Write(text); err != nil {
		return err
	}
	return file.Finish()
}

// census asks a stopped server's peers whether they are running. It uses the configured Raft
// certificate or, if there is none, the one recorded by [options.recordPeerTLS].
func (o *options) census(ctx context.Context, stopped *server.Survivor) consensus.Census {
	files := o.TLS
	if files.Cert == "" {
		recorded, err := loadOptions(map[string]string{"config": filepath.Join(o.DataDir, peerTLSName)})
		if err == nil {
			files = recorded.TLS
		} else if !errors.Is(err, fs.ErrNotExist) {
			fmt.Fprintf(os.Stderr, "coxswain: querying the other servers without TLS: %v\n", err)
		}
	}
	return stopped.Census(ctx, files)
}

// silentPeersError returns the error for when the peers' responses do not show whether a majority
// is running.
func silentPeersError(census consensus.Census) error {
	return fmt.Errorf("nothing was changed: cannot tell whether a majority is running.\n%s\n"+
		"If the servers use TLS, pass this server's --config. If you are sure that they are down, as behind a proxy, add --force",
		strings.Join(census.Observed, "\n"))
}
