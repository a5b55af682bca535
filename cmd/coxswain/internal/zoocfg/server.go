package zoocfg

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/core/migration"
)

// takeOverRaftPort is coxswain's default Raft port. A take-over uses it because ZooKeeper still
// occupies its own quorum port.
const takeOverRaftPort = "7182"

// Server describes the ZooKeeper server that a configuration belongs to.
type Server struct {
	ID               uint64             // 1 if it is standalone
	Ensemble         []migration.Member // sorted by ID
	Standalone       bool
	DataDir, LogDir  string
	Addr, SecureAddr string // either may be empty
	Tick             time.Duration
	Netty            bool // uses Netty instead of the default NIO server
	ReadOnlyMode     bool
	ExtendedTypes    bool     // TTL nodes are enabled
	Blockers         []string // settings that rule out a take-over

	file string
}

// ReadServer reads the parts of file that a migration depends on.
func ReadServer(file string, getenv func(string) string) (*Server, error) {
	t, err := newTranslator(file, nil, environmentOptions(getenv))
	if err != nil {
		return nil, err
	}
	t.takeOver = true // translate as for a take-over, even if myid is not retired yet
	t.assumeScripts(filepath.Dir(file))
	s := &Server{file: file, DataDir: t.dataDir(), Tick: time.Duration(t.number("tickTime", defaultTickMS, math.MaxInt32)) * time.Millisecond}
	s.LogDir = cmp.Or(t.take("dataLogDir"), s.DataDir)
	members := t.members()
	var self member
	s.ID, self, s.Standalone = t.self(members, s.DataDir)
	if s.Standalone {
		s.ID, members = 1, map[uint64]member{1: {}}
	}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		s.Ensemble = append(s.Ensemble, migration.Member{ID: id, Voter: !members[id].observer})
	}
	s.Addr, s.SecureAddr = t.clientPort("clientPort", self.client), t.clientPort("secureClientPort", self.secure)
	s.ReadOnlyMode, s.ExtendedTypes = t.boolean(readOnlyKey, false), t.boolean("extendedTypesEnabled", false)
	s.Netty = strings.HasSuffix(t.take("serverCnxnFactory"), ".NettyServerCnxnFactory")
	s.Blockers = t.blockers()
	if err := errors.Join(t.errs...); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return s, nil
}

// blockers returns the settings that rule out a take-over.
func (t *translator) blockers() (texts []string) {
	for _, blocker := range []struct {
		set  bool
		text string
	}{
		{len(t.keys("group."))+len(t.keys("weight.")) > 0 || t.take("oraclePath") != "", "only majority quorums are supported; remove group.N, weight.N and oraclePath"},
		{t.boolean("localSessionsEnabled", false), "local sessions are not logged and would expire; disable localSessionsEnabled"},
		{!slices.Contains([]string{"", "no", "false"}, t.take("skipACL")), "coxswain would start to enforce ACLs; disable skipACL"},
		{t.boolean("emulate353TTLNodes", false), "TTL nodes in the 3.5.3 format are not supported; disable emulate353TTLNodes"},
	} {
		if blocker.set {
			texts = append(texts, blocker.text)
		}
	}
	return texts
}

// detectTakeOver turns on --take-over if the myid file is retired. Otherwise a server that has lost
// both its data and its flags would serve an empty tree on ZooKeeper's port.
func (t *translator) detectTakeOver(dataDir string) {
	if id, err := ReadMyID(dataDir); err == nil && id.RetiredBy != 0 {
		t.set("take-over", "true")
	}
	t.takeOver, _ = usertext.Bool(cmp.Or(t.setting("take-over"), "false")) // the caller reports invalid values
}

func (t *translator) raftAddr(m member) string {
	if t.takeOver {
		return net.JoinHostPort(m.host, takeOverRaftPort)
	}
	return m.raftAddr()
}
