package zoocfg

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func FuzzMyID(f *testing.F) {
	for _, seed := range []string{"3\r\n", "0", "", "absent", MyID{ID: 3, RetiredBy: 0xab}.String(), MyID{Absent: true, RetiredBy: 1}.String()} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if id, err := parseMyID(text); err == nil {
			if again, err := parseMyID(id.String()); err != nil || again != id {
				t.Errorf("%#v became %#v, %v", id, again, err)
			}
		}
	})
}

func TestRetiredMemberImpliesTakeOver(t *testing.T) {
	dir, noEnv := t.TempDir(), func(string) string { return "" }
	file := filepath.Join(dir, "zoo.cfg")
	config := "dataDir=" + dir + "\nclientPort=2181\nadmin.serverPort=8080\nlocalSessionsEnabled=true\nweight.0=2\n" +
		"server.0=a:2888:3888\nserver.1=b:2888:3888\nserver.2=c:2888:3888:observer\n"
	myid := "\ufeff" + MyID{RetiredBy: 5}.String() + "\r\n"
	if err := errors.Join(os.WriteFile(file, []byte(config), 0o600), os.WriteFile(MyIDFile(dir), []byte(myid), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "java.env"), []byte(`JVMFLAGS="-Dreadonlymode.enabled=true"`), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(file, nil, noEnv)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"take-over": "true", "id": "1", "members": "1=a:7182,2=b:7182", "admin-addr": "", "insecure-raft": ""} {
		if got := c.Settings[name]; got != want {
			t.Errorf("--%s is %q, want %q", name, got, want)
		}
	}
	if s, err := ReadServer(file, noEnv); err != nil || s.ID != 0 || !s.ReadOnlyMode || s.Ensemble[2].Voter || len(s.Blockers) != 2 {
		t.Errorf("got %+v, %v", s, err)
	}
}
