package zoocfg

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
)

// MyID is the content of a myid file.
type MyID struct {
	ID uint64
	// Absent is true if the server has no ID, which a standalone server does not need.
	Absent bool
	// RetiredBy, if not 0, is the ID of the migration that replaced the number in the file with a
	// text marker. That keeps ZooKeeper from restarting: it reads the file only at startup, and
	// exits unless it contains a number.
	RetiredBy uint64
}

const retiredFormat, absentID = "retired by coxswain migration %x, was %s", "absent"

// MyIDFile returns the path of myid.
func MyIDFile(dataDir string) string { return filepath.Join(dataDir, "myid") }

// ReadMyID reads the myid file in dataDir.
func ReadMyID(dataDir string) (MyID, error) {
	text, err := readText(MyIDFile(dataDir))
	if errors.Is(err, fs.ErrNotExist) {
		return MyID{Absent: true}, nil
	} else if err != nil {
		return MyID{}, err
	}
	return parseMyID(text)
}

func parseMyID(text string) (id MyID, err error) {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	var number string
	if _, err := fmt.Sscanf(line, retiredFormat, &id.RetiredBy, &number); err != nil || id.RetiredBy == 0 {
		number = strings.TrimSpace(line)
	} else if number == absentID {
		id.Absent = true
		return id, nil
	}
	if id.ID, err = strconv.ParseUint(number, 10, 63); err != nil {
		return MyID{}, fmt.Errorf("want a server ID, not %.32q", line)
	}
	return id, nil
}

// String returns the line for the file.
func (id MyID) String() string {
	number := strconv.FormatUint(id.ID, 10)
	if id.Absent {
		number = absentID
	}
	if id.RetiredBy == 0 {
		return number
	}
	return fmt.Sprintf(retiredFormat, id.RetiredBy, number)
}
