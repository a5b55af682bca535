// Package coxswain_test holds the tests that concern all packages, and so belong to none of them: the map of the project, and
// that the module can be packed.
package coxswain_test

import (
	"go/build"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const modulePrefix = "github.com/coxswain-io/coxswain/"

// layers lists the directories of each layer, from the bottom. A directory includes the packages
// below it, unless a higher layer names them. A package imports only from its own layer and lower
// ones.
var layers = []string{
	"internal/base",
	"internal/schema internal/network health",
	"access znode session wire",
	"internal/core",
	"internal/service",
	"internal/consensus",
	"client internal/clientside",
	"recipes",
	"internal/frontend internal/standby",
	"server internal/ports",
	"cmd bench examples deploy docs internal/test server/servertest",
}

// importable lists the packages that other modules can import, apart from those in bench.
var importable = []string{
	"access", "client", "client/admin", "client/otelcoxswain", "health", "recipes", "recipes/grpcresolver",
	"server", "server/servertest", "session", "wire", "znode",
}

// forbidden lists the imports that the layers allow, but that would break the architecture. Each
// field is a list of directories, which include the packages below them. Indirect imports count.
var forbidden = []struct{ from, to, why string }{
	{
		"client recipes health examples cmd/cox internal/standby internal/ports/gateway internal/ports/nameserver internal/ports/console",
		"server internal/consensus internal/core/state internal/core/watch", "clients reach a server only through its protocol",
	},
	{"internal/ports/admin", "client recipes", "the server does not depend on its clients"}, // admin imports all of server
	{"znode access", "session wire", "the tree knows neither sessions nor the protocol"},
	{"session", "znode access wire", "sessions know neither the tree nor the protocol"},
	{"internal/consensus", "wire znode session internal/core", "the log treats commands as opaque bytes"},
	{"cmd/cox cmd/coxswain client recipes", "internal/test", "test machinery is not shipped"},
	{
		"internal/test/checker/etcdmodel internal/test/checker/history internal/test/checker/raftcheck",
		"server internal/consensus internal/core/state internal/core/watch", "the checker shares no code with the server that it checks",
	},
}

// layerOf returns the index of dir's layer, or -1.
func layerOf(dir string) int {
	for i, layer := range slices.Backward(layers) {
		if within(dir, layer) {
			return i
		}
	}
	return -1
}

func TestImportsPointDownwards(t *testing.T) {
	all := packages(t)
	for dir, p := range all {
		if layerOf(dir) < 0 {
			t.Errorf("%s belongs to no layer", dir)
		}
		hidden := strings.Contains("/"+dir, "/internal/") || p.Name == "main" || within(dir, "bench")
		if hidden == slices.Contains(importable, dir) {
			t.Errorf("%s must be either below internal, or listed as importable", dir)
		}
		for _, imported := range p.Imports {
			if inside, ok := strings.CutPrefix(imported, modulePrefix); ok && layerOf(inside) > layerOf(dir) {
				t.Errorf("%s imports %s, which is in a higher layer", dir, inside)
			}
		}
	}
	if slices.Contains(dependencies(all, "server/servertest"), "internal/ports/etcd") {
		t.Error("server depends on the etcd port, but only the server command links gRPC")
	}
}

// sharedVerbs lists the only imports between the groups of cox's verbs.
var sharedVerbs = map[string]string{"queuecmd": "holdcmd", "servicecmd": "holdcmd", "accesscmd": "mirrorcmd"}

func TestCoxVerbGroupsAreIndependent(t *testing.T) {
	isGroup := func(dir string) bool { return within(dir, "cmd/cox/internal") && strings.HasSuffix(dir, "cmd") }
	for dir, p := range packages(t) {
		for _, imported := range p.Imports {
			imported = strings.TrimPrefix(imported, modulePrefix)
			if isGroup(dir) && isGroup(imported) && sharedVerbs[filepath.Base(dir)] != filepath.Base(imported) {
				t.Errorf("%s imports %s; move what they share to a package below both", dir, imported)
			}
		}
	}
}

// comparesLevel matches a comparison of a feature level with a number.
var comparesLevel = regexp.MustCompile(`\b(\w*\.)?[lL]evel(\(\))? *([<>]=?|[=!]=) *([2-9]|1[0-4])\b`)

func TestOnlyTheCoreKnowsOldLevels(t *testing.T) {
	for dir, p := range packages(t) {
		if within(dir, "znode wire internal/core/state internal/test") {
			continue
		}
		if slices.Contains(p.Imports, modulePrefix+"internal/schema/feature") {
			t.Errorf("%s imports package feature; use state.LevelFloor and state.LevelNewest", dir)
		}
		for _, name := range p.GoFiles {
			source, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			if comparison := comparesLevel.Find(source); comparison != nil {
				t.Errorf("%s/%s: %s tests a level that is not served", dir, name, comparison)
			}
		}
	}
}

// within reports whether dir is at or below one of the space-separated directories.
func within(dir, list string) bool {
	return slices.ContainsFunc(strings.Fields(list), func(top string) bool { return strings.HasPrefix(dir+"/", top+"/") })
}

// dependencies returns dir and the packages of this module that it imports, directly or not.
func dependencies(all map[string]*build.Package, dir string) []string {
	found := []string{dir}
	for i := 0; i < len(found); i++ {
		for _, imported := range all[found[i]].Imports {
			if inside, ok := strings.CutPrefix(imported, modulePrefix); ok && !slices.Contains(found, inside) {
				found = append(found, inside)
			}
		}
	}
	return found
}

// pure is the deterministic core: what every replica computes in the same way, and what can be tested without a clock. The client's end
// of a session is pure as well, but for the times that it is given.
var pure = []string{"access", "znode", "session", "wire", "internal/ports/zookeeper/jute", "internal/core/state", "internal/core/watch", "internal/ports/zookeeper", "internal/ports/native", "internal/core/visible", "client/internal/session", "internal/base/nodepath", "internal/base/printable", "internal/schema/layout", "internal/base/sorted", "internal/core/migration", "internal/core/keyspace", "internal/core/kv", "internal/core/deletions", "internal/core/revocation", "internal/schema/tokenbucket", "internal/schema/feature"}

var impure = []string{"context", "net", "os", "time", "math/rand", "math/rand/v2", "crypto/rand", "sync", "sync/atomic", "syscall", "hash/maphash"}

// takesTimes names the pure packages that may import time, for the values that they are given, and readsClock what they may not use of it.
var (
	takesTimes = []string{"client/internal/session"}
	readsClock = regexp.MustCompile(`\btime\.(Now|Since|Until|After|AfterFunc|Tick|NewTimer|NewTicker|Sleep)\b`)
)

// onlyIn names the directories of the packages that may import a module that must not spread.
var onlyIn = map[string][]string{
	"github.com/lni/dragonboat": {"internal/consensus", "internal/test/checker/raftcheck"},
	"github.com/lni/vfs":        {"internal/consensus", "internal/test/support/nosync", "internal/test/support/simdisk"},
	"github.com/jcmturner":      {"internal/ports/zookeeper/sasl/kerberos"},
	"github.com/miekg/dns":      {"internal/ports/nameserver"},
	"github.com/peterh/liner":   {"cmd/cox/internal/command"},
	"go.etcd.io":                {"internal/ports/etcd", "cmd/coxswain/internal/etcdimport", "internal/test"},
	"google.golang.org/grpc":    {"internal/ports/etcd", "cmd/coxswain/internal/etcdimport", "recipes/grpcresolver", "internal/test"},
	"go.yaml.in/yaml/v3":        {"cmd/coxswain"},
	"go.opentelemetry.io":       {"client/otelcoxswain", "cmd/coxswain/internal/tracing"}, // a program without traces does not link it
}

func TestLayersAndPurity(t *testing.T) {
	all := packages(t)
	for dir, p := range all {
		for _, dependency := range dependencies(all, dir) {
			for _, rule := range forbidden {
				if within(dir, rule.from) && within(dependency, rule.to) {
					t.Errorf("%s depends on %s, but %s", dir, dependency, rule.why)
				}
			}
			if slices.Contains(pure, dir) && !slices.Contains(pure, dependency) {
				t.Errorf("%s depends on %s, which is outside the deterministic core", dir, dependency)
			}
		}
		for _, imported := range p.Imports {
			if imported == "time" && slices.Contains(takesTimes, dir) {
				for _, name := range p.GoFiles {
					if source, err := os.ReadFile(filepath.Join(dir, name)); err != nil || readsClock.Match(source) {
						t.Errorf("%s/%s reads the clock: its caller does (%v)", dir, name, err)
					}
				}
				continue
			}
			if slices.Contains(pure, dir) && (slices.Contains(impure, imported) || strings.HasPrefix(imported, "net/") && imported != "net/netip" || strings.HasPrefix(imported, "os/")) {
				t.Errorf("%s imports %s: the core takes no time, chance, lock or outside world", dir, imported)
			}
			for prefix, owners := range onlyIn {
				if strings.HasPrefix(imported, prefix) && !slices.ContainsFunc(owners, func(owner string) bool {
					return dir == owner || strings.HasPrefix(dir, owner+"/")
				}) {
					t.Errorf("%s imports %s: only %s and the packages below may", dir, imported, strings.Join(owners, ", "))
				}
			}
		}
	}
}

// A linkname reaches a dependency's globals, which belong to the program that imports this module.
func TestLibrariesUseNoLinknames(t *testing.T) {
	for dir, p := range packages(t) {
		if within(dir, "cmd internal/test") {
			continue
		}
		for _, name := range p.GoFiles {
			source, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(source), "\n//go:linkname ") {
				t.Errorf("%s/%s uses go:linkname; only a command may", dir, name)
			}
		}
	}
}

