//go:build interop && unix

package docs_test

import (
	"fmt"
	"path/filepath"
	"testing"
)

const teamSetup = `umask 077; echo root:secret > super; echo secret > password
coxswain serve --super-user-file super --http-addr 127.0.0.1:7184 --zookeeper-addr 127.0.0.1:2181 &
until coxswain health --data-dir coxswain-data; do command sleep 0.1; done
root() { cox --timeout 1m --user root --password-file password "$@"; }
root access required; root namespace create pay; root user add app pay --no-password; root user token app > token
export COX_TOKEN_FILE=token
await() { until cox -n pay "${@:2}" | grep -q "$1"; do command sleep 0.1; done; }
`

// TestInteropKazooExample runs the kazoo example as a member of a namespace.
func TestInteropKazooExample(t *testing.T) {
	manual(t)
	program, err := filepath.Abs("examples/python/fenced.py")
	if err != nil {
		t.Fatal(err)
	}
	runSteps(t, []step{
		{command: teamSetup + fmt.Sprintf("example() { /usr/bin/python3 %q $1 127.0.0.1:2181/namespaces/pay $2; }\nexample lock a > locked\n", program)},
		{command: "cat locked; cox -n pay get /report\n", shown: "wrote /report with fence … stale write rejected a", console: true},
		{command: `example elect first > first & first=$!
await first get /leader
leader=$(cox -n pay find /elections/scheduler | tail -n 1)
example elect second > second &
await 2 getAllChildrenNumber /elections/scheduler
test ! -s second
cox -n pay delete $leader
wait $first
await second get /leader
`},
		{command: "cat first\n", shown: "leading in term … leadership lost", console: true},
	})
}
