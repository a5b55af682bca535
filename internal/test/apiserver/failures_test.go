package apiserver

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"testing"
)

var strict = flag.Bool("apiserver.strict", false, "treat expected failures as failures")

// An expectedFailure is a test that depends on a detail of etcd that no cluster needs.
type expectedFailure struct {
	reason   string
	messages string // matches the start of every message that the test logs
	count    int    // of those messages
}

// expectedFailures are explained in doc.go.
var expectedFailures = map[string]expectedFailure{
	"WatchFromZero": {
		reason:   "a watch at exactly the compacted revision gets its event, whose previous value etcd has lost",
		messages: `incorrect event type:.*\n.*"ERROR",\n.*"MODIFIED"|expected: &v1.Status.*Reason:"Expired".*; got `,
		count:    2,
	},
}

// verify reruns the calling test in a child process, because a failed subtest would fail its parent.
// It requires exactly the expected messages, so the test's other assertions still count.
func (e expectedFailure) verify(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), os.Args[0], "-apiserver.strict", "-test.run=^"+t.Name()+"$").CombinedOutput()
	if err == nil {
		t.Fatal("the test passes; remove it from expectedFailures and the manual")
	}
	count := func(pattern string) int { return len(regexp.MustCompile("(?m)"+pattern).FindAll(out, -1)) }
	const logged = `^ +\w+\.go:\d+: `
	if count(logged) != e.count || count(logged+"("+e.messages+")") != e.count || count(`^FAIL$`) != 1 {
		t.Fatalf("the test failed in an unexpected way: %v\n%s", err, out)
	}
	t.Log("expected failure:", e.reason)
}