// usesUnicodeTables matches code whose result depends on the Unicode version of the Go release.
var usesUnicodeTables = regexp.MustCompile(`%[-#.0-9\[\]]*q|%#[vU]|\bstrconv\.(Append)?Quote(Rune)?\(|\b(strconv|unicode)\.(Is[A-Z]\w*|To(Lower|Upper|Title)|SimpleFold)\b`)

func TestApplyIsIndependentOfUnicodeVersion(t *testing.T) {
	all := packages(t)
	for _, dir := range dependencies(all, "internal/core/state") {
		for _, name := range all[dir].GoFiles {
			source, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(source)) {
				code, _, _ := strings.Cut(line, "// ")
				if use := usesUnicodeTables.FindString(code); use != "" {
					t.Errorf("%s/%s: %s differs between Go versions; use internal/base/printable", dir, name, use)
				}
			}
		}
	}
}

func TestEveryPackageIsDescribed(t *testing.T) {
	for dir, p := range packages(t) {
		if len(p.Doc) < 20 {
			t.Errorf("package %s has no package comment", dir)
		}
		if p.Name != "main" && !slices.Contains(p.GoFiles, "doc.go") {
			t.Errorf("package %s has no doc.go", dir)
		}
		for _, name := range p.GoFiles {
			for _, bad := range []string{"util", "common", "helper", "manager", "impl", "misc"} {
				if strings.Contains(name, bad) {
					t.Errorf("%s/%s: name the file for its concept", dir, name)
				}
			}
		}
	}
}

// packages is every package of the module by directory.
func packages(t *testing.T) map[string]*build.Package {
	t.Helper()
	found := map[string]*build.Package{}
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() || path == "." {
			return err
		}
		if name := d.Name(); strings.HasPrefix(name, ".") || name == "testdata" || name == "bin" {
			return filepath.SkipDir
		}
		if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil {
			return filepath.SkipDir // a module of its own
		}
		p, err := build.ImportDir(path, 0)
		if _, none := err.(*build.NoGoError); none {
			return nil
		}
		if err != nil {
			return err
		}
		if len(p.GoFiles) == 0 {
			return nil // tests only, as in docs
		}
		found[filepath.ToSlash(path)] = p
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}
