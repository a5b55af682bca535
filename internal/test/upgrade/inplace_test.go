//go:build interop

package upgrade_test

import (
	"testing"

	packages "github.com/coxswain-io/coxswain/internal/test/clients"
	"github.com/coxswain-io/coxswain/internal/test/support/releases"
)

// TestInteropClientPackagesUpgradeInPlace installs the latest release's packages, upgrades them, and
// compares the result with a new installation. Package engines does the same with dpkg.
func TestInteropClientPackagesUpgradeInPlace(t *testing.T) {
	latest := releases.Latest
	old := releases.Cached(t, latest+"-packages", func(dir string) {
		run(t, releases.Source(t, latest), "deploy/clients", dir)
	})
	python := packages.Python(t)
	current, err := packages.Install()
	check(t, err)

	run(t, t.TempDir(), "bash", "-exc", `python=$1 old=$2 new=$3
"$python" -m venv --without-pip venv
"$python" -m pip --python venv/bin/python install --no-index --no-deps "$old"/*.whl
"$python" -m pip --python venv/bin/python install --no-index --no-deps --upgrade "$new"/*.whl
diff -r -x __pycache__ {venv,"$new"/python}/lib/*/site-packages/coxswain

mkdir old new
cp "$old"/*.tgz old
cp "$new"/*.tgz new
npm install --offline --no-audit --prefix . ./old/*.tgz
npm install --offline --no-audit --prefix . ./new/*.tgz
diff -r {.,"$new"}/node_modules/coxswain
`, "bash", python, old, current)
}
