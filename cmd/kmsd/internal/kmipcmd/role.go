package kmipcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	kmipRolePrefix = "kmip-"
	maxRoleName    = 64 // characters, in IAM
	kmipPolicyName = "kmip"
	// kmipTrust lets no user or role assume a client's role.
	kmipTrust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"kmip.amazonaws.com"},"Action":"sts:AssumeRole"}]}`
)

// kmipReaders has the actions of the products that create no objects.
var kmipReaders = map[string][]string{
	"ceph-rgw": {"kmip:Locate", "kmip:Get"},
	"ceph-csi": {"kmip:Get", "kmip:Encrypt", "kmip:Decrypt"},
}

// kmipPolicy allows a product's operations on the objects of a group, and the key only through KMIP.
func kmipPolicy(product, group, keyARN string, key awstypes.ARN) string {
	onObjects, onKey := []string{"kmip:*"}, []string{"kms:Decrypt", "kms:GenerateDataKey"}
	if actions, ok := kmipReaders[product]; ok {
		onObjects, onKey = actions, []string{"kms:Decrypt"}
	}
	type object = map[string]any
	text, _ := json.Marshal(object{"Version": "2012-10-17", "Statement": []object{ // strings can always be encoded
		{"Effect": "Allow", "Action": onObjects, "Resource": "arn:aws:kmip:" + key.Region + ":" + key.Account + ":object/" + group + "/*"},
		{"Effect": "Allow", "Action": onKey, "Resource": keyARN,
			"Condition": object{"StringEquals": object{"kms:ViaService": "kmip." + key.Region + ".amazonaws.com"}}},
	}})
	return string(text)
}

// kmipRole is the role that the CLI creates for a client, with the caller's own IAM permissions.
type kmipRole struct {
	client *adminclient.Client
	iam    *kmsclient.Client
	name   string
	// fingerprint identifies the client's first key pair. A repeated command recognizes its role by it.
	fingerprint string
}

// create reports whether an earlier run has created the role. It refuses any other existing role, which
// others may depend on.
func (r kmipRole) create(ctx context.Context) (existed bool, err error) {
	description := "Created by kmsd kmip client create, for the key pair " + r.fingerprint + "."
	err = r.client.ChangeIAM(ctx, "CreateRole", map[string]string{"RoleName": r.name, "AssumeRolePolicyDocument": kmipTrust, "Description": description})
	if err == nil {
		return false, nil
	}
	if e, ok := errors.AsType[*adminclient.Error](err); !ok || e.Code != "EntityAlreadyExists" {
		return false, fmt.Errorf("creating the role %s (--role names an existing one instead): %w", r.name, err)
	}
	var out struct {
		Description string `xml:"Role>Description"`
	}
	if r.iam.Call(ctx, "iam:GetRole", kmsclient.Input{"RoleName": r.name}, &out) == nil && out.Description == description {
		return true, nil
	}
	return false, fmt.Errorf("%w If the client exists too, kmsd kmip client renew issues a new certificate. "+
		"Otherwise add --role %s, and --group with the group that the role's policy names", err, r.name)
}

func (r kmipRole) putPolicy(ctx context.Context, policy string) error {
	err := r.client.ChangeIAM(ctx, "PutRolePolicy", map[string]string{"RoleName": r.name, "PolicyName": kmipPolicyName, "PolicyDocument": policy})
	if err != nil {
		return fmt.Errorf("giving the role %s its policy: %w", r.name, err)
	}
	return nil
}

var errRoleRemains = errors.New("could not be deleted")

// undo deletes the role, and adds the result to the refusal, which alone decides the exit code.
func (r kmipRole) undo(ctx context.Context, refusal error) error {
	// If a policy remains, DeleteRole fails too.
	_ = r.client.ChangeIAM(ctx, "DeleteRolePolicy", map[string]string{"RoleName": r.name, "PolicyName": kmipPolicyName})
	if err := r.client.ChangeIAM(ctx, "DeleteRole", map[string]string{"RoleName": r.name}); err != nil {
		return fmt.Errorf("%w\nThe unused role %s %w: %v", refusal, r.name, errRoleRemains, err)
	}
	return fmt.Errorf("%w\nThe unused role %s was deleted again", refusal, r.name)
}
