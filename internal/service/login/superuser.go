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
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// superFileMax is the maximum size of the super user file. A client cannot send a longer password.
const superFileMax = 4 << 10

// superUser reads the file that defines this server's super user.
type superUser struct {
	file string // empty if no file is configured
	log  zerolog.Logger

	mu   sync.Mutex
	said string // the last message logged about the file
}

// exhausted reports whether err is a temporary resource shortage, which says nothing about the file.
func exhausted(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

// read returns the file's NAME:PASSWORD line. It logs whether the file is usable whenever that
// changes.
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

// missed is called when a login fails because the user is unknown. If this server has no super user
// file, it logs a hint once, because the user may be the other servers' super user.
func (u *superUser) missed() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.file == "" && u.said == "" {
		u.said = "login failed for an unknown user, and this server has no --super-user-file: if the other servers have one, " +
			"start this server with the same file"
		u.log.Warn().Msg(u.said)
	}
}

// IsUser reports whether name is that of a user in the cluster, or of this server's super user.
func (d *Door) IsUser(name string, cluster *Cluster) bool {
	if _, exists := cluster.User(name); exists {
		return true
	}
	line, err := d.super.read()
	super, _, _ := strings.Cut(line, ":")
	return err == nil && name == super
}

// CheckSuperUserFile returns an error if the named file cannot currently be used as
// [Config].SuperUserFile. The error wraps [fs.ErrNotExist] if the file is absent.
func CheckSuperUserFile(name string) error {
	if _, err := readSuperUser(name); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// readSuperUser returns the NAME:PASSWORD line in the named file. Its errors never include the
// file's content.
func readSuperUser(name string) (string, error) {
	info, err := os.Stat(name) // stat first: opening a pipe could block forever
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
	if info, err = file.Stat(); err != nil { // check the file that was actually opened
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

// ownedByRoot reports whether root owns the file. Such a file may be group-readable, because that
// is how Kubernetes provides secrets to a process that is not root.
func ownedByRoot(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Uid == 0
}

// parseSuperUser extracts the NAME:PASSWORD line, ignoring a byte order mark and surrounding blank
// lines.
func parseSuperUser(content string) (string, error) {
	if len(content) > superFileMax {
		return "", fmt.Errorf("it is larger than %d bytes", superFileMax)
	}
	if text, err := usertext.Decode([]byte(content)); err == nil { // if it is not valid text, use the raw bytes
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
	case access.CheckName(name) != nil:
		// Do not return CheckName's error: it quotes the name, which may be part of the password.
		return "", errors.New("the name in NAME:PASSWORD may contain only letters, digits and -_.@+")
	}
	return line, nil
}
