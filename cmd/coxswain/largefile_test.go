package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
)

func TestHugeFileInASettingIsRejected(t *testing.T) {
	dir := t.TempDir()
	huge := filepath.Join(dir, "huge")
	if err := os.WriteFile(huge, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(huge, 2<<30); err != nil {
		t.Fatal(err)
	}
	const want = "larger than 16 MiB"
	for _, flags := range [][]string{{"--config", huge}, {"--zookeeper-config", huge}, {"--tls-cert", huge, "--tls-key", huge}} {
		status, text := runProgram(t, append([]string{"serve", "--data-dir", filepath.Join(dir, "data")}, flags...)...)
		if status == 0 || !strings.Contains(text, want) {
			t.Errorf("%s: status %d, %s", flags[0], status, text)
		}
	}
	if _, err := client.ReadSecret(huge); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("a token file: %v", err)
	}
}
