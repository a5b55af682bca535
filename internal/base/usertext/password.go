package usertext

import "strings"

// PasswordDoubt describes a likely mistake in a file whose first line is or ends with a password,
// or returns "". Such a file is still valid, because a password may contain any bytes. The
// description does not reveal the password.
func PasswordDoubt(content []byte) string {
	text, err := Decode(content)
	if err != nil {
		return "it is not UTF-8 text, so its password differs from a typed one; save it as UTF-8"
	}
	line, _, _ := strings.Cut(strings.TrimLeft(text, "\n"), "\n")
	if strings.TrimRight(line, " \t\u00a0") != line {
		return "its line ends with a space, which counts as part of the password"
	}
	return ""
}
