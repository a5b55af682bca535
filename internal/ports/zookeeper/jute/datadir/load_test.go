package datadir

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
)

// line describes a node as a client of ZooKeeper sees it.
func line(path string, data []byte, acl []jute.ACL, s jute.Stat) string {
	content := "null"
	if data != nil {
		content = fmt.Sprintf("%q", data)
	}
	var list []string
	for _, a := range acl {
		list = append(list, fmt.Sprintf("%s:%s:%d", a.Scheme, a.ID, a.Perms))
	}
	return fmt.Sprintf("%s %s %s czxid %v %d mzxid %v %d pzxid %v versions %d %d %d owner %x children %d", path, content, strings.Join(list, ","),
		s.Czxid, s.CtimeMS, s.Mzxid, s.MtimeMS, s.Pzxid, s.Version, s.Cversion, s.Aversion, s.Owner, s.NumChildren)
}

// seen is line for a node from files. A client's cversion has the deletes too, and its root counts /zookeeper.
func seen(n *Node) string {
	s := jute.Stat{Czxid: n.Czxid, Mzxid: n.Mzxid, Pzxid: n.Pzxid, CtimeMS: n.CtimeMS, MtimeMS: n.MtimeMS, Version: n.Version,
		Cversion: int32(2*int(n.Created) - n.NumChildren), Aversion: n.Aversion, Owner: n.Owner, NumChildren: int32(n.NumChildren)}
	if n.Path == "/" {
		s.NumChildren++
		s.Cversion--
	}
	return line(n.Path, n.Data, n.ACL, s)
}

// The files in testdata/3.8 are those of a ZooKeeper 3.8 server, and tree.txt is what a client read from it just before it stopped.
func TestFilesOfAServer(t *testing.T) {
	want, err := os.ReadFile("testdata/3.8/tree.txt")
	if err != nil {
		t.Fatal(err)
	}
	dir := os.DirFS("testdata/3.8")
	tree, err := Load(dir, dir)
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for n := range tree.Nodes() {
		got.WriteString(seen(n) + "\n")
	}
	if got.String() != string(want) {
		t.Errorf("got\n%swant\n%s", got.String(), want)
	}
}
