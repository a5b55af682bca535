//go:build interop

package etcdpeer

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/ports"
)

// haproxyConfig sends all clients' requests over shared connections.
const haproxyConfig = `global
  maxconn 100
  nbthread 1
listen etcd
  mode http
  timeout connect 1m
  timeout client 1m
  timeout server 1m
  http-reuse always
  bind %s
  server one %s ssl ca-file %s/tls/ca.pem alpn h2,http/1.1
`

func TestInteropProxyOffersBothHTTPVersions(t *testing.T) {
	t.Parallel()
	s, proxy := &shell{T: t, dir: t.TempDir()}, must(ports.Free(1))[0]
	s.want("coxswain tls init --server 1=127.0.0.1 tls", "")
	cluster, addrs := startCoxswain(t, "--tls-cert", s.dir+"/tls/server-1.pem", "--tls-key", s.dir+"/tls/server-1.key")
	must(0, os.WriteFile(s.dir+"/haproxy.cfg", fmt.Appendf(nil, haproxyConfig, proxy, addrs[0], s.dir), 0o600))
	start(t, exec.Command("/usr/sbin/haproxy", "-db", "-f", s.dir+"/haproxy.cfg"))
	retry(t, func() (net.Conn, error) { return net.Dial("tcp", proxy) }).Close()
	s.env = []string{"ETCDCTL_ENDPOINTS=" + proxy, "COXSWAIN_SERVERS=" + cluster.Addrs()[0], "COX_CA=tls/ca.pem"}

	watched := s.follow(`curl -sN ` + proxy + `/v3/watch -d '{"create_request":{"key":"L2FwcC9h"}}'`)
	watched(`"created":true`)
	s.useEtcdctl()
	watched(`"DELETE"`)
	for _, url := range []string{"http://" + proxy, "https://" + addrs[0]} {
		s.want("curl -sS --cacert tls/ca.pem "+url+"/readyz", "ok")
		s.want("curl -sS --cacert tls/ca.pem "+url+`/v3/kv/put -d '{"key":"YQ=="}'`, `"revision"`)
		s.want("curl -sS --cacert tls/ca.pem "+url+`/v3/lease/keepalive -d '{"ID":1}'`, `"ID":"1"`)
	}
}
