//go:build engines

package engines

import (
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/base/buildinfo"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// TestDebianPackage follows docs/install.md from the installation to the purge.
func TestDebianPackage(t *testing.T) {
	deb := Package(t)
	m := Boot(t)
	expect := func(script, want string) {
		t.Helper()
		if got := m.Run(script); got != want {
			t.Errorf("%s printed %q, want %q", script, got, want)
		}
	}
	m.Copy(deb)
	m.Run("apt-get install --yes ./coxswain_*.deb")
	expect("systemctl show --value --property ActiveState coxswain", "inactive")
	m.Run("systemctl enable --now coxswain; cox create /app hello")
	m.Run("echo 'max-connections: 500' >>/etc/coxswain.yaml; systemctl reload coxswain")

	pid := m.Run("systemctl show --value --property MainPID coxswain")
	m.Run("dpkg --install coxswain_*.deb")
	expect("systemctl show --value --property MainPID coxswain", pid)
	m.Reboot()
	expect("cox get /app", "hello")

	// On SIGQUIT the Go runtime exits as after a panic, which must not count as a usage error.
	m.Run("systemctl kill --signal=QUIT coxswain")
	m.Run(`timeout 60 sh -c 'until [ $(systemctl show --value --property NRestarts coxswain) = 1 ] && cox get /app; do sleep 1; done'`)

	m.Run("systemctl stop coxswain; echo 'dns-adr: 127.0.0.1:53' >>/etc/coxswain.yaml; ! systemctl start coxswain")
	expect("systemctl show --value --property SubState coxswain", "failed")
	m.Write("/etc/systemd/system/coxswain.service.d/override.conf", documented(t, "install.md", "CAP_NET_BIND_SERVICE"))
	m.Run("sed -i s/dns-adr/dns-addr/ /etc/coxswain.yaml; systemctl daemon-reload; timeout 60 systemctl start coxswain")

	expect("dpkg --listfiles coxswain | grep -c '^/usr/share/man/man1/.*gz$'", "2")
	link := regexp.MustCompile(`\]\(([^):#]+)[#)]`)
	for page := range strings.FieldsSeq(m.Run("ls /usr/share/doc/coxswain/docs/*.md")) {
		for _, found := range link.FindAllStringSubmatch(m.Run("cat "+page), -1) {
			if target := found[1]; !strings.HasPrefix(target, "../") || strings.HasPrefix(target, "../deploy/") {
				m.Run("test -e " + filepath.Join(filepath.Dir(page), target))
			}
		}
	}

	m.Run("apt-get purge --yes coxswain; ! systemctl is-active coxswain")
	m.Run("test ! -e /etc/coxswain.yaml; test -s /var/lib/coxswain/identity.json")
}

// TestDebianPackageUpgradesInPlace upgrades a running server of the latest release. apt-get would
// skip a package with the same version, and reject one with a lower version.
func TestDebianPackageUpgradesInPlace(t *testing.T) {
	root, source := checkout(t), t.TempDir()
	run(t, "git", "clone", "--quiet", "--shared", "--no-checkout", root, source)
	run(t, "git", "-C", source, "checkout", "--quiet", "--detach", releases.Latest)
	run(t, "make", "-C", source, "release", "SYSTEMS=linux-"+runtime.GOARCH)
	current := Package(t)

	m := Boot(t)
	m.Copy(builtPackage(t, source))
	m.Run("apt-get install --yes ./coxswain_*.deb; rm coxswain_*.deb")
	m.Run("echo 'max-connections: 500' >>/etc/coxswain.yaml; systemctl enable --now coxswain; cox create /app hello")
	pid := m.Run("systemctl show --value --property MainPID coxswain")

	m.Copy(current)
	m.Run("apt-get install --yes -o Dpkg::Options::=--force-confold ./coxswain_*.deb")
	m.Run("test $(systemctl show --value --property MainPID coxswain) = " + pid)
	m.Run("systemctl restart coxswain; grep -x 'max-connections: 500' /etc/coxswain.yaml; cox get /app | grep -x hello")
	if status, want := m.Run("cox --json status"), buildinfo.Read().Version; !strings.Contains(status, want) {
		t.Errorf("the restarted server is not %s: %s", want, status)
	}
}
