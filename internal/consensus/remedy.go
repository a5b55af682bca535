package consensus

import "fmt"

// damageRemedy returns advice for a damaged data directory. A cluster's only member cannot be
// replaced, so it is told to restore a backup. The members are counted from the stored addresses,
// because the log may be unreadable.
func (d *dataDir) damageRemedy() string {
	const unknown = "if it is a cluster's only server, restore a backup with coxswain restore --replace; otherwise restore the " +
		"data directory exactly as it was when the server last ran, never from an older copy or backup; or remove this " +
		"server from the cluster and add a new one with an unused ID"
	id := d.identity
	if id == nil {
		return unknown
	}
	known, err := d.readAddresses(id)
	switch {
	case err == nil && len(known.Servers) > 1:
		return restoreOrReplace(id.Replica, 0)
	// The members are unknown: the addresses are unreadable, or this server joined later and may
	// not have learned of its peers yet.
	case err != nil || id.Joined:
		return unknown
	}
	return fmt.Sprintf("restore the newest backup (coxswain restore FILE --replace --data-dir %s --id %d --raft-addr %s), "+
		"because this is the cluster's only server; the writes since that backup are lost", d.path, id.Replica, known.RanAt)
}

// damageRemedy is like [dataDir.damageRemedy] for the data directory of c.
func (c Config) damageRemedy() string {
	dir := &dataDir{path: c.DataDir}
	_, _ = dir.readIdentity() // without an identity, the advice covers all cases
	return dir.damageRemedy()
}
