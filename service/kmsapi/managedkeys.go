package kmsapi

import (
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

// Managed returns the function that builds the command to create a service's AWS managed key.
func Managed(cfg Config) service.MakeManaged {
	a := newAPI(cfg)
	return func(name string, planned *fsm.Key, policy string) (fsm.Args, error) {
		key := *planned
		material, err := a.newMaterial(key.ID, key.Spec, key.Created)
		if err != nil {
			return nil, err
		}
		key.CurrentMaterial = material.ID
		return fsm.CreateManagedKey{Key: key, Material: *material, Policy: policy, Service: name}, nil
	}
}

// ManagedMaterial returns the function that generates and seals new material for an AWS managed key.
func ManagedMaterial(cfg Config) func(keyID string, now int64) (*fsm.Material, error) {
	a := newAPI(cfg)
	return func(keyID string, now int64) (*fsm.Material, error) {
		return a.newMaterial(keyID, awstypes.SymmetricDefault, now)
	}
}
