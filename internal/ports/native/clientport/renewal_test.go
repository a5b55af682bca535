package clientport_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
	"github.com/coxswain-io/coxswain/server"
)

func TestClientRereadsCredentialFiles(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	setPassword := func(password string) {
		must(os.WriteFile(dir+"/password", []byte(password), 0o600))
		must(os.WriteFile(dir+"/super-user", []byte("root:"+password), 0o600))
	}
	setPassword("first-password")
	s := start(t, func(c *server.Config) { c.SuperUserFile, c.AllowAnonymous = dir+"/super-user", true })
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(s.RaiseLevel(ctx, uint64(state.LevelNewest)))
	files := s.authority.IssueClient(t, dir, "root")
	// The files change after Dial has loaded them, and before the client connects.
	renew := sync.OnceFunc(func() {
		next := certificates.NewAuthority(t, "next")
		next.Issue(t, filepath.Dir(s.files.Cert), "127.0.0.1")
		next.IssueClient(t, dir, "root")
		setPassword("second-password")
	})
	c, err := client.Dial(ctx, client.Config{
		Servers: []string{s.ClientAddr()}, TLS: load(t, files.CA, files.Cert, files.Key), CAFile: files.CA,
		User: "root", PasswordFile: dir + "/password",
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			renew()
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
	})
	must(err)
	must(c.Close(ctx))
}
