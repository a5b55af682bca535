package access

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/printable"
)

// Quota limits the subtree at Path. Nodes under [Root] and [QuotaRoot] are never counted. A write
// must satisfy the quotas on its node and on every ancestor.
type Quota struct {
	Path  string
	Nodes Limit
	Bytes Limit // total data size
}

// Limit is a pair of limits. Exceeding Soft is only reported, whereas writes that would exceed Hard
// are rejected. 0 means unlimited.
type Limit struct{ Soft, Hard int64 }

// These constants determine [Quota.Allowance]. Changing one requires a new feature level; they are
// part of level 9.
const (
	allowanceShare   = 4 // the allowance is 1/allowanceShare of the hard byte limit
	allowanceMin     = 4 << 20
	allowanceDefault = 64 << 20 // same as the allowance of a namespace's default quota
)

// Allowance returns how many bytes of memory the subtree may use besides its data for each kind of
// overhead, such as long paths and ACLs. That is a quarter of q's hard byte limit and at least 4
// MiB, or 64 MiB if there is no such limit.
func (q Quota) Allowance() int64 {
	if q.Bytes.Hard == 0 {
		return allowanceDefault
	}
	return max(q.Bytes.Hard/allowanceShare, allowanceMin)
}

// None reports whether q sets no limits.
func (q Quota) None() bool { return q.Nodes == Limit{} && q.Bytes == Limit{} }

// String returns the quota record, with one line such as "nodes 1000 soft" per limit.
func (q Quota) String() string {
	var b strings.Builder
	for _, l := range []struct {
		what, kind string
		limit      int64
	}{{"nodes", "soft", q.Nodes.Soft}, {"nodes", "hard", q.Nodes.Hard}, {"bytes", "soft", q.Bytes.Soft}, {"bytes", "hard", q.Bytes.Hard}} {
		if l.limit > 0 {
			fmt.Fprintf(&b, "%s %d %s\n", l.what, l.limit, l.kind)
		}
	}
	return b.String()
}

// slashes and unslashes map paths one-to-one to node names and back.
var (
	slashes   = strings.NewReplacer("%", "%25", "/", "%2F")
	unslashes = strings.NewReplacer("%25", "%", "%2F", "/")
)

// QuotaNode returns the path of the node that stores the quota for path. Its name is path with /
// escaped as %2F and % as %25.
func QuotaNode(path string) string { return QuotaRoot + "/" + slashes.Replace(path) }

// IsQuota reports whether the node at path is a quota record.
func IsQuota(path string) bool { return nodepath.Parent(path) == QuotaRoot }

// ParseQuota parses the quota record stored at path. A record without limits means no quota.
func ParseQuota(path, data string) (q Quota, err error) {
	q.Path = unslashes.Replace(nodepath.Name(path))
	if !strings.HasPrefix(q.Path, "/") || QuotaNode(q.Path) != path || q.Path != "/" && strings.HasSuffix(q.Path, "/") || strings.Contains(q.Path, "//") {
		return q, errors.New("its name must be the path that the quota is for, with %2F for / and %25 for %")
	}
	if Reserved(q.Path) {
		return q, errors.New("there are no quotas for nodes of the service itself")
	}
	err = eachLine(data, func(what string, words []string) error {
		if len(words) != 2 {
			return errQuota
		}
		n, err := strconv.ParseInt(words[0], 10, 64)
		if err != nil || n < 1 {
			return fmt.Errorf("the limit %s is not a number above 0", printable.Quote(words[0]))
		}
		limit := map[string]*int64{
			"nodes soft": &q.Nodes.Soft, "nodes hard": &q.Nodes.Hard, "bytes soft": &q.Bytes.Soft, "bytes hard": &q.Bytes.Hard,
		}[what+" "+words[1]]
		if limit == nil {
			return errQuota
		}
		if *limit != 0 {
			return fmt.Errorf("it has two limits for %s %s", what, words[1])
		}
		*limit = n
		return nil
	})
	return q, err
}

var errQuota = errors.New(`it must be "nodes NUMBER soft", or with bytes instead of nodes, or hard instead of soft`)
