package main

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func completionVerb() *verb {
	return &verb{
		Syntax:  parse.Syntax{Name: "completion", Args: "bash|zsh|fish", ArgsMin: 1, ArgsMax: 2},
		actions: []string{"bash", "zsh", "fish"}, timeoutPerRequest: true, group: "Help",
		summary: "print a shell completion script",
		details: `Load the script from your shell's startup file. Paths are completed from the servers given on the
command line or in COXSWAIN_SERVERS.

  source <(cox completion bash)          in ~/.bashrc
  source <(cox completion zsh)           in ~/.zshrc, after compinit
  cox completion fish | source           in ~/.config/fish/config.fish`,
		run: runCompletion,
	}
}

// completionScripts holds the script for each shell. The scripts run "cox completion line -- TEXT",
// which prints the completions of TEXT's last word, one per line.
var completionScripts = map[string]string{
	"bash": `_cox() {
  local IFS=$'\n' line=${COMP_LINE:0:COMP_POINT}
  COMPREPLY=($(cox completion line -- "${line#*[[:space:]]}" 2>/dev/null))
  local word=${line##*[[:space:]]}
  if [[ $word == *:* && $COMP_WORDBREAKS == *:* ]]; then # bash replaces only what follows the colon
    COMPREPLY=("${COMPREPLY[@]#"${word%"${word##*:}"}"}")
  fi
}
complete -o nospace -F _cox cox
`,
	"zsh": `_cox() {
  local -a found
  found=(${(f)"$(cox completion line -- "${LBUFFER#*[[:space:]]}" 2>/dev/null)"})
  compadd -U -Q -S '' -- $found
}
compdef _cox cox
`,
	"fish": `complete -c cox -f -a '(cox completion line -- (commandline -cp | string replace -r "^\S+\s" "") 2>/dev/null | string trim)'
`,
}

type completionRecord struct {
	Completion string `json:"completion"`
}

func (r *completionRecord) PrintText(o *render.Output) { o.PrintBytes([]byte(r.Completion)) }

func runCompletion(c *call) error {
	text, known := completionScripts[c.Args[0]]
	switch {
	case known && len(c.Args) == 1:
		return c.print(&completionRecord{text})
	case c.Args[0] != "line" || len(c.Args) != 2:
		return c.Misuse("completion supports bash, zsh and fish")
	}
	_, candidates, _ := c.shell.complete(c.Args[1], len(c.Args[1]))
	for _, candidate := range candidates {
		c.out.Printf("%s\n", candidate)
	}
	return c.out.Flush()
}
