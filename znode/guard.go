package znode

import "strconv"

// Guard is a precondition on the node that an operation targets. The zero value requires only that
// the node exist. If a guard has several conditions, all must hold. There is no wildcard version:
// -1 never matches. Guards can be compared with ==.
type Guard struct {
	version      int64
	czxid, mzxid Zxid
	data         string
	has          guardParts
}

// guardParts is a bit set of the conditions present in a guard.
type guardParts uint8

const (
	guardVersion guardParts = 1 << iota
	guardCzxid
	guardMzxid
	guardData
	guardAbsent
)

// IfVersion returns a guard that requires data version v.
func IfVersion(v int64) Guard { return Guard{}.AndVersion(v) }

// AndVersion returns a copy of g that also requires data version v.
func (g Guard) AndVersion(v int64) Guard {
	g.version, g.has = v, g.has|guardVersion
	return g
}

// AndCzxid returns a copy of g that also requires the node to have been created by transaction z,
// and thus not recreated since. Use it to fence a write with a lock's token.
func (g Guard) AndCzxid(z Zxid) Guard {
	g.czxid, g.has = z, g.has|guardCzxid
	return g
}

// AndMzxid returns a copy of g that also requires the data to have been last set by transaction z.
func (g Guard) AndMzxid(z Zxid) Guard {
	g.mzxid, g.has = z, g.has|guardMzxid
	return g
}

// AndData returns a copy of g that also requires the node's data to equal data. It copies data.
func (g Guard) AndData(data []byte) Guard {
	g.data, g.has = string(data), g.has|guardData
	return g
}

// AndAbsent returns a copy of g that requires the node not to exist. Such a guard is valid only in
// an OpCheck, and only without other conditions.
func (g Guard) AndAbsent() Guard {
	g.has |= guardAbsent
	return g
}

// Version returns the expected version, and whether there is one.
func (g Guard) Version() (int64, bool) { return g.version, g.has&guardVersion != 0 }

// Czxid returns the expected czxid, and whether there is one.
func (g Guard) Czxid() (Zxid, bool) { return g.czxid, g.has&guardCzxid != 0 }

// Mzxid returns the expected mzxid, and whether there is one.
func (g Guard) Mzxid() (Zxid, bool) { return g.mzxid, g.has&guardMzxid != 0 }

// Data returns the expected data, and whether g checks the data.
func (g Guard) Data() (string, bool) { return g.data, g.has&guardData != 0 }

// Absent reports whether g requires the node not to exist.
func (g Guard) Absent() bool { return g.has&guardAbsent != 0 }

// VersionOnly reports whether g is empty or checks only the data version.
func (g Guard) VersionOnly() bool { return g.has&^guardVersion == 0 }

// validate checks g without looking at the tree.
func (g Guard) validate(op *Op) *Error {
	switch {
	case !g.Absent():
	case op.Kind != OpCheck:
		return &Error{Code: CodeBadArguments, Path: op.Path,
			Detail: "only a check can expect that the node is absent; put one in front of this operation"}
	case g != Guard{}.AndAbsent():
		return &Error{Code: CodeBadArguments, Path: op.Path,
			Detail: "a node that is expected to be absent has no version, zxids or data to expect"}
	}
	if len(g.data) > MaxDataBytes {
		return &Error{Code: CodeTooLarge, Path: op.Path, Detail: "the expected data have " + strconv.Itoa(len(g.data)) +
			" bytes, the limit of a node's is " + strconv.Itoa(MaxDataBytes) + "; compare the version instead"}
	}
	return nil
}

// holds checks g against n, the node at path, which is nil if it does not exist. The errors are, in
// order of precedence: CodeNodeExists if the node must be absent, CodeNoNode, CodeBadVersion, and
// CodeMismatch for the czxid, mzxid or data.
func (g Guard) holds(txn *Txn, path string, n *Node) *Error {
	switch {
	case g.Absent() && n != nil:
		return &Error{Code: CodeNodeExists, Path: path, Detail: "it was expected to be absent"}
	case g.Absent():
		return nil
	case n == nil:
		return &Error{Code: CodeNoNode, Path: path}
	case g.has == 0:
		return nil
	}
	if want, ok := g.Version(); ok && want != txn.version(n.version) {
		return badVersion(path, "its version", txn.version(n.version), want)
	}
	mismatch := func(detail string) *Error { return &Error{Code: CodeMismatch, Path: path, Detail: detail} }
	if want, ok := g.Czxid(); ok && want != n.czxid {
		detail := "its czxid is " + n.czxid.String() + ", expected " + want.String()
		if want < n.czxid {
			return mismatch(detail + ": it was deleted and created again")
		}
		return mismatch(detail + ": it is another node")
	}
	if want, ok := g.Mzxid(); ok && want != n.mzxid {
		return mismatch("its mzxid is " + n.mzxid.String() + ", expected " + want.String() + "; read it again")
	}
	if want, ok := g.Data(); ok && want != string(n.Data()) {
		err := mismatch("its data, " + strconv.Itoa(len(n.Data())) + " bytes, are not the " +
			strconv.Itoa(len(want)) + " bytes expected; read it again")
		err.Reason = ReasonDataDiffers
		return err
	}
	return nil
}

func badVersion(path, what string, actual, want int64) *Error {
	return &Error{Code: CodeBadVersion, Path: path, Actual: actual,
		Detail: what + " is " + strconv.FormatInt(actual, 10) + ", expected " + strconv.FormatInt(want, 10) + "; read it again"}
}
