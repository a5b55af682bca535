package parse

import (
	"reflect"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
)

// The operations of a multi, written anew one by one, are the same operations.
func FuzzOperations(f *testing.F) {
	for _, s := range []string{"create /a b ; set /a 'x;y' ; delete /a -v 3", "check /a --absent; get /a;", ";;", "deleteall /a;cp /a /b ; mv /a /b",
		`set /a "\x00\n"`, "set -- -a -b ; create /x- -s", "create /a --ttl 5s", "check /a --if-data 'a b' --if-czxid 0x1", "cp /a", "set /a ;"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, line string) {
		all, err := OperationLines([]string{line})
		checkShowable(t, err)
		if err != nil {
			return
		}
		for _, o := range all {
			if strings.HasSuffix(o.Text, "…") {
				continue // cut for an error
			}
			again, err := OperationLines([]string{o.Text})
			if err != nil || len(again) != 1 || !reflect.DeepEqual(again[0].Op, o.Op) || again[0].Name != o.Name || again[0].Path != o.Path {
				t.Errorf("%q has the operation %s, which reads as %+v, %v", line, o.Text, again, err)
			}
		}
	})
}

// checkShowable fails unless a terminal can show an error.
func checkShowable(t *testing.T, err error) {
	t.Helper()
	if err != nil && strings.ContainsFunc(Escape(err.Error()), testkit.HarmfulRune) {
		t.Errorf("the error %q cannot be shown", err)
	}
}
