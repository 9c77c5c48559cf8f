package secretsapi

import (
	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

const (
	eventSource = wire.ServiceName + ".amazonaws.com"
	// eventDestroyed is the service event for the permanent deletion of a secret's versions.
	eventDestroyed = "EndSecretVersionDelete"
)

// Tasks returns the scheduled tasks that the leader runs on secrets: deletion at the end of the
// recovery window, and deletion of surplus versions.
func Tasks() []*service.Task {
	return []*service.Task{
		{Event: eventDestroyed, Find: (*fsm.View).DueSecretDeletions, Plan: planDestruction},
		{Event: "SecretVersionDeletion", Find: (*fsm.View).DueSecretCollections, Plan: planCollection},
	}
}

func planDestruction(v *fsm.View, due fsm.Due, _ int64, record *audit.Record) (fsm.Args, error) {
	s, ok := v.Secret(due.Account, due.Region, due.Name)
	if !ok || s.Deleted == 0 || s.DeletionDate > due.At {
		return nil, nil
	}
	describeEvent(s, record)
	return fsm.DestroySecret{Secret: s.Ref(), DeletionDate: s.DeletionDate}, nil
}

func planCollection(v *fsm.View, due fsm.Due, now int64, record *audit.Record) (fsm.Args, error) {
	s, ok := v.Secret(due.Account, due.Region, due.Name)
	if !ok || s.Collect != due.At || s.Deleted != 0 {
		return nil, nil
	}
	var ids []string
	for _, version := range v.CollectableVersions(s, now) {
		ids = append(ids, version.ID)
	}
	describeEvent(s, record)
	record.Details.Strings("versionIds", ids)
	return fsm.CollectSecretVersions{Secret: s.Ref()}, nil
}

// describeEvent adds the secret to the record of a service event.
func describeEvent(s *fsm.Secret, record *audit.Record) {
	record.EventSource, record.Resources = eventSource, []audit.Resource{{Account: s.Account, ARN: s.ARN()}}
	record.Details.String("secretId", s.ARN())
}

// addServiceEvent adds a service event about a secret to the call's record. It is written only if
// the call succeeds.
func addServiceEvent(r *service.Request, name string, s *fsm.Secret) {
	var event audit.Record
	describeEvent(s, &event)
	r.Record.Elsewhere = append(r.Record.Elsewhere, audit.CrossRegionRecord{
		EventID: service.NewUUID(), EventName: name, Region: s.Region, Resources: event.Resources, Details: event.Details,
	})
}
