package zoocfg

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
)

func TestCredentialFilesAreComparedByContent(t *testing.T) {
	// issue returns a key store and a trust store.
	issue := func() (keys, ca string) {
		files := certificates.NewAuthority(t, "clients").Issue(t, t.TempDir(), "127.0.0.1")
		key, err1 := os.ReadFile(files.Key)
		cert, err2 := os.ReadFile(files.Cert)
		trusted, err3 := os.ReadFile(files.CA)
		if err := errors.Join(err1, err2, err3); err != nil {
			t.Fatal(err)
		}
		return string(key) + string(cert), string(trusted)
	}
	keys, ca := issue()
	otherKeys, otherCA := issue()
	_, err := load(t, standalone+"secureClientPort=2281\nssl.keyStore.location=k\nssl.trustStore.location=t", "",
		"k", keys, "k-copy", keys, "k-other", otherKeys, "t", ca, "t-copy", ca, "t-other", otherCA, "t-more", ca+otherCA,
		"j", `Server { M required user_a="secret"; }; Other { M required user_b="secret"; };`, "j-copy", `Server { M required user_a=secret; };`,
		"j-old", `Server { M required user_a="old secret"; };`, "j-more", `Server { M required user_a=secret user_b=secret; };`)
	if err != nil {
		t.Fatal(err)
	}
	for setting, want := range map[string]string{
		"tls-cert=k-copy": "", "tls-cert=k-other": "ssl.keyStore.location",
		"tls-client-ca=t-copy": "", "tls-client-ca=t-other": "ssl.trustStore.location", "tls-client-ca=t-more": "ssl.trustStore.location",
		"jaas-file=j-copy": "", "jaas-file=j-old": jaasKey, "jaas-file=j-more": jaasKey, "jaas-file=missing": jaasKey, "jaas-section=Other": jaasKey,
	} {
		r := running(t, map[string]string{jaasKey: "j"})
		name, value, _ := strings.Cut("zookeeper-"+setting, "=")
		r.CompareCredentials(&Settings{Explicit: map[string]string{name: value}, Translated: r.Settings})
		if got := strings.Join(slices.Collect(maps.Keys(r.Losses)), " "); got != want || strings.Contains(r.Losses[got], "secret") {
			t.Errorf("%s: got %q, want a loss of %q", setting, r.Losses, want)
		}
	}
}
