package kubernetes

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/health"
)

const (
	// replicasMax is the highest ordinal for which the chart provides settings and permissions.
	replicasMax = 7
	// pollEvery is the interval for polling the StatefulSet or the cluster.
	pollEvery = 2 * time.Second
)

// Set is the servers' StatefulSet. Its headless Service has the same name, and its ordinals start
// at 1.
type Set struct {
	name string
	api  api
	log  zerolog.Logger
	// formedFile exists once the cluster has had a leader.
	formedFile string
	// admin gets a JSON document from the admin port of pod n.
	admin func(ctx context.Context, n int, path string, result any) error
}

// InCluster returns the named StatefulSet in the namespace of the calling pod. credentials returns
// the TLS configuration for the servers' admin ports, and is called for each request.
func InCluster(name string, log zerolog.Logger, credentials func() (*tls.Config, error)) *Set {
	s := &Set{name: name, log: log, formedFile: formedFile, api: api{
		url:     "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		account: "/var/run/secrets/kubernetes.io/serviceaccount",
	}}
	s.admin = func(ctx context.Context, n int, path string, result any) error {
		config, err := credentials()
		if err != nil {
			return err
		}
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+s.host(n)+":7183"+path, nil)
		if err != nil {
			return err
		}
		return exchange(request, config, result)
	}
	return s
}

func (s *Set) podName(n int) string  { return fmt.Sprintf("%s-%d", s.name, n) }
func (s *Set) host(n int) string     { return s.podName(n) + "." + s.name }
func (s *Set) raftAddr(n int) string { return s.host(n) + ":7182" }

// Hosts returns the DNS names of each pod that a StatefulSet can have, including those of the
// client Service.
func Hosts(namespace, name string) [][]string {
	s, pods := Set{name: name}, make([][]string, replicasMax)
	for i := range pods {
		for _, host := range []string{s.host(i + 1), name + "-client"} {
			qualified := host + "." + namespace
			pods[i] = append(pods[i], host, qualified, qualified+".svc", qualified+".svc.cluster.local")
		}
	}
	return pods
}

// ordinalIn returns the n for which format(n) is text, or 0.
func ordinalIn(text string, format func(int) string) int {
	for n := 1; n <= replicasMax; n++ {
		if format(n) == text {
			return n
		}
	}
	return 0
}

// member is a server as its cluster sees it.
type member struct {
	id       uint64
	ordinal  int // 0 for a server outside the StatefulSet, which is never changed
	votes    bool
	leads    bool
	responds bool
	healthy  bool // it serves clients, and so is neither catching up nor shutting down
}

// members is a cluster's membership, sorted by ID.
type members []member

func (s *Set) members(cluster health.Cluster) (all members) {
	for _, server := range cluster.Servers {
		leads := server.Role == "leader"
		all = append(all, member{
			id: server.ID, ordinal: ordinalIn(server.RaftAddr, s.raftAddr), votes: leads || server.Role == "voter", leads: leads,
			responds: server.Answers, healthy: server.Report != nil && server.Report.Ready,
		})
	}
	return all
}

// at returns the member in pod n, or the zero value.
func (all members) at(n int) member {
	for _, m := range all {
		if m.ordinal == n {
			return m
		}
	}
	return member{}
}

// votersExcept counts the voters outside pod n, and the healthy ones among them.
func (all members) votersExcept(n int) (voters, healthy int) {
	for _, m := range all {
		if m.votes && m.ordinal != n {
			voters++
			if m.healthy {
				healthy++
			}
		}
	}
	return voters, healthy
}

// changeLog logs a message unless it repeats the previous one.
type changeLog struct {
	log  zerolog.Logger
	last string
}

func (c *changeLog) print(level zerolog.Level, message string) {
	if message != c.last && message != "" {
		c.log.WithLevel(level).Msg(message)
	}
	c.last = message
}
