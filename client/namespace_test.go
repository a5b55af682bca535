package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
)

func TestDialAppliesNamespaceVariable(t *testing.T) {
	t.Setenv("COX_NAMESPACE", "pay")
	for _, tt := range []struct {
		variable     string
		servers      []string
		chroot, want string
	}{
		{"one:1", nil, "/", "/namespaces/pay"},
		{"other:1/app", []string{"one:1"}, "/", "/namespaces/pay"},
		{"one:1/namespaces/pay/app", nil, "/", "/namespaces/pay/app"},
		{"one:1", nil, "/app", "/namespaces/pay/app"},
		{"one:1", nil, "/namespaces/pay/app", "/namespaces/pay/app"},
		{"one:1", nil, "/namespaces/payroll", "/namespaces/pay/namespaces/payroll"},
	} {
		t.Setenv("COXSWAIN_SERVERS", tt.variable)
		cfg, err := Config{Servers: tt.servers}.validate()
		if err := errors.Join(err, cfg.applyNamespaceVariable()); err != nil {
			t.Fatal(err)
		}
		view, err := (&Client{core: &core{cfg: cfg}, root: cfg.root}).Chroot(tt.chroot)
		if err != nil {
			t.Fatal(err)
		}
		if string(view.root) != tt.want {
			t.Errorf("%+v: root is %s", tt, view.root)
		}
	}
}

func TestDialRejectsBadNamespaceVariable(t *testing.T) {
	t.Setenv("COXSWAIN_SERVERS", "one:1/namespaces/payroll")
	for _, name := range []string{"pay", "a/b"} {
		t.Setenv("COX_NAMESPACE", name)
		_, err := Dial(t.Context(), Config{DialContext: nowhere(t)})
		if err == nil || !strings.Contains(err.Error(), clientenv.CoxNamespace) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
