package command_test

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
	"github.com/coxswain-io/coxswain/internal/test/support/generated"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func init() { command.AllVerbs = verbs.All }

// commands returns the commands that print the table's object, or nil if the title names an object.
func (j jsonTable) commands() []string {
	if unicode.IsUpper(rune(j.title[0])) {
		return nil
	}
	return strings.Split(j.title, ", ")
}

func (j jsonTable) heading() string {
	if j.commands() == nil {
		return j.title
	}
	return "Output of `" + strings.Join(j.commands(), "`, `") + "`"
}

func (j jsonTable) object() reflect.Type { return generated.Object(reflect.TypeOf(j.value)) }

var notInAnchor = regexp.MustCompile(`[^\w -]`)

// jsonType describes how typ is encoded. An object links to its table.
func jsonType(t *testing.T, typ reflect.Type) string {
	switch typ {
	case reflect.TypeFor[json.RawMessage]():
		return "any"
	case reflect.TypeFor[time.Time]():
		return "RFC 3339 time"
	case reflect.TypeFor[[]byte]():
		return "string"
	}
	switch typ.Kind() {
	case reflect.Pointer:
		return jsonType(t, typ.Elem())
	case reflect.Slice:
		return "array of " + jsonType(t, typ.Elem())
	case reflect.Map:
		return "map of " + jsonType(t, typ.Elem())
	case reflect.String:
		return "string"
	case reflect.Bool:
		return "boolean"
	case reflect.Struct:
		for _, tables := range jsonTables {
			for _, j := range tables {
				if j.value != nil && j.object() == typ {
					name, _, _ := strings.Cut(strings.ToLower(j.heading()), ",")
					anchor := notInAnchor.ReplaceAllString(strings.ToLower(j.heading()), "")
					return fmt.Sprintf("[%s](#%s)", name, strings.ReplaceAll(anchor, " ", "-"))
				}
			}
		}
		t.Errorf("jsonTables lacks %v", typ)
	}
	return "number"
}

func TestJSONReference(t *testing.T) {
	source, regions := generated.NewSource(t, "../../../.."), map[string]string{}
	for region, tables := range jsonTables {
		blocks := []string{"## " + region + "\n"}
		for _, j := range tables {
			blocks = append(blocks, "### "+j.heading()+"\n")
			if j.note != "" {
				blocks = append(blocks, strings.ReplaceAll(j.note, "´", "`")+"\n")
			}
			if j.value == nil {
				continue
			}
			table := "| Field | Type | Meaning |\n|---|---|---|\n"
			for _, f := range source.Fields(j.object()) {
				if f.Optional {
					f.Name += "?"
				}
				table += fmt.Sprintf("| `%s` | %s | %s |\n", f.Name, jsonType(t, f.Type), f.Description)
			}
			blocks = append(blocks, table)
		}
		regions[region] = strings.Join(blocks, "\n")
	}
	known := longFlag.FindAllString(allHelp(t), -1)
	for region, text := range regions {
		for _, cited := range longFlag.FindAllString(text, -1) {
			if !slices.Contains(known, cited) {
				t.Errorf("the section %q cites %s, which no command has", region, cited)
			}
		}
	}
	generated.SitePage(t, "../../../../docs/shell-json.md", regions)
}

var longFlag = regexp.MustCompile(`--[a-z][a-z-]+`)

// allHelp returns the help of cox, and of each command and subcommand.
func allHelp(t *testing.T) string {
	topics := []string{"", "all"}
	for _, v := range verbs.All() {
		topics = append(topics, v.Name)
		for _, sub := range v.Subcommands {
			topics = append(topics, sub.Name)
		}
	}
	var stdout, stderr strings.Builder
	for _, topic := range topics {
		if status := command.Main(t.Context(), verbs.All(), strings.Fields("cox help "+topic), strings.NewReader(""), &stdout, &stderr); status != 0 {
			t.Fatalf("help %s exits with %d: %s", topic, status, &stderr)
		}
	}
	return stdout.String()
}

func TestJSONReferenceIsComplete(t *testing.T) {
	listed := map[string]bool{} // commands and types
	for _, tables := range jsonTables {
		for _, j := range tables {
			for _, name := range j.commands() {
				listed["cox "+name] = true
			}
			if j.value != nil {
				listed[j.object().PkgPath()+"."+j.object().Name()] = true
			}
		}
	}
	for _, v := range verbs.All() {
		if listed["cox "+v.Name] {
			continue
		}
		if v.Subcommands == nil {
			t.Errorf("jsonTables lacks the command %s", v.Name)
		}
		for _, sub := range v.Subcommands {
			if !listed["cox "+sub.Name] {
				t.Errorf("jsonTables lacks the command %s", sub.Name)
			}
		}
	}
	isJSON := func(f *ast.Field) bool { return f.Tag != nil && strings.Contains(f.Tag.Value, "json:") }
	dirs, err := filepath.Glob("../*cmd")
	if err != nil || len(dirs) == 0 {
		t.Fatalf("no packages of verbs: %v", err)
	}
	for _, dir := range append(dirs, ".", "../watchset") {
		here := path.Join(reflect.TypeFor[command.Verb]().PkgPath(), filepath.ToSlash(dir))
		for name, declaration := range generated.NewSource(t, "../../../..").Structs(here) {
			if slices.ContainsFunc(declaration.Fields.List, isJSON) && !listed[here+"."+name] && !listed[here+"_test."+name] {
				t.Errorf("jsonTables lacks the type %s", name)
			}
		}
	}
}

// ls and du stream their objects field by field, so no type ties them to the JSON reference.
func TestStreamedJSONMatchesReference(t *testing.T) {
	servers := strings.Join(servertest.Start(t, 1).Addrs(), ",")
	cox := func(line string) (fields map[string]any) {
		var stdout, stderr strings.Builder
		args := strings.Fields("cox --json -s " + servers + " " + line)
		status := command.Main(t.Context(), verbs.All(), args, strings.NewReader(""), &stdout, &stderr)
		if status != 0 || json.Unmarshal([]byte(stdout.String()), &fields) != nil {
			t.Fatalf("%s exits with %d and prints %s%s", line, status, &stdout, &stderr)
		}
		return fields
	}
	cox("create /a")
	cox("create /a/b")
	source, tables := generated.NewSource(t, "../../../.."), jsonTables["Trees"]
	kinds := map[string]reflect.Kind{"string": reflect.String, "number": reflect.Float64, "boolean": reflect.Bool, "array": reflect.Slice, "": reflect.Map}
	for verb, options := range map[string]string{"ls": "--page 1", "ls -l": "--page 1", "ls -R": "", "du": "--memory"} {
		fields := cox(verb + " " + options + " /a")
		table := tables[slices.IndexFunc(tables, func(j jsonTable) bool { return j.title == verb })]
		for _, f := range source.Fields(table.object()) {
			want := regexp.MustCompile(`^\w*`).FindString(jsonType(t, f.Type))
			if kind := reflect.ValueOf(fields[f.Name]).Kind(); kind != kinds[want] {
				t.Errorf("%s prints %s as %v, want %s", verb, f.Name, kind, want)
			}
			delete(fields, f.Name)
		}
		if len(fields) > 0 {
			t.Errorf("the reference of %s lacks %v", verb, fields)
		}
	}
}
