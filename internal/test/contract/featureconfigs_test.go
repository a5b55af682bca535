package contract

import (
	"regexp"
	"strings"

	"github.com/coxswain-io/coxswain/recipes"
)

func lastValidValue(t *trial) string {
	config := recipes.NewConfig[string](t.operator, t.name)
	_, err := config.Set(t.ctx, "old", recipes.WithSchema([]byte(`{"maxLength":3}`)))
	t.ok("set", err)
	const value = `\b(old|new)\b|^(value )?"?too long`
	running := t.start()
	running.send("& watch-config $N")
	running.await(`\bold\b`)
	t.set("/config/$N", `"too long"`)
	running.await("maxLength")

	started := t.start()
	started.send("& watch-config $N")
	first := started.next(value)
	_, err = config.Set(t.ctx, "new")
	t.ok("set", err)
	return first + " " + running.next(`\bnew\b`) + " " + started.next(`\bnew\b`)
}

// schemaRejection uses the command set-schema, which stores the value {"rate":1} with its schema.
func schemaRejection(t *trial) string {
	p := t.start()
	p.do(`set-schema $N {"properties":{"rate":{"type":"integer"}}}`)
	before := t.data("/config/$N")
	p.send("schema $N")
	p.await(`"type": ?"integer"`)
	p.result()
	result := p.try(`set-config $N {"rate":"many"}`)
	switch {
	case t.data("/config/$N") != before:
		return result + " overwritten"
	case !regexp.MustCompile("rate: type").MatchString(p.output()):
		return result + " unexplained"
	}
	return result + " unchanged"
}

func rollback(t *trial) string {
	p := t.start()
	p.do(`set-config $N "old"`)
	p.do(`set-config $N "new"`)
	p.do("rollback $N 1")
	p.try("history $N")
	var versions []string
	for _, match := range regexp.MustCompile(`(?m)^ *(\d) .*"(old|new)"`).FindAllStringSubmatch(p.output(), -1) {
		versions = append(versions, match[1]+" "+match[2])
	}
	return strings.Join(versions, ", ")
}
