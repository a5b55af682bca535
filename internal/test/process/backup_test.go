package process_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/internal/test/support/binaries"
	"github.com/coxswain-io/coxswain/znode"
)

// coxswain runs the program and returns what it prints. A message on standard error comes with a status other than 0.
func coxswain(t *testing.T, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, binaries.Path(t, "coxswain"), args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return out.String(), errors.New(errs.String())
	}
	return out.String(), nil
}

// readBackup returns the nodes of a backup. The state's digest is the one that the server had at that zxid.
func readBackup(t *testing.T, path string) (backup.Header, *znode.Tree) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	header, st, err := backup.ReadState(f)
	if err != nil {
		t.Fatal(err)
	}
	return header, st.Tree()
}

// checkMoment checks that the tree is as it was at one moment: each writer creates a child of its node, then sets the node.
func checkMoment(t *testing.T, tree *znode.Tree, root string) {
	t.Helper()
	tree.Children(root, "", func(writer string, node *znode.Node) bool {
		stat := node.Stat()
		if ahead := stat.NumChildren - stat.Version; ahead != 0 && ahead != 1 {
			t.Errorf("%s has %d children and version %d: that was at no moment", writer, stat.NumChildren, stat.Version)
		}
		return true
	})
}

func TestBackupsUnderLoadShowOneMoment(t *testing.T) {
	cluster := start(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := dial(t, cluster.Addrs()...)
	w := writers(t, ctx, c, cluster, 64)
	acknowledged(t, ctx, w, 2000)
	for i := range cluster.Len() {
		path := filepath.Join(t.TempDir(), "backup")
		newest, err := c.Set(ctx, "/load", nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := coxswain(t, "backup", path, "--data-dir", cluster.DataDir(i), "--rate", "2MB"); err != nil {
			t.Fatal(err)
		}
		header, tree := readBackup(t, path)
		if header.Zxid < newest.Mzxid {
			t.Errorf("the backup of server %d is at zxid %v, and lacks the write at %v that was acknowledged before", i+1, header.Zxid, newest.Mzxid)
		}
		checkMoment(t, tree, "/load")
	}
	if err := w.Stop(ctx); err != nil {
		t.Error(err)
	}
}

func TestAServerWithoutMajorityGivesNoBackup(t *testing.T) {
	if testing.Short() {
		t.Skip("waits ten seconds for the quorum")
	}
	cluster := start(t, 2)
	if err := cluster.Kill(1); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	_, err := coxswain(t, "backup", filepath.Join(dir, "backup"), "--data-dir", cluster.DataDir(0))
	if err == nil || !strings.Contains(err.Error(), "cannot reach a quorum") {
		t.Errorf("the backup: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("files are left: %v, %v", left, err)
	}
}
