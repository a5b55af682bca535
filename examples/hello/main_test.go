package main

import (
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestHello(t *testing.T) {
	cluster := servertest.Start(t, 1)
	t.Setenv("COXSWAIN_SERVERS", strings.Join(cluster.Addrs(), ","))
	if err := hello(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.Client(t).Get(t.Context(), "/greetings/hello-0000000000"); err != nil {
		t.Error(err)
	}
}
