package takeover

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/base/wholefile"
	"github.com/coxswain-io/coxswain/internal/network/keystore"
)

// CredentialSettings lists the settings that name credential files. In a configuration translated
// from zoo.cfg, they point to ZooKeeper's own files.
var CredentialSettings = []string{"zookeeper-tls-cert", "zookeeper-tls-client-ca", "zookeeper-jaas-file", "raft-cert", "raft-key", "raft-ca"}

// CopyCredentials copies the file named by one of the [CredentialSettings] to dir, and returns the
// copy's path. Key and trust stores are converted to PEM files, which need no password. For a JAAS
// file it also copies the keytabs, resolving their relative paths against base. The copies are
// readable by the owner and group of dir.
func CopyCredentials(setting, file, password, base, dir string) (string, error) {
	var content []byte
	var err error
	name := setting + ".pem"
	switch {
	case setting == "zookeeper-jaas-file":
		name = "zookeeper-jaas.conf"
		content, err = copyKeytabs(file, base, dir)
	case strings.HasSuffix(setting, "-ca"):
		content, err = trustedPEM(file, password)
	default:
		content, err = keyPairPEM(file, password)
	}
	if err != nil {
		return "", err
	}
	return writeSecret(dir, name, content)
}

func writeSecret(dir, name string, content []byte) (string, error) {
	path := filepath.Join(dir, name)
	return path, replaceFile(path, 0o640, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

func appendPEM(text []byte, kind string, der []byte) []byte {
	return append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
}

func trustedPEM(file, password string) (text []byte, _ error) {
	certificates, err := keystore.Trusted(file, password)
	for _, c := range certificates {
		text = appendPEM(text, "CERTIFICATE", c.Raw)
	}
	return text, err
}

func keyPairPEM(file, password string) (text []byte, _ error) {
	pair, err := keystore.KeyPair(file, file, password)
	if err != nil {
		return nil, err
	}
	for _, der := range pair.Certificate {
		text = appendPEM(text, "CERTIFICATE", der)
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return appendPEM(text, "PRIVATE KEY", key), err
}

var keytabOption = regexp.MustCompile(`\bkeyTab\s*=\s*["']?(?i:file:)?([^"';\s][^"';\n]*?)(?:["']|\s+\w+\s*=|\s*[;\n])`)

// copyKeytabs copies the keytabs named in a JAAS file to dir, and returns the file's content with
// the paths changed to the copies. It skips keytabs that do not exist, since comments or other
// programs' sections may name them.
func copyKeytabs(file, base, dir string) (rewritten []byte, _ error) {
	data, err := wholefile.Read(file)
	if err != nil {
		return nil, err
	}
	text, err := usertext.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	done := 0
	for i, match := range keytabOption.FindAllStringSubmatchIndex(text, -1) {
		keytab, err := wholefile.Read(zoocfg.Resolve(base, text[match[2]:match[3]]))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		path, err := writeSecret(dir, fmt.Sprintf("zookeeper-%d.keytab", i+1), keytab)
		if err != nil {
			return nil, err
		}
		rewritten, done = append(rewritten, text[done:match[2]]+path...), match[3]
	}
	return append(rewritten, text[done:]...), nil
}
