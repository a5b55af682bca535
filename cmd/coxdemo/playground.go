package main

import (
	"strings"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// playground contains the addresses of the tour's servers.
type playground struct {
	places    []process.Place
	http, dns []string
}

// newPlayground chooses free ports, so that the tour can run beside another server.
func newPlayground(servers int) (*playground, error) {
	places, err := process.Loopback(servers)
	if err != nil {
		return nil, err
	}
	free, err := ports.Free(2 * servers)
	if err != nil {
		return nil, err
	}
	p := &playground{places: places, http: free[:servers], dns: free[servers:]}
	for i := range places {
		places[i].Through = []string{"env", "COXSWAIN_HTTP_ADDR=" + p.http[i], "COXSWAIN_DNS_ADDR=" + p.dns[i]}
	}
	return p, nil
}

// invite prints how to use the running cluster.
func (p *playground) invite(cluster *process.Cluster) {
	title("Your turn: the three servers keep running")
	say("The console is at http://%s/console/. In another terminal, try:", p.places[0].Admin)
	show("export COXSWAIN_SERVERS=%s", strings.Join(cluster.Addrs(), ","))
	show("export COXSWAIN_HTTP_SERVERS=%s", strings.Join(p.http, ","))
	show("curl http://%s/v1/nodes/app", p.http[0])
	show("bin/cox service register web web-1 127.0.0.1:8080 &")
	show("dig +short @%s web.service.coxswain SRV", strings.Replace(p.dns[0], ":", " -p ", 1))
	show("kill -STOP %d; bin/cox status; kill -CONT %[1]d", cluster.PID(cluster.Len()-1))
	say("Ctrl-C stops the servers and deletes their data.")
}
