package servicecmd

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/bulk"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

type ConfigListRecord struct {
	Configs []ConfigSummary `json:"configs"` // the configurations
}

type ConfigSummary struct {
	Name   string `json:"name"`    // the configuration's name
	Path   string `json:"path"`    // its path
	TimeMS int64  `json:"time_ms"` // the time of its last change
}

func (r *ConfigListRecord) PrintText(o *render.Output) {
	rows := [][]string{{"name", "modified"}}
	for _, config := range r.Configs {
		rows = append(rows, []string{config.Name, time.UnixMilli(config.TimeMS).Format(time.DateTime)})
	}
	o.PrintTable("", rows)
}

// configList lists the configurations under folder. Any node with data counts, even if cox config
// did not write it, except for versions and schemas.
func configList(c *command.Call, folder string) error {
	r := &ConfigListRecord{Configs: []ConfigSummary{}}
	_, complete, err := bulk.CheckedSubtree(c, folder, func(e client.Entry) error {
		if base := path.Base(e.Path); e.Stat.DataLength > 0 && layout.ParseVersion(base) == 0 && base != layout.SchemaName {
			name := strings.TrimPrefix(e.Path, layout.ConfigRoot+"/")
			r.Configs = append(r.Configs, ConfigSummary{name, e.Path, e.Stat.MtimeMS})
		}
		return nil
	})
	absent := errors.Is(err, client.ErrNoNode)
	if err != nil && !absent {
		return err
	}
	if err := c.Print(r); err != nil || complete || absent {
		return err
	}
	return fmt.Errorf("the list may be incomplete: %s has unreadable nodes; list a folder below it", folder)
}
