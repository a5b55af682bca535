package main

import (
	"os"
	"strconv"
	"testing"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// config watch prints each version.
func TestConfigWatch(t *testing.T) {
	t.Parallel()
	cluster := servertest.Start(t, 1)
	c := cluster.Client(t)
	config := recipes.NewConfig[int](c, "/config/n")
	p := start(t, cluster, "config", "watch", "n")
	for i := range 3 {
		v, err := config.Set(t.Context(), i)
		if err != nil {
			t.Fatal(err)
		}
		p.expects(t, "version "+strconv.Itoa(i+1)+" (zxid "+v.Zxid.String()+") = "+strconv.Itoa(i))
	}
	if err := p.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if status, rest := p.ended(); status != command.ExitDone || rest != "" {
		t.Errorf("exit status %d, %q, %q", status, rest, p.stderr.String())
	}
}
