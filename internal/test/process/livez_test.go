package process_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/test/process"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
)

// TestAServerThatWaitsIsAlive: at the first start a server waits until all members are there. A liveness probe would kill it if
// /livez did not answer meanwhile.
func TestAServerThatWaitsIsAlive(t *testing.T) {
	places, err := process.Loopback(3)
	if err != nil {
		t.Fatal(err)
	}
	for i := range places[1:] {
		places[1+i].Through = []string{"sh", "-c", "exec sleep 600"} // in place of a server
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	started := make(chan error, 1)
	go func() {
		cluster, err := process.StartAt(ctx, binaries.Path(t, "coxswain"), t.TempDir(), places)
		if err == nil {
			err = cluster.Close()
		}
		started <- err
	}()
	for alive := false; !alive; {
		if response, err := http.Get("http://" + places[0].Admin + "/livez"); err == nil {
			response.Body.Close()
			alive = response.StatusCode == http.StatusOK
		}
		select {
		case err := <-started:
			t.Fatalf("one server of three: %v", err)
		case <-time.After(10 * time.Millisecond):
		}
	}
	cancel()
	if err := <-started; err == nil {
		t.Error("one server of three was ready")
	}
}
