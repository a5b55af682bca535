package export

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/frontend/exportline"
)

// A File is an indexed export file. Its nodes are read on demand.
type File struct {
	Root    string      // the path at which the subtree is imported
	Zxid    client.Zxid // from the [Header]; 0 if the file has none
	Foreign string      // "etcd" or "Consul"; empty for a cox export
	Leased  int         // count of keys left out by Options.SkipLeased

	Version    int         // of the format; 0 for a foreign file
	Fence      client.Zxid // the source's zxid, from the end marker; 0 if unknown
	Header     Header      // as it is in the file
	Namespaces []Namespace // their paths are like those of nodes
	Quotas     []Quota

	Unreadable int // count of nodes that the exporting user could not read
	Skipped    int // count of keys that match Options.Skip
	Stripped   int // count of keys that lost a field to Options.DropFields

	options Options
	source  *source
	decode  func(value []byte) (Node, error)
	index   []entry // sorted by path, deduplicated, and including all ancestors

	namespaced map[string]bool // the paths of all namespaces, including skipped ones
	ended      bool            // the file has an end marker
}

// Options control how a file is read.
type Options struct {
	Root       string   // replaces the root in the file, unless empty
	Skip       []string // prefixes of keys or relative paths to leave out
	SkipLeased bool     // leave out the leased keys in the output of etcdctl
	DropFields bool     // accept fields that nodes cannot store, such as Consul's flags
	// CompareOnly skips ACL validation, for a file that is only compared and never imported.
	CompareOnly bool
}

