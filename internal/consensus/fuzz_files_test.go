package consensus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus/addressbook"
	"github.com/coxswain-io/coxswain/internal/consensus/disk"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

// onlyRefusal fails unless err is nil or says why the server does not start.
func onlyRefusal(t *testing.T, err error) {
	t.Helper()
	var refusal *Refusal
	if err != nil && (!errors.As(err, &refusal) || refusal.Detail == "") {
		t.Errorf("not a refusal: %v", err)
	}
}

func fuzzedDir(f *testing.F) *dataDir {
	f.Helper()
	d, err := openDataDir(filepath.Join(f.TempDir(), "data"), disk.NewOSFS())
	if err != nil {
		f.Fatal(err)
	}
	d.gap = func() uint64 { return 0 }
	f.Cleanup(func() { _ = d.close() })
	return d
}

// Whatever is in the file that says whose data a directory has, a start is refused, or it is written again as the same.
func FuzzIdentity(f *testing.F) {
	for _, s := range []string{
		`{"format":1,"cluster":"c","replica":1,"hostname":"h","raft_addr":"a:1","members":{"1":"a:1","2":"b:1"}}`,
		`{"format":1,"cluster":"c","replica":4,"hostname":"h","raft_addr":"a:1","joined":true}`,
		`{"format":2,"cluster":"c","replica":1,"hostname":"h","raft_addr":"a:1","joined":true,"level":2,"release":"v1"}`,
		`{"format":2}`, `{"format":-1}`, `{"format":1}`, `{}`, ``, `null`, `{"format":1,"cluster":"c","replica":-1}`, "\x00\x00\x00",
		`{"format":1,"cluster":"c","replica":1,"hostname":"h","raft_addr":"a:1","members":{"x":"a:1"}}`,
		`{"format":1,"cluster":"c","replica":1,"hostname":"h","raft_addr":"a:1","members":{"1":"a:1"`,
	} {
		f.Add([]byte(s))
	}
	d := fuzzedDir(f)
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(d.file(identityName), text, 0o600); err != nil {
			t.Fatal(err)
		}
		id, err := d.readIdentity()
		onlyRefusal(t, err)
		if err != nil {
			return
		}
		onlyRefusal(t, id.check(Config{Cluster: "c", ReplicaID: 1, RaftAddr: id.RaftAddr, Join: true}, nil)) // no name is looked up
		if err := d.writeIdentity(*id); err != nil {
			t.Fatal(err)
		}
		if again, err := d.readIdentity(); err != nil || !reflect.DeepEqual(again, id) {
			t.Errorf("%q is %+v, which comes back as %+v, %v", text, id, again, err)
		}
	})
}

// Whatever is in the file with the addresses of servers, it is refused, or has addresses only and this server among them.
func FuzzAddresses(f *testing.F) {
	for _, s := range []string{
		`{"ran_at":"b:1","servers":{"1":{"name":"a:1","addr":"b:1","moves":1},"2":{"name":"b:1","addr":"a:1"}}}`,
		`{"ran_at":"b:1","servers":{"1":{"name":"a:1","addr":"0.0.0.0:1"}}}`, `{"ran_at":"b:1"}`, `{"servers":{"1":{"name":"a:1","addr":"a:1"}}}`, `[]`, "",
	} {
		f.Add([]byte(s))
	}
	d := fuzzedDir(f)
	id := &identity{Replica: 1, RaftAddr: "a:1"}
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(d.file(addressesName), text, 0o600); err != nil {
			t.Fatal(err)
		}
		read, err := d.readAddresses(id)
		onlyRefusal(t, err)
		if err != nil {
			return
		}
		if read.Servers[1].Name != id.RaftAddr || addressbook.Check(read.Servers) != nil {
			t.Errorf("%q is %+v", text, read)
		}
		if err := d.writeAddresses(read); err != nil {
			t.Fatal(err)
		}
		if again, err := d.readAddresses(id); err != nil || !reflect.DeepEqual(again, read) {
			t.Errorf("%q is %+v, which comes back as %+v, %v", text, read, again, err)
		}
	})
}

// Whatever is in the file that counts the starts, the start is refused, or is counted one higher than the file says.
func FuzzBoot(f *testing.F) {
	for _, s := range []string{"1\n", "0", "", "9223372036854775807\n", "9223372036854775808", "-1", "+1", "1 2", " 7 \n", "0x1", "\x00", "1_0"} {
		f.Add([]byte(s))
	}
	d := fuzzedDir(f)
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(d.file(bootName), text, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(os.RemoveAll(d.file(bootCopyName)), os.RemoveAll(d.file(startsName))); err != nil { // of the input before this one
			t.Fatal(err)
		}
		boot, err := d.nextBoot(false)
		onlyRefusal(t, err)
		if err != nil {
			return
		}
		said, _ := strconv.ParseUint(string(bytes.TrimSpace(text)), 10, 64)
		if next, err := d.nextBoot(false); boot != said+1 || boot < 2 || boot < 1<<63 && (err != nil || next != boot+1) {
			t.Errorf("%q is followed by start %d, and that by %d, %v", text, boot, next, err)
		}
	})
}

// Whatever a server remembers of its starts and of the other servers, it comes back the same, and those are let in or refused.
func FuzzPast(f *testing.F) {
	f.Add([]byte(`{"count":3,"newest":[1,5,9]}`), []byte(`{"2":{"start":7,"promise":{"term":3,"vote":1,"index":9,"committed":8}}}`))
	f.Add([]byte(`{}`), []byte(`null`))
	d := fuzzedDir(f)
	f.Fuzz(func(t *testing.T, startsText, servers []byte) {
		var known starts
		if json.Unmarshal(startsText, &known) != nil {
			known = starts{}
		}
		known.Sum = known.checksum()
		text, err := json.Marshal(known)
		if err != nil {
			t.Fatal(err)
		}
		servers = bytes.TrimSpace(servers)
		other := fmt.Appendf(nil, `{"servers":%s,"sum":%d}`, servers, crc32.ChecksumIEEE(servers))
		if err := errors.Join(os.WriteFile(d.file(startsName), text, 0o600), os.WriteFile(d.file(pastsName), other, 0o600)); err != nil {
			t.Fatal(err)
		}
		if read := d.readStarts(); read.Count != known.Count || !slices.Equal(read.Newest, known.Newest) {
			t.Errorf("%s is read as %+v", text, read)
		}
		pasts := d.readPasts()
		if err := d.writePasts(pasts); err != nil {
			t.Fatal(err)
		}
		if again := d.readPasts(); !reflect.DeepEqual(again, pasts) {
			t.Errorf("%s is %+v, which comes back as %+v", servers, pasts, again)
		}
		for _, past := range pasts {
			onlyRefusal(t, checkPast(past, "the test says", Config{}, known.Newest, peerquery.Held{Term: 3, LastTerm: 3, LastIndex: 9}))
		}
	})
}
