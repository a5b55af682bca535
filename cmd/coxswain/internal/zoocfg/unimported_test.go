package zoocfg

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestImportCommand(t *testing.T) {
	const command = "coxswain import --from-zookeeper-dir ROOT/zk"
	for _, test := range []struct{ name, file, config, takeOver, want string }{
		{name: "no files", file: "other"},
		{name: "only an epoch", file: "zk/version-2/acceptedEpoch"},
		{name: "a snapshot", file: "zk/version-2/snapshot.0", want: command},
		{name: "a log", file: "zk/version-2/log.1", want: command},
		{name: "unreadable", file: "zk/version-2", want: command},
		{name: "a separate log", file: "my logs/version-2/log.1", config: "dataLogDir=my logs", want: command + " --from-zookeeper-log-dir 'ROOT/my logs'"},
		{name: "a take-over", file: "zk/version-2/snapshot.0", takeOver: "true"},
	} {
		t.Run(test.name, func(t *testing.T) {
			root := t.TempDir()
			t.Chdir(root)
			if err := os.MkdirAll(filepath.Dir(test.file), 0o700); err != nil {
				t.Fatal(err)
			}
			for name, text := range map[string]string{test.file: "", "zoo.cfg": "dataDir=zk\nclientPort=2181\n" + test.config} {
				if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			c, err := Load("zoo.cfg", map[string]string{"take-over": test.takeOver}, func(string) string { return "" })
			if err != nil {
				t.Fatal(err)
			}
			if want := strings.ReplaceAll(test.want, "ROOT", root); c.ImportCommand != want {
				t.Errorf("got %q, want %q", c.ImportCommand, want)
			}
			if got, want := c.Settings["data-dir"], filepath.Join(root, "coxswain-zk"); got != want {
				t.Errorf("the data directory is %s, want %s", got, want)
			}
		})
	}
}
