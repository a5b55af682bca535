package drills

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// mirrorCommands are what an operator may type after cox mirror, at either site and at any time.
var mirrorCommands = []string{
	"status", "run --from --access", "run --from --access --both-ways", "switch --from", "switch --from --undo",
	"promote", "promote --rehearsal", "promote --from", "promote --from --force", "reset --from", "reset --from --force",
}

// try runs a mirror command on the operator's own initiative, and follows its advice.
func (s *site) try(command string) { s.follow(s.operate(command, true).output, command) }

// operate runs a mirror command and checks its effect. If informed is set, the operator accepts what
// the manual says that the command loses.
func (s *site) operate(command string, informed bool) result {
	words := strings.Fields(command)
	action, args := words[0], slices.Concat([]string{"mirror", words[0], root}, words[1:])
	if action == "run" {
		return s.runMirror(args)
	}
	r := s.cox(args...)
	asks := slices.Contains(words, "--from")
	forced := slices.Contains(words, "--force")
	if action != "status" {
		s.other.unconfirmed = false // s may have been read-only in between
	}
	if !s.writable() && strings.Contains(r.output, "is promoted, but the source may still accept writes") {
		s.unconfirmed = !s.record.Outgoing() && s.other.writable()
	}
	switch {
	case action == "promote" && asks == slices.Contains(words, "--rehearsal"): // rejected
	case action == "promote" && forced && informed && !s.record.Outgoing():
		s.acceptFailover()
		s.maySplit = !(asks && r.ok)
	case action == "promote" && (!s.other.up() || !asks && informed):
		s.acceptFailover()
		s.maySplit = true
	case action == "promote" && s.diverged: // no switch-over can join the histories
		s.acceptFailover()
		s.maySplit = s.maySplit && !(asks && r.ok)
	case action == "reset" && r.ok && informed && !s.other.record.Outgoing():
		s.forget(func(f *fact) bool { return !s.other.holds(f) })
		s.diverged, s.maySplit = !s.other.writable(), false
	case action == "switch" && r.ok:
		s.diverged, s.maySplit = false, false
	}
	s.check()
	return r
}

// runMirror replaces the running mirror, and waits until it reports its state or exits.
func (s *site) runMirror(args []string) result {
	s.mirror.kill()
	s.mirror = s.launchCox(args...)
	s.await(s.mirror, "the mirror reports", func() bool {
		output := s.mirror.output()
		return !s.mirror.running() || output != "" && !strings.HasPrefix(output, "cox:")
	})
	r := s.report(s.mirror)
	s.check()
	return r
}

func (d *drill) stopMirror() {
	d.log("# kill the mirror")
	d.mirror.kill()
}

// catchUp mirrors to s until it equals the other site.
func (s *site) catchUp() {
	s.mirror.kill()
	s.mirror = s.launchCox("mirror", "run", root, "--from", "--access", "--both-ways")
	s.await(s.mirror, "the mirror follows", func() bool { return strings.Contains(s.mirror.output(), "following") })
	s.await(s.mirror, "the clusters are equal", func() bool {
		s.check()
		return maps.Equal(s.seen, s.other.seen)
	})
}

// repeatRevocations revokes in s what is pending in its standby, as cox status advises.
func (s *site) repeatRevocations() {
	for _, pending := range s.other.record.Revoked {
		if item := itemOf(pending); s.seen[item] {
			s.revokeItem(item)
			s.check()
		}
	}
}

// interruptSwitch kills a switch-over soon after it has frozen the source or promoted the target.
func (s *site) interruptSwitch() {
	stage := pick(s.drill, []string{"switching", "promoted"})
	p := s.launchCox("mirror", "switch", root, "--from")
	p.killAt(stage)
	s.finish(p)
	s.log("# killed at %q", stage)
	s.check() // its last request takes effect meanwhile
}

var (
	suggestedCommand = regexp.MustCompile(`mirror ((?:run|switch|promote|reset|forget)(?: --[a-z-]+)*)( there| in the other)?`)
	suggestedFlag    = regexp.MustCompile(`(?:add|with) (--force|--undo|--from|--discard-failover)`)
	namesLoss        = regexp.MustCompile(`discards|lose the writes|accept a mix`)
	requiresLoss     = regexp.MustCompile(`if .* is lost`)
)

// A suggestion is a mirror command that a message advises.
type suggestion struct {
	at      *site
	command string
	line    string
}

// suggestions parses the output of a command at s. command is empty unless it was a mirror command.
func (s *site) suggestions(output, command string) (all []suggestion) {
	for line := range strings.SplitSeq(output, "\n") {
		for clause := range strings.SplitSeq(line, ";") {
			if requiresLoss.MatchString(clause) && s.other.up() {
				continue
			}
			for _, m := range suggestedCommand.FindAllStringSubmatch(clause, -1) {
				next := suggestion{s, withRequiredFlags(m[1]), line}
				if m[2] != "" && s.other.up() {
					next.at = s.other
				}
				all = append(all, next)
			}
			if m := suggestedFlag.FindStringSubmatch(clause); m != nil && command != "" && !strings.Contains(command, m[1]) {
				all = append(all, suggestion{s, command + " " + m[1], line})
			}
		}
	}
	return slices.DeleteFunc(all, func(next suggestion) bool { return next.at == s && next.command == command })
}

// withRequiredFlags adds what a message leaves out because the operator always types it.
func withRequiredFlags(command string) string {
	action, _, _ := strings.Cut(command, " ")
	for _, flag := range map[string][]string{"run": {"--from", "--access"}, "switch": {"--from"}, "reset": {"--from"}}[action] {
		if !strings.Contains(command, flag) {
			command += " " + flag
		}
	}
	return command
}

// follow usually takes one suggestion of output, and then in turn one of that command's.
func (s *site) follow(output, command string) {
	all := s.suggestions(output, command)
	if len(all) == 0 || s.random.IntN(3) == 0 {
		return
	}
	next := pick(s.drill, all)
	s.log("# as advised")
	s.advice = strings.TrimSpace(next.line)
	r := next.at.operate(next.command, namesLoss.MatchString(next.line))
	s.advice = ""
	next.at.follow(r.output, next.command)
}
