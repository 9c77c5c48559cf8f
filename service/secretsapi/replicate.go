package secretsapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

// addReplicas replicates the secret to more Regions, and retries those that failed. A Region that
// fails is kept with the reason, and does not fail the call.
func (c *change) addReplicas(ctx context.Context, list []wire.ReplicaRegionType, force *bool) error {
	list = distinctReplicas(list)
	for _, given := range list {
		region := *given.Region
		switch replica := c.Secret.Replica(region); {
		case region == c.Secret.Region:
			return invalidParameter("Invalid replica region. You can't replicate a secret to its own region.")
		case !c.r.View.Serves(region):
			return invalidParameter("Invalid replica region " + region + ".")
		case replica == nil:
			c.Secret.Replicas = append(c.Secret.Replicas, fsm.SecretReplica{Region: region})
		case replica.Linked && cmp.Or(value(given.KmsKeyId), defaultKey) != cmp.Or(replica.KeyID, defaultKey):
			return invalidParameter("The secret is already replicated to " + region +
				" with another key. To change the key, call UpdateSecret in that region.")
		}
	}
	if len(c.Secret.Replicas) > fsm.MaxRegions {
		return errTooManyReplicas
	}
	if n := c.copiesFor(list); n > maxCopies || len(c.Secret.Name) > longName && n > maxCopies/2 {
		return errTooManyCopies
	}
	checkSource := sync.OnceValue(func() error { return c.checkSource(ctx) })
	return c.r.InOnePass(ctx, len(list), func(i int) error {
		return c.addReplica(ctx, c.Secret.Replica(*list[i].Region), value(list[i].KmsKeyId), value(force), checkSource)
	})
}

// maxCopies limits the versions that one call copies to new replicas. Each copy is a KMS call whose
// audit record must fit into the command. The records repeat the name, so one above longName halves it.
const (
	maxCopies = 200
	longName  = 64
)

var errTooManyCopies = &awstypes.Error{
	Code: awstypes.CodeLimitExceeded,
	Message: "The labeled versions times the new replica regions can't exceed 200 in one call, " +
		"or 100 if the name has more than 64 characters. Add fewer regions at a time.",
}

// copiesFor returns the number of labeled versions times the number of new replicas in the list.
func (c *change) copiesFor(list []wire.ReplicaRegionType) (n int) {
	versions := map[string]bool{}
	for _, stage := range c.Secret.Stages {
		versions[stage.VersionID] = true
	}
	for _, given := range list {
		if !c.Secret.Replica(*given.Region).Linked {
			n += len(versions)
		}
	}
	return n
}

// checkSource checks that the caller can decrypt with the primary's key, because a replica receives
// all future values. Copying the current version proves that only if it is under no other key.
func (c *change) checkSource(ctx context.Context) error {
	s := &c.Secret
	v, ok := c.version(s.Holder(fsm.StageCurrent))
	if ok && len(v.Keys) == 1 && v.Keys[0].KeyARN == c.r.KMS(s.Account, s.Region).KeyARN(s.KeyID) {
		return nil
	}
	return checkDecrypt(ctx, c.r, s)
}

func (c *change) addReplica(ctx context.Context, replica *fsm.SecretReplica, keyID string, force bool, checkSource func() error) error {
	if replica.Linked {
		return c.sync(ctx, replica)
	}
	replica.KeyID = keyID
	err := checkSource()
	if err == nil {
		err = c.checkDestination(ctx, replica, force)
	}
	if err == nil {
		err = c.copyVersions(ctx, replica)
	}
	replica.Linked = err == nil
	if replaced, ok := c.r.View.Secret(c.Secret.Account, replica.Region, c.Secret.Name); ok && replica.Linked {
		addServiceEvent(c.r, eventDestroyed, replaced)
	}
	return setStatus(replica, err)
}

// sync copies the labeled versions to a linked replica that lacks them. Once the command has enough
// copies for replicas that were behind, the others stay Failed until the next call.
func (c *change) sync(ctx context.Context, replica *fsm.SecretReplica) error {
	if replica.Failure != "" && c.caughtUp >= maxCopies/4 {
		replica.Failure = "Replication failed: too many versions are missing for one call. Replicate to this region again."
		return nil
	}
	before := len(c.Keys)
	err := c.copyVersions(ctx, replica)
	c.caughtUp += max(0, len(c.Keys)-before-1)
	return setStatus(replica, err)
}

