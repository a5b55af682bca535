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

	"github.com/coxswain-io/coxswain/internal/wholefile"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/consensus"
)

// peerTLSName is a configuration file in the data directory with the paths of the server's Raft TLS
// files. It lets a command that is given only --data-dir query the other servers.
const peerTLSName = "raft-tls.yaml"

// recordPeerTLS writes that file, or removes it if the server has no Raft TLS.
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

// census queries a stopped server's peers with its configured certificate, or else the recorded one.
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

// silentPeersError explains a census that can neither find nor rule out a majority.
func silentPeersError(census consensus.Census) error {
	return fmt.Errorf("nothing was changed: cannot tell whether a majority is running.\n%s\n"+
		"If the servers use TLS, pass this server's --config. If you are sure that they are down, as behind a proxy, add --force",
		strings.Join(census.Observed, "\n"))
}
