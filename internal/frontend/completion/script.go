package completion

import "strings"

var scripts = map[string]struct{ text, files string }{
	"bash": {`_PROGRAM() {
  local IFS=$'\n' line=${COMP_LINE:0:COMP_POINT}
  COMPREPLY=($(PROGRAM completion line -- "${line#*[[:space:]]}" 2>/dev/null))
  local word=${line##*[[:space:]]}
  if [[ $word == *:* && $COMP_WORDBREAKS == *:* ]]; then # bash replaces only what follows the colon
    COMPREPLY=("${COMPREPLY[@]#"${word%"${word##*:}"}"}")
  fi
}
complete -o nospace{FILES} -F _PROGRAM PROGRAM
`, " -o default"},
	"zsh": {`_PROGRAM() {
  local -a found
  found=(${(f)"$(PROGRAM completion line -- "${LBUFFER#*[[:space:]]}" 2>/dev/null)"})
  compadd -U -Q -S '' -- $found{FILES}
}
compdef _PROGRAM PROGRAM
`, " || _files"},
	"fish": {`complete -c PROGRAM -f -a '(PROGRAM completion line -- (commandline -cp | string replace -r "^\S+\s" "") 2>/dev/null | string trim{FILES})'
`, "; or __fish_complete_path (commandline -ct)"},
}

// Script returns program's completion script for shell, and whether that shell is supported. If
// files is set, the shell completes file names where the program has no candidate.
func Script(shell, program string, files bool) (string, bool) {
	script, ok := scripts[shell]
	if !files {
		script.files = ""
	}
	return strings.NewReplacer("PROGRAM", program, "{FILES}", script.files).Replace(script.text), ok
}
