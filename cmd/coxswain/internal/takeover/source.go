package takeover

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zkimport"
	"github.com/coxswain-io/coxswain/cmd/coxswain/internal/zoocfg"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute/datadir"
	"github.com/coxswain-io/coxswain/internal/service/backup"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A source is the tree and sessions read from a running ZooKeeper member's files. It is valid only
// until the next election.
type source struct {
	*datadir.Follower
	local *zoocfg.Server
	epoch uint64
	churn int // count of nodes that poll saw created or deleted
}

var errElection = errors.New("ZooKeeper held an election")

// readEpoch returns a value that combines the member's acceptedEpoch and currentEpoch files. A
// member writes the first before a new leader can truncate its log, and the second afterwards, so
// an unchanged value means that the log was not truncated in between.
func readEpoch(local *zoocfg.Server) (epoch uint64, _ error) {
	if local.Standalone {
		return 0, nil
	}
	for _, name := range []string{"acceptedEpoch", "currentEpoch"} {
		text, err := os.ReadFile(filepath.Join(local.DataDir, versionDir, name))
		if err != nil {
			return 0, err
		}
		n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", name, err)
		}
		epoch = epoch<<32 | n
	}
	return epoch, nil
}

// loadSource reads the member's snapshot and logs. The caller must read epoch first, so that an
// election during the load is detected.
func loadSource(local *zoocfg.Server, epoch uint64) (*source, error) {
	files, err := datadir.Follow(os.DirFS(local.DataDir), os.DirFS(local.LogDir))
	if err != nil {
		return nil, fmt.Errorf("reading ZooKeeper's files in %s: %w", local.DataDir, err)
	}
	return &source{Follower: files, local: local, epoch: epoch}, nil
}

// poll reads new transactions like [datadir.Follower.Poll], but also fails if there has been an
// election since s was loaded.
func (s *source) poll(stopped bool) (paths []string, sessions []uint64, err error) {
	before := s.Zxid()
	paths, sessions, err = s.Poll(stopped)
	s.churn += count(paths, func(path string) bool { return s.Node(path) == nil || s.Node(path).Czxid > before })
	switch epoch, unreadable := readEpoch(s.local); {
	case unreadable != nil:
		err = unreadable
	case epoch != s.epoch && !errors.Is(err, datadir.ErrReconfigured):
		err = errElection
	}
	return paths, sessions, err
}

// differences returns the paths at which a backup differs from s, in ascending order.
func (s *source) differences(from io.Reader) (paths []string, _ error) {
	stored, err := backup.NewReader(from)
	if err != nil {
		return nil, err
	}
	equal := map[*datadir.Node]bool{}
	var got, want []byte
	for r, err := range stored.Nodes() {
		if err != nil {
			return nil, err
		}
		n := s.Node(r.Path)
		if n == nil {
			paths = append(paths, r.Path)
			continue
		}
		r.TouchMS, r.NumChildren, r.Role = 0, 0, 0
		got, want = wire.AppendRecord(got[:0], &r), wire.AppendRecord(want[:0], new(asStored(n)))
		equal[n] = bytes.Equal(got, want)
	}
	for n := range s.Nodes() {
		if !equal[n] {
			paths = append(paths, n.Path)
		}
	}
	slices.Sort(paths)
	return paths, nil
}

// asStored converts n to the record that the cluster would store for it, so that the two can be
// compared. For example, it removes duplicate ACL entries.
func asStored(n *datadir.Node) znode.Record {
	r := zkimport.RecordOf(n)
	r.Created = max(r.Created, int64(n.NumChildren))
	if len(r.ACL) > 1 {
		if distinct, err := r.ACL.Resolve(nil); err == nil {
			r.ACL = distinct
		}
	}
	return r
}

func checkNode(r znode.Record) error {
	// Check the node as if it were persistent. Unsupported is written for an import, which rejects
	// ephemeral nodes, but a take-over accepts them.
	r.Kind = znode.Persistent
	if reason := zkimport.Unsupported(&r); reason != "" {
		return errors.New(zkimport.Problem{Path: r.Path, Reason: reason}.String())
	}
	return nil
}

func checkSession(id uint64, timeoutMS int32) error {
	if timeoutMS > session.MaxTimeoutMS {
		return fmt.Errorf("session %v has a timeout of %d ms, and the limit is %d", session.ID(id), timeoutMS, session.MaxTimeoutMS)
	}
	return nil
}
