package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/server/servertest"
)

// TestWeb: an instance is found while it serves, and not when it has ended.
func TestWeb(t *testing.T) {
	registry := recipes.NewRegistry(servertest.Start(t, 1).Client(t), "/services")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	output, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		defer out.Close()
		ended <- serve(ctx, registry, out)
	}()
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		t.Fatal(<-ended)
	}
	if answer, err := call(t.Context(), registry); !strings.HasPrefix(answer, "hello from 127.0.0.1:") {
		t.Errorf("%q, %v", answer, err)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if answer, err := call(t.Context(), registry); !errors.Is(err, recipes.ErrNoInstance) {
		t.Errorf("%q, %v", answer, err)
	}
}
