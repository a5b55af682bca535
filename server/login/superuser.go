package login

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/usertext"
)

// superFileMax is the largest size of the file: a client cannot send a longer password.
const superFileMax = 4 << 10

// superUser is the administrator whom a file on this server names.
type superUser struct {
	file string // empty: there is none
	log  zerolog.Logger

	mu   sync.Mutex
	said string // what was last logged about the file
}

// exhausted reports whether err is a temporary resource shortage, which says nothing about the file.
func exhausted(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

// read returns the line of the file, and logs it once if it cannot be used.
func (u *superUser) read() (string, error) {
	if u.file == "" {
		return "", fs.ErrNotExist
	}
	line, err := readSuperUser(u.file)
	text := "its user can log in as an administrator"
	if err != nil {
		text = err.Error()
	} else if doubt := usertext.PasswordDoubt([]byte(line)); doubt != "" {
		text += ", but " + doubt
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.said != text {
		u.said = text
		switch {
		case err == nil, errors.Is(err, fs.ErrNotExist):
			u.log.Info().Str("file", u.file).Msg("super user file: " + text)
		default:
			u.log.Error().Str("file", u.file).Msg("the super user file is not used: " + text)
		}
	}
	return line, err
}

// missed notes that a user whom the cluster does not know cannot log in. Without a file that may be the administrator in the files of the other
// servers, which is logged once.
func (u *superUser) missed() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.file == "" && u.said == "" {
		u.said = "login failed for an unknown user, and this server has no --super-user-file: if the other servers have one, " +
			"start this server with the same file"
		u.log.Warn().Msg(u.said)
	}
}

// CheckSuperUserFile returns why nobody can log in with [Config].SuperUserFile at this moment; nil: its user can. One that is absent is
// [fs.ErrNotExist].
func CheckSuperUserFile(name string) error {
	if _, err := readSuperUser(name); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// readSuperUser returns NAME:PASSWORD. Errors have nothing of what the file says.
func readSuperUser(name string) (string, error) {
	info, err := os.Stat(name) // opening something else, such as a pipe, may wait for ever
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("it does not exist (%w)", fs.ErrNotExist)
	}
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() {
		return "", errors.New("it is not a regular file")
	}
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	if info, err = file.Stat(); err != nil { // of the file that is read
		return "", err
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 && !(mode&0o077 == 0o040 && ownedByRoot(info)) {
		return "", fmt.Errorf("it is accessible to other users (mode %04o): chmod 600 it, and choose a new password", mode)
	}
	content, err := io.ReadAll(io.LimitReader(file, superFileMax+1))
	if err != nil {
		return "", err
	}
	return parseSuperUser(string(content))
}

// ownedByRoot reports whether root has made the file. Its group may read it then: so Kubernetes gives secrets to a server that is not root.
func ownedByRoot(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Uid == 0
}

// parseSuperUser reads one line NAME:PASSWORD, with what editors put around it.
func parseSuperUser(content string) (string, error) {
	if len(content) > superFileMax {
		return "", fmt.Errorf("it is larger than %d bytes", superFileMax)
	}
	if text, err := usertext.Decode([]byte(content)); err == nil { // otherwise the password is raw bytes
		content = text
	}
	line, rest, _ := strings.Cut(strings.TrimLeft(content, "\ufeff \t\r\n"), "\n")
	line = strings.TrimRight(line, "\r")
	name, password, ok := strings.Cut(line, ":")
	switch {
	case strings.ContainsAny(line, "\r\n\x00") || strings.TrimSpace(rest) != "":
		return "", errors.New("it must contain one line, NAME:PASSWORD, in UTF-8")
	case !ok || password == "":
		return "", errors.New("it must contain a line NAME:PASSWORD")
	case access.CheckName(name) != nil: // whose text has the name, which may be a part of the password
		return "", errors.New("the name in NAME:PASSWORD may contain only letters, digits and -_.@+")
	}
	return line, nil
}