// setStatus stores a refusal as the replica's status, and returns other errors.
func setStatus(replica *fsm.SecretReplica, err error) error {
	replica.Failure = ""
	if refused := refusal(err); refused != nil {
		replica.Failure = "Replication failed: " + shorten(refused.Message)
		return nil
	}
	return err
}

// shorten limits a status message, which can quote the caller's parameters.
func shorten(message string) string {
	const limit = 512
	return strings.ToValidUTF8(message[:min(len(message), limit)], "")
}

// inRegion returns the secret as its replica has it.
func (c *change) inRegion(replica *fsm.SecretReplica) *fsm.Secret {
	s := c.Secret
	s.Region, s.KeyID = replica.Region, replica.KeyID
	return &s
}

// checkDestination checks the name and the key of a new replica.
func (c *change) checkDestination(ctx context.Context, replica *fsm.SecretReplica, force bool) error {
	s := c.inRegion(replica)
	if existing, ok := c.r.View.Secret(s.Account, s.Region, s.Name); ok {
		if err := c.checkOverwrite(existing, replica.KeyID, force); err != nil {
			return err
		}
	}
	if isDefaultKey(s.KeyID) && s.Account == c.r.Principal.Account && s.Holder(fsm.StageCurrent) != "" {
		return nil // copying the value checks the key
	}
	dataKey, _, err := generateDataKey(ctx, c.r, s, validationVersion)
	crypto.Wipe(dataKey)
	return err
}

// checkOverwrite checks that a replica can replace a secret. That destroys the secret, so the caller
// must also be allowed the call and a forced deletion on it, in its Region.
func (c *change) checkOverwrite(existing *fsm.Secret, keyID string, force bool) error {
	switch {
	case !force:
		return exists("Secret with this name already exists in this region")
	case primaryRegion(existing) != "":
		return exists("Secret with this name already exists in this region, and is replicated")
	}
	replicating := func(key string) []string {
		return replicaConditions(key, []wire.ReplicaRegionType{{Region: &existing.Region}}, &force)
	}
	deleting := func(key string) []string {
		return deleteConditions(&wire.DeleteSecretRequest{ForceDeleteWithoutRecovery: &force}, key)
	}
	target := withKeyARN(c.r, resourceOf(existing, existing.Name), existing.Region, optional(keyID))
	if _, err := authorizeIn(c.r, existing.Region, target, "ReplicateSecretToRegions", replicating); err != nil {
		return err
	}
	res, err := authorizeOn(c.r, existing, "DeleteSecret", deleting)
	if err == nil {
		c.r.RecordResource(res)
	}
	return err
}

// copyVersions encrypts the data keys of the labeled versions that a replica lacks under its KMS key.
// It adds either all of them to the command, or none.
func (c *change) copyVersions(ctx context.Context, replica *fsm.SecretReplica) error {
	s := c.inRegion(replica)
	var copies []fsm.VersionKeys
	for _, stage := range s.Stages {
		v, ok := c.version(stage.VersionID)
		if !ok || slices.ContainsFunc(copies, func(k fsm.VersionKeys) bool { return k.VersionID == v.ID }) {
			continue
		}
		if has, ok := c.r.View.SecretVersion(s, v.ID); ok && replica.Linked && has.Seq == v.Seq {
			continue
		}
		dataKey, err := c.dataKey(ctx, v)
		if err != nil {
			return err
		}
		key, err := wrapDataKey(ctx, c.r, s, v.ID, dataKey)
		if err != nil {
			return err
		}
		copies = append(copies, fsm.VersionKeys{Region: s.Region, VersionID: v.ID, Keys: []fsm.WrappedKey{key}})
	}
	c.Keys = append(c.Keys, copies...)
	return nil
}

// changeReplicaKey changes the KMS key of a replica, the only thing that it does not take from its
// primary.
func changeReplicaKey(ctx context.Context, r *service.Request, replica *fsm.Secret, keyID string) (fsm.Args, error) {
	primary, ok := r.View.Secret(replica.Account, replica.Primary, replica.Name)
	if !ok {
		return nil, errReplica
	}
	err := checkDecrypt(ctx, r, replica)
	if refusal(err) != nil { // either key lets the caller read future values already
		err = checkDecrypt(ctx, r, primary)
	}
	if err != nil {
		return nil, err
	}
	c, next := newChange(r, primary), *replica
	c.Secret.Replica(replica.Region).KeyID, next.KeyID = keyID, keyID
	if err := validateKey(ctx, r, &next); err != nil {
		return nil, err
	}
	if err := c.rewrap(ctx, &next, replica); err != nil {
		return nil, err
	}
	return c.command(), nil
}
