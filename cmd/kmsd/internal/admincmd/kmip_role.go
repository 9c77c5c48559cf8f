package admincmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/internal/client/adminclient"
	"github.com/kmsd/kmsd/kms"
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
func kmipPolicy(product, group, keyARN string, key kms.ARN) string {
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
	name   string
}

// create never changes an existing role, which others may depend on.
func (r kmipRole) create(ctx context.Context, policy string) error {
	err := r.client.ChangeIAM(ctx, "CreateRole", map[string]string{
		"RoleName": r.name, "AssumeRolePolicyDocument": kmipTrust, "Description": "Created by kmsd kmip client create.",
	})
	if e, ok := errors.AsType[*adminclient.Error](err); ok && e.Code == "EntityAlreadyExists" {
		return fmt.Errorf("%w If the client exists too, kmsd kmip client renew issues a new certificate. "+
			"Otherwise add --role %s, and --group with the group that the role's policy names", err, r.name)
	}
	if err != nil {
		return fmt.Errorf("creating the role %s (--role names an existing one instead): %w", r.name, err)
	}
	err = r.client.ChangeIAM(ctx, "PutRolePolicy", map[string]string{"RoleName": r.name, "PolicyName": kmipPolicyName, "PolicyDocument": policy})
	if err != nil {
		return errors.Join(fmt.Errorf("giving the role %s its policy: %w", r.name, err), r.delete(ctx))
	}
	return nil
}

// delete undoes create. Its error does not wrap the cause, which must not decide the exit code.
func (r kmipRole) delete(ctx context.Context) error {
	// If a policy remains, DeleteRole fails too.
	_ = r.client.ChangeIAM(ctx, "DeleteRolePolicy", map[string]string{"RoleName": r.name, "PolicyName": kmipPolicyName})
	if err := r.client.ChangeIAM(ctx, "DeleteRole", map[string]string{"RoleName": r.name}); err != nil {
		return fmt.Errorf("the unused role %s could not be deleted: %v", r.name, err)
	}
	return nil
}
