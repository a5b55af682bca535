package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
)

// A server cannot tell a new installation from the loss of all volumes, since its volume is empty
// in both cases. A ConfigMap therefore records that the cluster was formed. The chart declares the
// ConfigMap without data, so reapplying the chart keeps the record. Servers read it as a mounted
// file, because they must be able to bootstrap without the API server.
const (
	formedKey  = "formed"
	formedFile = "/formed/" + formedKey
)

func (s *Set) formedName() string { return s.name + "-formed" }

// recordFormed records that the cluster exists, unless that is already recorded.
func (s *Set) recordFormed(ctx context.Context) error {
	var record struct {
		Data map[string]string `json:"data"`
	}
	resource := "configmaps/" + s.formedName()
	if err := s.api.call(ctx, http.MethodGet, "/api/v1", resource, nil, &record); err != nil || record.Data[formedKey] != "" {
		return err
	}
	record.Data = map[string]string{formedKey: "true"}
	return s.api.call(ctx, http.MethodPatch, "/api/v1", resource, record, &record)
}

// checkNeverFormed fails if bootstrapping could replace a lost cluster with an empty one.
func (s *Set) checkNeverFormed() error {
	if _, err := os.Stat(s.formedFile); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return fmt.Errorf("this volume is empty, but the cluster was formed earlier and no other server responds; "+
		`if all volumes are lost, restore a backup, or start an empty cluster with: kubectl patch configmap %s --patch 'data: null'`, s.formedName())
}
