package admin_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/admin"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestReadyzSaysThatTheDiskIsNearlyFull(t *testing.T) {
	for watermark, want := range map[uint64]string{1: "", 1 << 60: "of disk left, less than --disk-watermark (1073741824 GiB)"} {
		cluster := servertest.Start(t, 1, func(c *server.Config) { c.DiskWatermark = watermark })
		answer := httptest.NewRecorder()
		admin.ControlHandler(cluster.Server(0)).ServeHTTP(answer, httptest.NewRequest("GET", "/readyz", nil))
		if got := answer.Body.String(); answer.Code != 200 || !strings.HasPrefix(got, "ready\n") || !strings.Contains(got, want) || want == "" && got != "ready\n" {
			t.Errorf("with a watermark of %d bytes: %d %q", watermark, answer.Code, got)
		}
	}
}
