package consensus

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"

	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
)

// These are the versions of the data directory format. It is identityFormat at feature level 1 and
// identityFormatMarked at higher levels, so that releases without feature levels reject a directory
// that uses one.
const (
	identityFormat       = 1
	identityFormatMarked = 2
)

// identity records which replica owns a data directory. It is written before the replica first runs
// and whenever the feature level is raised.
type identity struct {
	Format   int               `json:"format"`
	Cluster  string            `json:"cluster"`
	Replica  uint64            `json:"replica"`
	Hostname string            `json:"hostname"` // host name under which the log is stored; see disk.AdoptHostname
	RaftAddr string            `json:"raft_addr"`
	Members  map[uint64]string `json:"members,omitempty"` // initial members
	Joined   bool              `json:"joined,omitempty"`
	// Beginning is the index of the initial state (see [Restore]), or 0 if the log began empty.
	Beginning uint64 `json:"beginning,omitempty"`
	Recovered bool   `json:"recovered,omitempty"` // the initial state came from a [Survivor]
	Unlisted  bool   `json:"unlisted,omitempty"`  // restored without a member list
	Level     uint64 `json:"level,omitempty"`     // omitted at feature level 1
	Release   string `json:"release,omitempty"`   // the release that set Level

	Outdated map[uint64]string `json:"outdated,omitempty"` // see Config.OutdatedMembers
}

func (c Config) identity(hostname string) identity {
	return identity{Format: identityFormat, Cluster: c.Cluster, Replica: c.ReplicaID, Hostname: hostname,
		RaftAddr: c.RaftAddr, Members: c.Members, Joined: c.Join}
}

func (d *dataDir) writeIdentity(id identity) error {
	d.marking.Lock()
	defer d.marking.Unlock()
	return d.writeMarked(id, d.level.Load())
}

// mark raises the directory's feature level to at least level. If no identity is stored yet, the
// level is persisted with it later.
func (d *dataDir) mark(level uint64) error {
	if level <= d.level.Load() {
		return nil
	}
	d.marking.Lock()
	defer d.marking.Unlock()
	if level <= d.level.Load() {
		return nil
	}
	if d.identity != nil {
		if err := d.writeMarked(*d.identity, level); err != nil {
			return err
		}
	}
	d.level.Store(level)
	return nil
}

// writeMarked writes the identity with a feature level. The caller holds d.marking.
func (d *dataDir) writeMarked(id identity, level uint64) error {
	if level > 1 && level != id.Level {
		id.Format, id.Level, id.Release = identityFormatMarked, level, d.release
		if d.identity != nil && d.identity.Level == level {
			id.Release = d.identity.Release
		}
	}
	text, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	if err := d.write(identityName, append(text, '\n')); err != nil {
		return err
	}
	d.identity = &id
	return nil
}

// StoredID returns the ID of the replica that owns a data directory, or 0 if none has run there.
func StoredID(dataDirectory string) (uint64, error) {
	id, err := (&dataDir{path: dataDirectory}).readIdentity()
	if id == nil {
		return 0, err
	}
	return id.Replica, nil
}

// readIdentity returns nil if the replica has never run.
func (d *dataDir) readIdentity() (*identity, error) {
	text, err := os.ReadFile(d.file(identityName))
	if errors.Is(err, fs.ErrNotExist) {
		starting, err := d.has(startingName)
		if err != nil {
			return nil, d.identityLost(startingName, err)
		}
		entries, err := os.ReadDir(d.raft())
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, d.identityLost("raft", err)
		}
		if len(entries) > 0 && !starting {
			return nil, d.identityLost(identityName, fmt.Errorf("there is a log in %s", d.raft()))
		}
		if zookeeper, err := d.has(zookeeperName); err == nil && zookeeper {
			return nil, &Refusal{Reason: ReasonInUse, Detail: fmt.Sprintf("%s contains ZooKeeper data, which coxswain cannot open directly; choose another data"+
				" directory, then run coxswain import --from-zookeeper-dir %s", d.path, d.path)}
		}
		return nil, nil
	}
	if err != nil {
		return nil, d.identityLost(identityName, err)
	}
	// Decode the version first, because a later format may change all other fields.
	var version struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(text, &version); err != nil || version.Format <= 0 {
		return nil, d.identityLost(identityName, errors.Join(err, errors.New("the format version is missing")))
	}
	if version.Format != identityFormat && version.Format != identityFormatMarked {
		return nil, &Refusal{Reason: ReasonVersion, Detail: fmt.Sprintf("data directory %s has format version %d, this release supports versions %d and %d: "+
			"run the version of coxswain that wrote it, or one that can convert it", d.path, version.Format, identityFormat, identityFormatMarked)}
	}
	id := new(identity)
	if err := json.Unmarshal(text, id); err != nil {
		return nil, d.identityLost(identityName, err)
	}
	if id.Cluster == "" || id.Replica == 0 || id.Hostname == "" || id.RaftAddr == "" || len(id.Members) == 0 && !id.Joined ||
		(id.Format == identityFormatMarked) != (id.Level > 1) {
		return nil, d.identityLost(identityName, errors.New("fields are missing"))
	}
	onDisk := *id // keep a copy, because the caller may modify id
	d.identity = &onDisk
	d.level.Store(max(id.Level, 1))
	return id, nil
}

// check returns a refusal if the configuration does not match the stored identity. A different
// member list causes only a warning, because the membership may have changed since the first start.
// now holds the members' current addresses.
func (id *identity) check(c Config, now map[uint64]string) error {
	switch {
	case id.Level > c.newestLevel():
		return &Refusal{Reason: ReasonLevel, Detail: fmt.Sprintf("data directory %s belongs to a cluster with feature level %d, and this release supports "+
			"levels up to %d: run release %s or a later one", c.DataDir, id.Level, c.newestLevel(), id.Release)}
	case id.Cluster != c.Cluster:
		return &Refusal{Reason: ReasonCluster, Detail: fmt.Sprintf("data directory %s belongs to cluster %q, the configuration says %q: "+
			"correct the cluster name or choose another directory", c.DataDir, id.Cluster, c.Cluster)}
	case id.Replica != c.ReplicaID:
		return &Refusal{Reason: ReasonReplica, Detail: fmt.Sprintf("data directory %s belongs to server %d, the configuration says server %d: "+
			"correct the id or choose the other directory", c.DataDir, id.Replica, c.ReplicaID)}
	}
	sameText := func(a, b string) bool { return raftaddr.Canonical(a) == raftaddr.Canonical(b) }
	// A list of one is the default, which contains only this server, so it does not count as given.
	given := len(c.Members) > 1
	if given && !c.Join && !id.Joined && !maps.EqualFunc(id.Members, c.Members, sameText) && !maps.EqualFunc(now, c.Members, sameText) {
		c.Log.Warn().Interface("given", c.Members).Interface("recorded", id.Members).
			Msg("the list of members differs from the initial list and is ignored; --members applies only on first start")
	}
	return nil
}
