//go:build linux

package upgrade_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"
)

const (
	downloadBytes = 900_000
	downloadPause = 8 * time.Second // as in a pipe to a busy program
)

// download requests one large value with n HTTP clients at once, which pause before they read it.
func (s *site) download(n int) error {
	if n == 0 {
		return nil
	}
	if err := createAll(s.ctx, s.writer, []string{"/download"}, make([]byte, downloadBytes)); err != nil {
		return fmt.Errorf("creating the download: %w", err)
	}
	transport := &http.Transport{TLSClientConfig: s.clientTLS}
	defer transport.CloseIdleConnections()
	url := "http://"
	if s.TLS {
		url = "https://"
	}
	url += s.addrs["http"][len(s.places)-1] + "/v1/nodes/download"
	failures := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { failures[i] = s.getSlowly(transport, url) })
	}
	running.Wait()
	if err := cmp.Or(failures...); err != nil {
		return fmt.Errorf("downloading: %w", err)
	}
	return nil
}

func (s *site) getSlowly(transport *http.Transport, url string) error {
	request, err := http.NewRequestWithContext(s.ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	time.Sleep(downloadPause)
	if n, err := io.Copy(io.Discard, response.Body); err != nil || n != downloadBytes {
		return fmt.Errorf("%s with %d of %d bytes: %v", response.Status, n, downloadBytes, err)
	}
	return nil
}
