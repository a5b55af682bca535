package consensus

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
)

func TestAClusterOverTLS(t *testing.T) {
	t.Parallel()
	ca := certificates.NewAuthority(t, "peers")
	nodes := newCluster(t, 3, func(c *Config) {
		c.TLS = TLSFiles(ca.Issue(t, t.TempDir(), "127.0.0.1"))
		c.SnapshotEntries = 20
	})
	late := nodes[2]
	late.stop(t)
	for i := range 60 {
		submit(t, nodes[i%2], fmt.Sprint("write ", i))
	}
	late.start(t)
	if got := len(sameLedgers(t, nodes)); got != 60 {
		t.Errorf("%d commands, want 60", got)
	}
	if late.machine.recoveries() == 0 {
		t.Error("no snapshot was sent over TLS")
	}
	// Without a certificate there is no way in.
	const headerBytes = 16
	plain := dial(t, nodes[0].cfg.RaftAddr)
	plain.Write(frame(frameQuestion, peerquery.Question{Replica: 3, Cluster: "coxswain"}.AppendTo(nil)))
	plain.SetReadDeadline(time.Now().Add(5 * time.Second))
	if n, _ := plain.Read(make([]byte, headerBytes)); n >= headerBytes {
		t.Error("a plaintext question was answered")
	}
}

func TestTLSFilesThatCannotBeUsedAreRefused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		ca := certificates.NewAuthority(t, "peers")
		n := newNode(t, 1, freeAddrs(t, 1))
		for name, damage := range map[string]func(TLSFiles) error{
			"no CA":          func(f TLSFiles) error { return os.Remove(f.CA) },
			"empty CA":       func(f TLSFiles) error { return os.WriteFile(f.CA, nil, 0o600) },
			"no certificate": func(f TLSFiles) error { return os.Remove(f.Cert) },
			"wrong key":      func(f TLSFiles) error { return os.Rename(ca.Issue(t, t.TempDir(), "x").Key, f.Key) },
		} {
			bubble.Step(t, name, func(t *testing.T) {
				n.cfg.TLS = TLSFiles(ca.Issue(t, t.TempDir(), "127.0.0.1"))
				if err := damage(n.cfg.TLS); err != nil {
					t.Fatal(err)
				}
				refusedFor(t, n.open(), ReasonTLS, n.cfg.TLS.Cert, "belongs to the certificate")
			})
		}
	})
}
