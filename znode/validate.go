package znode

import (
	"strconv"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
)

// Validate runs the checks that do not depend on the tree, in the same order as Apply, so that a
// server can reject an invalid operation early. It returns CodeUnimplemented for an unknown kind or
// flag; CodeBadArguments for an invalid mode, TTL or path, or contradictory flags or guard
// conditions; and CodeTooLarge for an oversized path or data.
func (op *Op) Validate() *Error {
	return op.validate(feature.Rules{}, true, nodepath.EtcdValueBytesMax, MaxLongPathBytes)
}

// validate is like Validate for a caller that may not be an administrator. etcdMax is the data
// limit of an etcd key.
func (op *Op) validate(rules feature.Rules, admin bool, etcdMax, pathMax int) *Error {
	switch op.Kind {
	case OpCreate:
		if err := op.validateMode(); err != nil {
			return err
		}
		if err := op.validateFlags(rules); err != nil {
			return err
		}
		if err := validateWritePath(op.Path, op.Mode.Sequential(), admin, pathMax); err != nil {
			return err
		}
		if op.Lease != nil && nodepath.Name(nodepath.Parent(op.Path)) != KeysName {
			return &Error{Code: CodeBadArguments, Path: op.Path, Detail: "only the children of a node named " + KeysName + " can have a lease"}
		}
		if op.Key != nil {
			if err := op.validateKey(); err != nil {
				return err
			}
		}
		return op.validateData(etcdMax)
	case OpDelete, OpDeleteTree:
		if err := validateWritePath(op.Path, false, admin, pathMax); err != nil {
			return err
		}
		if op.Path == "/" {
			return &Error{Code: CodeBadArguments, Path: op.Path, Detail: "the root cannot be deleted"}
		}
		return op.Guard.validate(op)
	case OpSetACL:
		if err := validateWritePath(op.Path, false, false, pathMax); err != nil {
			return err
		}
		if !op.Guard.VersionOnly() {
			return &Error{Code: CodeBadArguments, Path: op.Path,
				Detail: "only the version of the access control list can be expected; put a check in front of this operation"}
		}
		return nil
	case OpSet, OpDraw, OpReserve:
		if err := validateWritePath(op.Path, false, admin && op.Kind == OpSet, pathMax); err != nil {
			return err
		}
		if err := op.validateData(etcdMax); err != nil {
			return err
		}
		return op.Guard.validate(op)
	case OpIncr:
		if err := op.validateMode(); err != nil {
			return err
		}
		if err := op.validateFlags(rules); err != nil {
			return err
		}
		// Even administrators cannot increment reserved nodes: users, roles and quotas are not
		// numbers.
		if err := validateWritePath(op.Path, false, false, pathMax); err != nil {
			return err
		}
		return op.Guard.validate(op)
	case OpRaise:
		return validateWritePath(op.Path, false, false, pathMax)
	case OpCheck:
		if err := validate(op.Path, false, pathMax); err != nil {
			return err
		}
		return op.Guard.validate(op)
	case OpCopyTree, OpMoveTree:
		if err := op.validateCopy(pathMax); err != nil {
			return err
		}
		return op.Guard.validate(op)
	case OpRead:
		return validate(op.Path, false, pathMax)
	}
	return &Error{Code: CodeUnimplemented, Path: clip(op.Path), Detail: "unknown operation " +
		strconv.Itoa(int(op.Kind)) + "; upgrade the servers before using it"}
}

func (op *Op) validateMode() *Error {
	bad := func(detail string) *Error {
		return &Error{Code: CodeBadArguments, Path: clip(op.Path), Detail: detail}
	}
	switch {
	case !op.Mode.Valid():
		return bad("unknown create mode " + strconv.Itoa(int(op.Mode)))
	case op.Mode.Kind() != TTL && op.TTLMS != 0:
		return bad("mode " + op.Mode.String() + " takes no ttl; use a ttl mode")
	case op.Mode.Kind() == TTL && (op.TTLMS < 1 || op.TTLMS > MaxTTLMS):
		return bad("ttl " + strconv.FormatInt(op.TTLMS, 10) + " ms; it must be from 1 to " +
			strconv.FormatInt(MaxTTLMS, 10))
	}
	return nil
}

func (op *Op) validateFlags(rules feature.Rules) *Error {
	if op.Flags == 0 {
		return nil
	}
	bad := func(code Code, detail string) *Error {
		return &Error{Code: code, Path: clip(op.Path), Detail: detail}
	}
	const parents = CreateParents | CreateContainers
	known := parents | CreateIfAbsent
	if op.Key != nil { // it is not decoded below feature level 16
		known |= CreateKeyed
	}
	if op.Kind == OpCreate && rules.Has(feature.JobResults) {
		known |= CreateResult
	}
	switch unknown := op.Flags &^ known; {
	case unknown != 0:
		return bad(CodeUnimplemented, "unknown create flags "+strconv.Itoa(int(unknown))+"; upgrade the servers before using them")
	case op.Flags&CreateResult != 0 && (op.Flags != CreateResult || op.Mode != ModePersistentTTL):
		return bad(CodeBadArguments, "a result needs a ttl, and takes no other option")
	case op.Flags&parents == parents:
		return bad(CodeBadArguments, "the parents are made either persistent or containers; choose one")
	case op.Flags&CreateIfAbsent != 0 && op.Mode.Sequential():
		return bad(CodeBadArguments, "a sequential name is always a new one; leave out the one or the other")
	}
	return nil
}

// validateCopy checks the source and destination of a copy or move. Neither may be reserved or be
// the root, which contains every path.
func (op *Op) validateCopy(pathMax int) *Error {
	if err := validateWritePath(op.Path, false, false, pathMax); err != nil {
		return err
	}
	if err := validateWritePath(op.To, false, false, pathMax); err != nil {
		return err
	}
	bad := func(path, detail string) *Error { return &Error{Code: CodeBadArguments, Path: path, Detail: detail} }
	switch {
	case op.Path == "/":
		return bad(op.Path, "the root cannot be copied or moved; choose a node below it")
	case op.To == "/":
		return bad(op.To, "the root always exists; choose the path of a new node")
	case op.To == op.Path, nodepath.Within(op.To, op.Path):
		return bad(op.To, "a tree cannot be put into itself; choose a path outside of it")
	}
	return nil
}

func (op *Op) validateData(etcdMax int) *Error {
	limit := min(nodepath.DataLimit(op.Path), etcdMax)
	if len(op.Data) <= limit {
		return nil
	}
	return &Error{Code: CodeTooLarge, Path: op.Path, Detail: "the data have " + strconv.Itoa(len(op.Data)) +
		" bytes, the limit is " + strconv.Itoa(limit) + "; split them over several nodes"}
}
