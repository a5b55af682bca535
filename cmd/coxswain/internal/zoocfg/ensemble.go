package zoocfg

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// member is a server.N entry.
type member struct {
	host, quorumPort, electionPort string
	observer                       bool
	client, secure                 string // listen addresses; optional
}

func (m member) raftAddr() string { return net.JoinHostPort(m.host, m.quorumPort) }

const hostSyntax = `(\[[\w:.%]+\]|[\w.-]+)`

var (
	peerSyntax   = regexp.MustCompile(`^` + hostSyntax + `:(\d+):(\d+)(?i::(participant|observer))?$`)
	clientSyntax = regexp.MustCompile(`^(?:` + hostSyntax + `:)?(\d+)$`)

	errMemberSyntax = errors.New("want HOST:PORT:PORT[:ROLE][;[HOST:]PORT]")
)

// parseMember parses a server.N entry. If it lists several peer addresses, the first is used.
func parseMember(text string) (m member, err error) {
	peers, clients, _ := strings.Cut(text, ";")
	for _, peer := range slices.Backward(strings.Split(peers, "|")) {
		p := peerSyntax.FindStringSubmatch(strings.TrimSpace(peer))
		if p == nil {
			return m, errMemberSyntax
		}
		m.host, m.quorumPort, m.electionPort = strings.Trim(p[1], "[]"), p[2], p[3]
		m.observer = m.observer || strings.EqualFold(p[4], "observer")
	}
	m.client, m.secure, _ = strings.Cut(clients, ";")
	for _, addr := range []*string{&m.client, &m.secure} {
		if c := clientSyntax.FindStringSubmatch(strings.TrimSpace(*addr)); c != nil {
			*addr = c[1] + ":" + c[2]
		} else if *addr != "" {
			return m, errMemberSyntax
		}
	}
	return m, nil
}

// readDynamic replaces the static server entries with those of the dynamic configuration.
func (t *translator) readDynamic(file string) {
	dynamic, err := readProperties(file)
	if err != nil {
		t.fail("dynamicConfigFile", "%v", err)
		return
	}
	for _, key := range t.keys("server.") {
		t.take(key)
		t.warn("ignored key %q, because dynamicConfigFile is set", key)
	}
	for key, value := range dynamic {
		if kind, _, _ := strings.Cut(key, "."); !slices.Contains([]string{"server", "group", "weight", "version"}, kind) {
			t.fail(key, "not allowed in a dynamic configuration")
		}
		t.values[key] = value
	}
	if len(t.keys("server.")) == 0 {
		t.fail("dynamicConfigFile", "%s lists no servers", file)
	}
}

func (t *translator) members() map[uint64]member {
	if file := t.take("dynamicConfigFile"); file != "" {
		t.readDynamic(file)
	}
	members := map[uint64]member{}
	for _, key := range t.keys("server.") {
		id, err := strconv.ParseUint(strings.TrimPrefix(key, "server."), 10, 63)
		if _, duplicate := members[id]; err != nil || duplicate {
			t.fail(key, "invalid or duplicate server ID")
		}
		if members[id], err = parseMember(t.take(key)); err != nil {
			t.fail(key, "%v", err)
		}
	}
	return members
}

// self returns this server's ID and entry, if any.
func (t *translator) self(members map[uint64]member, dataDir string) (id uint64, self member, standalone bool) {
	if len(members) == 0 || len(members) == 1 && t.boolean("standaloneEnabled", true) {
		for id, self := range members {
			return id, self, true
		}
		return 0, member{}, true
	}
	myid, err := ReadMyID(dataDir)
	self, listed := members[myid.ID]
	switch {
	case err != nil:
		t.fail("myid", "%v", err)
	case myid.Absent:
		t.fail("myid", "%s: no such file", MyIDFile(dataDir))
	case !listed:
		t.fail("myid", "there is no server.%d", myid.ID)
	}
	return myid.ID, self, false
}

// ensemble translates the membership and returns this server's entry, if any.
func (t *translator) ensemble(dataDir string) member {
	members := t.members()
	id, self, standalone := t.self(members, dataDir)
	if standalone {
		return self
	}
	ids := slices.Sorted(maps.Keys(members))
	var offset uint64
	if ids[0] == 0 {
		offset = 1
		t.warn("all server IDs are increased by 1, because 0 is not a valid ID")
	}
	t.set("id", strconv.FormatUint(id+offset, 10))
	t.peerPorts(self, members)
	if self.observer {
		t.set("join", "true")
		t.warn("a new observer waits for coxswain members add --observer")
		return self
	}
	var voters []string
	for _, id := range ids {
		if wildcard(members[id].host) && t.given["members"] == "" {
			t.fail(fmt.Sprint("server.", id), "all servers need the same list; use the real host and quorumListenOnAllIPs=true")
		}
		if !members[id].observer {
			voters = append(voters, fmt.Sprintf("%d=%s", id+offset, t.raftAddr(members[id])))
		}
	}
	if t.given["join"] == "" || t.given["join"] == "false" {
		t.set("members", strings.Join(voters, ","))
	}
	return self
}

// peerPorts sets the Raft address to ZooKeeper's quorum port. Servers that share a host cannot all
// use the default native and admin ports, so they serve native clients on the otherwise unused
// election port and disable the admin port. During a take-over ZooKeeper still uses its quorum and
// election ports, so Raft uses takeOverRaftPort instead.
func (t *translator) peerPorts(self member, members map[uint64]member) {
	shared := slices.ContainsFunc(slices.Collect(maps.Values(members)), func(other member) bool { return other.host == self.host && other != self })
	if t.takeOver {
		if shared && t.given["raft-addr"] == "" {
			t.fail("server.N", "members share a host, so a take-over needs --members, --raft-addr, --client-addr and --admin-addr")
		}
		t.set("raft-addr", t.raftAddr(self))
		return
	}
	t.set("raft-addr", self.raftAddr())
	if t.boolean("quorumListenOnAllIPs", false) {
		t.set("raft-addr", "0.0.0.0:"+self.quorumPort)
		t.set("advertise-raft-addr", self.raftAddr())
	}
	if shared {
		t.set("client-addr", "127.0.0.1:"+self.electionPort)
		t.set("admin-addr", "off")
	}
}
