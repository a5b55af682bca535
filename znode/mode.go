package znode

import "strconv"

// Zxid is the number of a transaction that changed the state. The caller assigns
// increasing numbers.
type Zxid uint64

// String returns the zxid as "0x" and hexadecimal digits.
func (z Zxid) String() string { return "0x" + strconv.FormatUint(uint64(z), 16) }

// Kind is the kind of a node, which determines when it is deleted automatically. The values are
// part of the snapshot format.
type Kind uint8

const (
	Persistent Kind = 0 // stays until it is deleted
	Ephemeral  Kind = 1 // deleted when its owner's session ends; cannot have children (M-7)
	Container  Kind = 2 // deleted after its last child is deleted (M-8)
	TTL        Kind = 3 // deleted once it has no children and has not been set for its TTL (M-9)
)

// Valid reports whether k is one of the kinds above.
func (k Kind) Valid() bool { return k <= TTL }

// Expires reports whether nodes of this kind expire by the cluster clock.
func (k Kind) Expires() bool { return k == Container || k == TTL }

// String returns the name of the kind in lower case.
func (k Kind) String() string {
	switch k {
	case Persistent:
		return "persistent"
	case Ephemeral:
		return "ephemeral"
	case Container:
		return "container"
	case TTL:
		return "ttl"
	}
	return "kind(" + strconv.Itoa(int(k)) + ")"
}

// Mode is the create mode of a node. The numbers are ZooKeeper's create flags.
type Mode uint8

const (
	ModePersistent              Mode = 0 // a Persistent node with the given name
	ModeEphemeral               Mode = 1 // an Ephemeral node, owned by the creating session
	ModePersistentSequential    Mode = 2 // Persistent, with the parent's counter appended
	ModeEphemeralSequential     Mode = 3 // Ephemeral, with the parent's counter appended
	ModeContainer               Mode = 4 // a Container
	ModePersistentTTL           Mode = 5 // a TTL node; only the TTL modes have a TTL
	ModePersistentSequentialTTL Mode = 6 // TTL, with the parent's counter appended
)

// Valid reports whether m is one of the modes above.
func (m Mode) Valid() bool { return m <= ModePersistentSequentialTTL }

// Kind returns the kind of node that m creates; Persistent if m is not valid.
func (m Mode) Kind() Kind {
	switch m {
	case ModeEphemeral, ModeEphemeralSequential:
		return Ephemeral
	case ModeContainer:
		return Container
	case ModePersistentTTL, ModePersistentSequentialTTL:
		return TTL
	}
	return Persistent
}

// Sequential reports whether the parent's counter is appended to the path (rule M-1).
func (m Mode) Sequential() bool {
	switch m {
	case ModePersistentSequential, ModeEphemeralSequential, ModePersistentSequentialTTL:
		return true
	}
	return false
}

// String returns the name of the mode, words joined by hyphens.
func (m Mode) String() string {
	switch m {
	case ModePersistent:
		return "persistent"
	case ModeEphemeral:
		return "ephemeral"
	case ModePersistentSequential:
		return "persistent-sequential"
	case ModeEphemeralSequential:
		return "ephemeral-sequential"
	case ModeContainer:
		return "container"
	case ModePersistentTTL:
		return "persistent-ttl"
	case ModePersistentSequentialTTL:
		return "persistent-sequential-ttl"
	}
	return "mode(" + strconv.Itoa(int(m)) + ")"
}
