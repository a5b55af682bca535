package drills

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

var (
	// suggestedAnswer matches a flag and its value in the command that a restore suggests.
	suggestedAnswer = regexp.MustCompile(`--(members|zxid-above|sequence-gap|revoke|revive) ('[^']*'|\S+)`)
	revokedLater    = regexp.MustCompile(`revoked later: ([^.;]*)`)
)

// itemOf returns the item for the name of a right, "user NAME" or "user NAME token default".
func itemOf(right string) string {
	words := strings.Fields(right)
	if len(words) > 2 {
		return "token " + words[1]
	}
	return "user " + words[1]
}

func (s *site) restore() { s.restoreFrom(pick(s.drill, s.backups)) }

// restoreTwice restores the oldest backup, and then a new one.
func (s *site) restoreTwice() {
	s.addUser()
	s.backUp()
	s.check()
	s.revoke()
	s.check()
	s.restoreFrom(s.backups[0])
	s.check()
	s.restoreFrom(s.backups[len(s.backups)-1])
}

// restoreFrom follows docs/backup.md and accepts every suggestion. It relies on the command to notice an
// outdated member list as long as any server has data.
func (s *site) restoreFrom(b backup) {
	s.kill(s.servers...)
	order, answers := s.intact(), map[string]string{}
	if len(order) < len(s.servers) {
		s.forgetHistory()
	}
	var members []string
	for _, v := range s.servers {
		members = append(members, v.member())
		if v.empty {
			order = append(order, v)
		}
	}
	if order[0].empty {
		answers["members"] = strings.Join(members, ",")
	}
	for rest := order; len(rest) > 0; {
		args := []string{"restore", b.file, "--replace", "--config", rest[0].config}
		for _, flag := range slices.Sorted(maps.Keys(answers)) {
			args = append(args, "--"+flag+"="+answers[flag])
		}
		if r := s.coxswain(args...); r.ok {
			rest[0].empty = false
			rest = rest[1:]
			continue
		} else if !s.answer(r.output, b, answers) {
			s.fail("D3: %s cannot be restored", rest[0].dir)
		}
		rest = order
	}
	s.awaitServers()
	s.acceptRollback(slices.DeleteFunc(slices.Clone(b.facts), func(f *fact) bool {
		return s.everRevoked[f.item] && !f.revoked
	}))
	for item := range s.revokedHere {
		if s.seen[item] && answers["revive"] == "" {
			s.fail("D8: the restore has revived %s", item)
		}
	}
	if answers["revive"] != "" {
		clear(s.revokedHere)
	}
	if s.writable() {
		s.draw()
	}
}

// answer adds the suggestions of a refused restore to answers, and reports whether any is new.
func (s *site) answer(output string, b backup, answers map[string]string) (changed bool) {
	if m := revokedLater.FindStringSubmatch(output); m != nil && b.epoch == s.epoch {
		for right := range strings.SplitSeq(m[1], ", ") {
			if !s.everRevoked[itemOf(right)] {
				s.fail("D8: %s was never revoked", right)
			}
		}
	}
	_, command, _ := strings.Cut(output, "  coxswain restore ")
	for _, m := range suggestedAnswer.FindAllStringSubmatch(command, -1) {
		value := strings.Trim(m[2], "'")
		changed = changed || answers[m[1]] != value
		answers[m[1]] = value
	}
	for right := range strings.FieldsFuncSeq(answers["revoke"], func(r rune) bool { return r == ',' }) {
		s.noteRevoked(itemOf(right))
	}
	return changed
}

// noteRevoked records that item was revoked, together with a user's token.
func (d *drill) noteRevoked(item string) {
	d.everRevoked[item], d.everRevoked["token "+strings.Fields(item)[1]] = true, true
}
