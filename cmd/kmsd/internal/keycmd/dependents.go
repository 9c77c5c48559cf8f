package keycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/wire/admin"
)

// maxHistories limits the secrets, and the parameters, whose older versions are examined. Each takes a call.
const maxHistories = 100

var errManyHistories = fmt.Errorf("all current keys were checked, but the older versions of only %d", maxHistories)

// findValues lists what the caller's account stores under the key.
func (d *details) findValues(ctx context.Context) {
	d.findSecrets(ctx)
	slices.Sort(d.Secrets.Items)
	d.findParameters(ctx)
	d.findObjects(ctx)
	if d.Aliases.Incomplete != "" {
		err := errors.New("the key's aliases are unknown")
		d.Secrets.failed(err)
		d.Parameters.failed(err)
	}
}

// isNamed reports whether an identifier names the key today.
func (d *details) isNamed(id string) bool {
	if id == "" || id == "DefaultEncryptionKey" {
		id = "alias/aws/secretsmanager"
	}
	return id == d.ARN || id == d.ID || slices.Contains(d.Aliases.Items, strings.TrimPrefix(id, strings.TrimSuffix(d.ARN, "key/"+d.ID)))
}

func (d *details) findSecrets(ctx context.Context) {
	type secrets struct {
		SecretList []struct{ Name, ARN, KmsKeyId string }
	}
	examined := 0
	for page, err := range kmsclient.Pages[secrets](ctx, d.client, "secretsmanager:ListSecrets", input{"IncludePlannedDeletion": true, "MaxResults": 100}) {
		d.Secrets.failed(err)
		for _, s := range page.SecretList {
			if d.isNamed(s.KmsKeyId) || mayExamine(&d.Secrets, &examined) && d.hasSecretVersion(ctx, s.ARN) {
				d.Secrets.Items = append(d.Secrets.Items, s.Name)
			}
		}
	}
}

func mayExamine(list *partialList[string], examined *int) bool {
	*examined++
	return *examined <= maxHistories || !list.failed(errManyHistories)
}

func (d *details) hasSecretVersion(ctx context.Context, arn string) bool {
	type versions struct {
		Versions []struct{ KmsKeyIds []string }
	}
	for page, err := range kmsclient.Pages[versions](ctx, d.client, "secretsmanager:ListSecretVersionIds", input{"SecretId": arn, "IncludeDeprecated": true}) {
		d.Secrets.failed(err)
		for _, v := range page.Versions {
			if slices.ContainsFunc(v.KmsKeyIds, d.isNamed) {
				return true
			}
		}
	}
	return false
}

type (
	parameter struct {
		Name, KeyId string
		Version     int
	}
	parameters struct{ Parameters []parameter }
)

func (d *details) findParameters(ctx context.Context) {
	examined := 0
	for page, err := range kmsclient.Pages[parameters](ctx, d.client, "ssm:DescribeParameters", input{"MaxResults": 50}) {
		d.Parameters.failed(err)
		for _, p := range page.Parameters {
			if d.encrypts(p) || p.Version > 1 && mayExamine(&d.Parameters, &examined) && d.hasParameterVersion(ctx, p.Name) {
				d.Parameters.Items = append(d.Parameters.Items, p.Name)
			}
		}
	}
}

// encrypts knows a version's key only as its writer named it.
func (d *details) encrypts(p parameter) bool {
	if strings.Contains(p.KeyId, "alias/") && !strings.Contains(p.KeyId, "alias/aws/") && !d.isNamed(p.KeyId) {
		d.Parameters.failed(errors.New("others name an alias, such as " + p.KeyId + ", that may once have been this key's"))
	}
	return p.KeyId != "" && d.isNamed(p.KeyId)
}

func (d *details) hasParameterVersion(ctx context.Context, name string) bool {
	for page, err := range kmsclient.Pages[parameters](ctx, d.client, "ssm:GetParameterHistory", input{"Name": name, "MaxResults": 50}) {
		if d.Parameters.failed(err); slices.ContainsFunc(page.Parameters, d.encrypts) {
			return true
		}
	}
	return false
}

func (d *details) findObjects(ctx context.Context) {
	for query := ""; ; {
		var page admin.ListKMIPObjectsResponse
		d.Objects.failed(d.client.Query(ctx, "/v1/kmip/objects"+query, nil, &page))
		for _, o := range page.Objects {
			if o.Key == d.ARN {
				d.Objects.Items = append(d.Objects.Items, o.Group+"/"+cmp.Or(cmp.Or(o.Names...), o.ID))
			}
		}
		if page.NextMarker == "" {
			return
		}
		query = "?marker=" + url.QueryEscape(page.NextMarker)
	}
}