// Read indexes and validates a whole file. The error is a [*Mistakes] if the file contains
// malformed lines or invalid nodes.
//
// in must stay readable until [File.Close], which closes it if it is a regular file.
func Read(in io.Reader, options Options) (*File, error) {
	if err := checkRoot(options.Root); options.Root != "" && err != nil {
		return nil, err
	}
	source, err := newSource(in)
	if err != nil {
		return nil, err
	}
	f := &File{Root: options.Root, options: options, source: source, namespaced: map[string]bool{}}
	if err := f.read(); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Close closes the file, and removes the temporary copy if the input was not a regular file.
func (f *File) Close() { f.source.close() }

// Len returns the number of nodes, including implied ones.
func (f *File) Len() int { return len(f.index) }

// Node reads node i. The nodes are in the order of their paths, the root first.
func (f *File) Node(i int) (Node, error) { return f.load(f.index[i]) }

// Nodes returns all nodes in the order of their paths.
func (f *File) Nodes() iter.Seq2[Node, error] {
	return func(yield func(Node, error) bool) {
		for i := range f.index {
			if n, err := f.Node(i); !yield(n, err) || err != nil {
				return
			}
		}
	}
}

// read detects the file's format and builds the index.
func (f *File) read() error {
	var each func(visit func(value []byte, at int64) error) error
	switch form, err := recognise(f.source); {
	case err != nil:
		return err
	case form == formEtcd:
		f.Foreign, f.decode = "etcd", decodeEtcd
		each = func(visit func([]byte, int64) error) error { return f.eachKey(form, visit) }
	case form == formConsul:
		f.Foreign, f.decode = "Consul", decodeConsul
		each = func(visit func([]byte, int64) error) error { return f.eachKey(form, visit) }
	default:
		f.decode = decodeLine
		each = func(visit func([]byte, int64) error) error { return eachLine(f.source, f.afterHeader(visit)) }
	}
	if f.Foreign != "" && f.Root == "" {
		f.Root = "/"
	}
	var mistakes Mistakes
	err := each(func(value []byte, at int64) error {
		if f.Version > 1 && recordStart.Match(value) {
			if err := f.readRecord(value); err != nil {
				mistakes.add(f.source, at, err)
			}
			return nil
		}
		n, err := f.decode(value)
		leased := errors.Is(err, errLeased)
		if (err == nil || leased) && f.skips(n.Path) {
			f.Skipped++
			return nil
		}
		if leased && f.options.SkipLeased {
			f.Leased++
			return nil
		}
		if err == nil {
			err = cmp.Or(f.check(&n), f.checkFields(&n, value))
		}
		if placed, ok := errors.AsType[*placedError](err); ok {
			at += int64(placed.at)
		}
		if err != nil {
			mistakes.add(f.source, at, err)
			return nil
		}
		if n.Unreadable {
			f.Unreadable++
		}
		f.index = append(f.index, newEntry(&n, value, at))
		return nil
	})
	if err != nil {
		return err
	}
	f.sort(&mistakes)
	switch {
	case mistakes.Count == 0 && f.Version > 1 && !f.ended:
		return errTruncated
	case mistakes.Count > 0 || len(f.index) > 0:
	case f.Leased > 0:
		return errors.New("all its keys have a lease, and leased keys are not imported")
	default:
		return errors.New("the file contains no nodes")
	}
	f.addParents()
	return mistakes.err()
}

// afterHeader returns a line visitor that parses the first line as the header and passes the others
// to visit.
func (f *File) afterHeader(visit func(line []byte, at int64) error) func(line []byte, at int64) error {
	begun := false
	return func(line []byte, at int64) error {
		if begun {
			return visit(line, at)
		}
		begun = true
		err := f.readHeader(line)
		if err != nil {
			mistakes := &Mistakes{}
			mistakes.add(f.source, at, err)
			return mistakes
		}
		return nil
	}
}

func (f *File) readHeader(line []byte) error {
	var h Header
	var any struct {
		Version int `json:"coxswain_export"`
	}
	if json.Unmarshal(line, &any) == nil && any.Version > exportline.Version {
		return fmt.Errorf("the export has format %d, this cox reads up to %d: use the version that wrote it", any.Version, exportline.Version)
	}
	if err := decodeStrictly(line, &h); err != nil {
		return err
	}
	if h.Version < 1 {
		return errUnknownForm
	}
	zxid, err := exportline.ParseZxid("zxid", h.Zxid)
	if err != nil {
		return err
	}
	if err := checkRoot(h.Root); err != nil {
		return err
	}
	f.Version, f.Header = h.Version, h
	if f.Root == "" || f.Root == h.Root {
		// Keep the zxid only if the subtree is imported at its original root. It is meaningless
		// elsewhere.
		f.Root, f.Zxid = h.Root, zxid
	}
	return nil
}

// Path returns the full path of a node of the file.
func (f *File) Path(n *Node) string {
	if n.Path == "" {
		return f.Root
	}
	return nodepath.Join(f.Root, n.Path)
}

// sort sorts the index by path and removes duplicates. A duplicate path is recorded in mistakes,
// unless one of the entries is implied or both come from etcd or Consul and have the same data.
func (f *File) sort(mistakes *Mistakes) {
	slices.SortFunc(f.index, func(a, b entry) int {
		return cmp.Or(nodepath.Compare(a.path, b.path), cmp.Compare(a.at, b.at))
	})
	sorted := f.index[:0]
	for _, e := range f.index {
		last := len(sorted) - 1
		switch {
		case last < 0 || sorted[last].path != e.path:
			sorted = append(sorted, e)
		case sorted[last].implied:
			sorted[last] = e
		case e.implied, f.Foreign != "" && f.sameData(sorted[last], e):
		case mistakes.Count >= mistakesMax:
			// Only count the mistake. Describing it would read the file to find its line number.
			mistakes.Count++
		default:
			mistakes.add(f.source, e.at, fmt.Errorf("%q is a duplicate, first seen in %s", e.path, f.source.position(sorted[last].at)))
		}
	}
	f.index = sorted
}

func (f *File) sameData(a, b entry) bool {
	first, err1 := f.load(a)
	second, err2 := f.load(b)
	return err1 == nil && err2 == nil && first.SameData(&second)
}

// addParents adds implied entries for ancestors that are missing from the file.
func (f *File) addParents() {
	all := make([]entry, 0, len(f.index)+1)
	// add appends e unless path is already in all. Entries arrive in path order, so that is the
	// case exactly if the last entry is path or a descendant of it.
	add := func(path string, e entry) {
		if len(all) == 0 || path != "" && !nodepath.Within(all[len(all)-1].path, path) {
			all = append(all, e)
		}
	}
	for _, e := range f.index {
		if e.path != "" {
			add("", entry{implied: true})
		}
		for i := range len(e.path) {
			if e.path[i] == '/' {
				add(e.path[:i], entry{path: e.path[:i], implied: true})
			}
		}
		add(e.path, e)
	}
	for i := range len(all) - 1 {
		if all[i].unreadable && nodepath.Within(all[i+1].path, all[i].path) {
			all[i].implied = true
		}
	}
	f.index = all
}
