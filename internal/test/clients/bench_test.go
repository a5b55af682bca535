//go:build interop && unix

package clients_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/internal/test/support/ports"
	"github.com/coxswain-io/coxswain/internal/test/support/zookeeperserver"
)

// BenchmarkPythonAgainstKazoo alternates between the Python package on three servers and kazoo on
// three ZooKeepers, once per iteration, and reports the medians. Both sync each write.
func BenchmarkPythonAgainstKazoo(b *testing.B) {
	dir := b.TempDir()
	check(b, binaries.Build(dir, "cmd/coxswain"))
	cluster, _ := startCluster(b.Context(), b, dir)
	http := strings.Join(cluster.http, ",")
	systems := [][3]string{{clients.Python(b), "coxswain", http}, {"/usr/bin/python3", "kazoo", startEnsemble(b)}}
	measure := func(b *testing.B, system [3]string, operation, threads string) float64 {
		cmd := exec.Command(system[0], "testdata/throughput.py", system[1], system[2], operation, threads)
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		check(b, err)
		rate, err := strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
		check(b, err)
		return rate
	}
	for range 4 { // lets the JVMs compile their hot paths
		measure(b, systems[1], "write", "16")
	}
	for _, row := range []string{"write-1", "write-16", "lock-1", "lock-16"} {
		operation, threads, _ := strings.Cut(row, "-")
		b.Run(row, func(b *testing.B) {
			var rates [2][]float64
			for b.Loop() {
				for i, system := range systems {
					rates[i] = append(rates[i], measure(b, system, operation, threads))
				}
			}
			for i, system := range systems {
				slices.Sort(rates[i])
				b.ReportMetric(rates[i][len(rates[i])/2], system[1]+"/s")
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

// startEnsemble starts three ZooKeepers and returns their connect string.
func startEnsemble(b *testing.B) string {
	addrs, err := ports.Free(9)
	check(b, err)
	port := func(i int) string { return strings.TrimPrefix(addrs[i], "127.0.0.1:") }
	common := "tickTime=2000\ninitLimit=10\nsyncLimit=5\nadmin.enableServer=false\nclientPortAddress=127.0.0.1\n"
	for i := range 3 {
		common += fmt.Sprintf("server.%d=%s:%s\n", i+1, addrs[3+i], port(6+i))
	}
	for i := range 3 {
		dir := b.TempDir()
		config := filepath.Join(dir, "zoo.cfg")
		check(b, os.WriteFile(config, fmt.Appendf(nil, "%sdataDir=%s\nclientPort=%s\n", common, dir, port(i)), 0o600))
		check(b, os.WriteFile(filepath.Join(dir, "myid"), fmt.Append(nil, i+1), 0o600))
		server := exec.CommandContext(b.Context(), "java", zookeeperserver.Arguments(zookeeperserver.Jar, config)...)
		check(b, server.Start())
		b.Cleanup(func() { server.Wait() })
	}
	for _, addr := range addrs[:3] {
		for range client.Until(b.Context(), time.Tick(100*time.Millisecond)) {
			if zookeeperserver.Mode(net.DialTimeout, addr, time.Second) != "" {
				break
			}
		}
	}
	return strings.Join(addrs[:3], ",")
}
