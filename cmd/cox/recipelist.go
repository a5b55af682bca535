package main

import (
	"errors"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/layout"
)

// recipePath returns the path of the NAME that follows an action. Only list may omit it, for root.
func (c *call) recipePath(root string) (string, error) {
	switch {
	case len(c.Args) > 1:
		return c.pathOf(c.Args[1], root)
	case c.Args[0] == "list":
		return root, nil
	}
	return "", c.Misuse("%s: NAME is missing", c.verb.Name)
}

// visitFolder visits a whole subtree, because names may contain slashes. A missing folder is empty.
func (c *call) visitFolder(folder string, visit func(client.Entry)) error {
	_, err := c.subtree(folder, func(e client.Entry) error {
		visit(e)
		return nil
	})
	if errors.Is(err, client.ErrNoNode) {
		return nil
	}
	return err
}

type queueListRecord struct {
	Queues []queueSummary `json:"queues"`
}

type queueSummary struct {
	Name    string `json:"name"`
	Path    string `json:"path"`
	Length  int64  `json:"length"`
	Waiting int    `json:"waiting"`
}

func (r *queueListRecord) PrintText(o *render.Output) {
	rows := [][]string{{"name", "length", "waiting consumers"}}
	for _, q := range r.Queues {
		rows = append(rows, []string{q.Name, strconv.FormatInt(q.Length, 10), strconv.Itoa(q.Waiting)})
	}
	o.PrintTable("", rows)
}

// queueItemName matches the priority and sequence number that start an item's name.
var queueItemName = regexp.MustCompile(`^\d{3}-\d{10}`)

func (c *call) queueList(folder string) error {
	queues := map[string]queueSummary{}
	count := func(queue string, items int64, waiting int) {
		q := queues[queue]
		q.Length += items
		q.Waiting += waiting
		queues[queue] = q
	}
	err := c.visitFolder(folder, func(e client.Entry) {
		parent, name := path.Dir(e.Path), path.Base(e.Path)
		if name == layout.ItemsName {
			count(parent, e.Stat.NumChildren, 0) // includes unreadable items
		}
		switch path.Base(parent) {
		case layout.ItemsName:
			if !queueItemName.MatchString(name) { // "items" is part of another queue's name
				count(path.Dir(parent), -1, 0)
			}
		case layout.ConsumersName:
			if _, ok := layout.ParseContender(name); ok {
				count(path.Dir(parent), 0, 1)
			}
		}
	})
	if err != nil {
		return err
	}
	r := &queueListRecord{Queues: []queueSummary{}}
	for _, at := range slices.Sorted(maps.Keys(queues)) {
		if q := queues[at]; q.Length > 0 || q.Waiting > 0 {
			q.Name, q.Path = strings.TrimPrefix(at, layout.QueuesRoot+"/"), at
			r.Queues = append(r.Queues, q)
		}
	}
	return c.print(r)
}

type configListRecord struct {
	Configs []configSummary `json:"configs"`
}

type configSummary struct {
	Name   string `json:"name"`
	Path   string `json:"path"`
	TimeMS int64  `json:"time_ms"`
}

func (r *configListRecord) PrintText(o *render.Output) {
	rows := [][]string{{"name", "modified"}}
	for _, config := range r.Configs {
		rows = append(rows, []string{config.Name, time.UnixMilli(config.TimeMS).Format(time.DateTime)})
	}
	o.PrintTable("", rows)
}

// configList lists the nodes that have a value, including those written directly.
func (c *call) configList(folder string) error {
	r := &configListRecord{Configs: []configSummary{}}
	err := c.visitFolder(folder, func(e client.Entry) {
		if e.Stat.DataLength > 0 && layout.ParseVersion(path.Base(e.Path)) == 0 {
			name := strings.TrimPrefix(e.Path, layout.ConfigRoot+"/")
			r.Configs = append(r.Configs, configSummary{name, e.Path, e.Stat.MtimeMS})
		}
	})
	if err != nil {
		return err
	}
	return c.print(r)
}
