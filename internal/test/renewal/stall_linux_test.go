package renewal

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// stall makes other opens of file block, as on a stalled network file system. Linux ends the lease
// after 45 s by default, which is longer than the workers' sessions last.
func (s *site) stall(file string) {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	s.check(err)
	s.Cleanup(func() { s.check(f.Close()) })
	testkit.Eventually(s, "the readers of "+file+" to close it", func() bool {
		_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
		return err == nil
	})
}

func TestClientsReconnectWhileTheirFilesAreStalled(t *testing.T) {
	s := startSite(t)
	s.renewSecrets()
	s.install("token.secret", s.cox("root", "user token token")) // which outlasts the test
	s.clientCA = "trusted.pem"                                   // unlike the servers' copy
	s.install(s.clientCA, s.read("ca.pem"))
	_, finish := s.startWork([]string{"token", "password"})
	for _, file := range []string{s.clientCA, "client-token.pem", "client-password.pem", "token.secret", "password.secret"} {
		s.stall(file)
	}
	s.restartServers()
	finish()
}
