package secretsapi

import (
	"cmp"
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var createSecretOp = operation("CreateSecret", ownQuota, service.Op[wire.CreateSecretRequest, wire.CreateSecretResponse]{
	Makes: true, Confidential: true,
	Type:       secrets,
	On:         plannedSecret,
	Also:       createActions,
	Conditions: createConditions,
	Check:      checkCreate,
	Params: func(in *wire.CreateSecretRequest, p *audit.Params) {
		p.String("name", in.Name)
		p.OptString("clientRequestToken", in.ClientRequestToken)
		p.OptString("description", in.Description)
		p.OptString("kmsKeyId", in.KmsKeyId)
		tagParams(in.Tags, p)
		replicaParams(in.AddReplicaRegions, in.ForceOverwriteReplicaSecret, p)
		p.OptString("type", in.Type)
	},
	Write: createSecret,
	Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.CreateSecretResponse, error) {
		out := &wire.CreateSecretResponse{ReplicationStatus: replicationStatus(r, secretOf(r))}
		out.ARN, out.Name, out.VersionId = applied(r, once)
		return out, nil
	},
})

// plannedSecret returns the secret that has the name, or else the ARN that the new one will have.
func plannedSecret(r *service.Request, in *wire.CreateSecretRequest) service.Resource {
	res := find(r, in.Name)
	if res.Missing {
		res.ARN = res.ARN[:len(res.ARN)-len(unknownSuffix)] + plannedSuffix(r)
	}
	var planned fsm.Secret
	addTags(&planned, in.Tags[:min(len(in.Tags), fsm.MaxSecretTags)])
	res.NewTags = planned.Tags
	return withKeyARN(r, res, r.Region, in.KmsKeyId)
}

func plannedSuffix(r *service.Request) string {
	if preset := r.Preset(); preset != nil {
		return preset.ID
	}
	return newSuffix()
}

func createActions(in *wire.CreateSecretRequest) (also []string) {
	if len(in.Tags) > 0 {
		also = append(also, action("TagResource"))
	}
	if len(in.AddReplicaRegions) > 0 {
		also = append(also, action("ReplicateSecretToRegions"))
	}
	return also
}

func createConditions(in *wire.CreateSecretRequest, key string) []string {
	switch key {
	case keyName:
		return []string{in.Name}
	case keyAddReplicaRegions, keyForceOverwrite:
		return replicaConditions(key, in.AddReplicaRegions, in.ForceOverwriteReplicaSecret)
	case keyDescription, keyKMSKeyID, keyType:
		return metadataConditions(key, in.Description, in.KmsKeyId, in.Type)
	}
	return tagConditions(in.Tags, key)
}

func checkCreate(in *wire.CreateSecretRequest) error {
	if !fsm.ValidSecretName(in.Name) {
		return errInvalidName
	}
	if in.CrossAccountPrimaryARN != nil {
		return errCrossAccountReplica
	}
	return cmp.Or(checkValue(in.SecretString, in.SecretBinary), checkType(in.Type), checkTags(in.Tags),
		checkReplicas(in.AddReplicaRegions))
}

// checkType refuses managed external secrets, which AWS's partners rotate.
func checkType(typ *string) error {
	if value(typ) != "" {
		return invalidParameter("The secret type is not supported.")
	}
	return nil
}

func createSecret(ctx context.Context, r *service.Request, in *wire.CreateSecretRequest) (fsm.Args, *wire.CreateSecretResponse, error) {
	conditions := func(key string) []string { return createConditions(in, key) }
	err := authorizeReplicaKeys(r, in.AddReplicaRegions, conditions, "CreateSecret", "ReplicateSecretToRegions")
	if err != nil {
		return nil, nil, err
	}
	var c *change
	if existing := secretOf(r); existing != nil {
		c, err = replayCreate(ctx, r, existing, in)
	} else {
		c, err = create(ctx, r, in)
	}
	if err != nil {
		return nil, nil, err
	}
	return c.command(), &wire.CreateSecretResponse{
		ARN: &r.Resource.ARN, Name: &in.Name, VersionId: optional(c.VersionID), ReplicationStatus: replicationStatus(r, &c.Secret),
	}, nil
}

func create(ctx context.Context, r *service.Request, in *wire.CreateSecretRequest) (*change, error) {
	_, suffix, _ := cutSuffix(r.Resource.ARN)
	c := newChange(r, &fsm.Secret{
		Account: r.Principal.Account, Region: r.Region, Name: in.Name, Suffix: suffix, Created: r.Now,
		Description: value(in.Description), KeyID: value(in.KmsKeyId), Token: value(in.ClientRequestToken),
	})
	defer c.wipe()
	addTags(&c.Secret, in.Tags)
	if err := validateKey(ctx, r, &c.Secret); err != nil {
		return nil, err
	}
	if p := plaintextOf(in.SecretString, in.SecretBinary); p.data != nil {
		if err := c.putStaged(ctx, versionID(in.ClientRequestToken), p, nil); err != nil {
			return nil, err
		}
	}
	return c, c.addReplicas(ctx, in.AddReplicaRegions, in.ForceOverwriteReplicaSecret)
}

// replayCreate accepts a call that repeats an earlier one's token and value, and changes nothing.
// The response confirms the value, so the secret's own policy and tags must allow the call too.
func replayCreate(ctx context.Context, r *service.Request, s *fsm.Secret, in *wire.CreateSecretRequest) (*change, error) {
	if s.Deleted != 0 {
		return nil, invalidRequest("You can't create this secret because a secret with this name is already scheduled for deletion.")
	}
	c, token, p := newChange(r, s), value(in.ClientRequestToken), plaintextOf(in.SecretString, in.SecretBinary)
	c.Secret.Changed = s.Changed
	v, versioned := c.version(token)
	res := withKeyARN(r, resourceOf(s, s.Name), s.Region, in.KmsKeyId)
	_, err := authorizeIn(r, s.Region, res, "CreateSecret", func(key string) []string { return createConditions(in, key) })
	switch {
	case err != nil && !isDenial(err):
		return nil, err
	case err != nil || s.Primary != "" || token == "":
	case p.data != nil && versioned:
		c.VersionID = token
		return c, c.checkReplay(ctx, v, p)
	case p.data == nil && !versioned && token == s.Token:
		return c, nil
	}
	return nil, exists("The operation failed because the secret " + s.Name + " already exists.")
}

func newSuffix() string { return string(randomText(lowercase+uppercase+digits, fsm.SecretSuffixSize)) }
