package kmsapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

// checkAliasName applies the rules for alias names that the API model does not express (AWS:
// CreateAlias).
func checkAliasName(name string) error {
	rest, ok := strings.CutPrefix(name, awstypes.AliasPrefix)
	switch {
	case !ok:
		return invalid(`Alias must start with the prefix "alias/". Please see https://docs.aws.amazon.com/kms/latest/developerguide/kms-alias.html`)
	case strings.HasPrefix(rest, "aws/"):
		return &awstypes.Error{Code: awstypes.CodeNotAuthorized}
	case rest == "" || strings.Contains(rest, ":"):
		return invalid(name + " contains invalid characters for an alias")
	}
	return nil
}

// checkAlias validates an alias name and its target key.
func checkAlias(name, target string) error {
	if err := checkAliasName(name); err != nil {
		return err
	}
	arn, _ := awstypes.ParseARN(target)
	if strings.HasPrefix(target, awstypes.AliasPrefix) || strings.HasPrefix(arn.Resource, awstypes.AliasPrefix) {
		return invalid("Aliases must refer to keys. Not aliases")
	}
	return nil
}

// recordAlias adds the alias and its key to the audit record.
func recordAlias(r *service.Request, name string, key *service.Key) {
	r.Record.Resources = []audit.Resource{
		{Account: key.Account, ARN: awstypes.AliasARN(r.Region, key.Account, name)},
		{Account: key.Account, ARN: key.ARN},
	}
}

func createAlias(_ context.Context, r *service.Request, in *wire.CreateAliasRequest) (fsm.Args, *service.None, error) {
	key := &r.Keys[0]
	recordAlias(r, in.AliasName, key)
	r.Record.ResponseElements.String("keyId", key.ARN)
	return fsm.CreateAlias{Account: key.Account, Region: r.Region, Name: in.AliasName, KeyID: key.ID}, nil, nil
}

func updateAlias(_ context.Context, r *service.Request, in *wire.UpdateAliasRequest) (fsm.Args, *service.None, error) {
	key := &r.Keys[1]
	recordAlias(r, in.AliasName, key)
	r.Record.ResponseElements.String("keyId", key.ARN)
	return fsm.UpdateAlias{Account: key.Account, Region: r.Region, Name: in.AliasName, KeyID: key.ID}, nil, nil
}

func deleteAlias(_ context.Context, r *service.Request, in *wire.DeleteAliasRequest) (fsm.Args, *service.None, error) {
	key := &r.Keys[0]
	recordAlias(r, in.AliasName, key)
	return fsm.DeleteAlias{Account: key.Account, Region: r.Region, Name: in.AliasName}, nil, nil
}

func listAliases(_ context.Context, r *service.Request, in *wire.ListAliasesRequest) (*wire.ListAliasesResponse, error) {
	account := r.Principal.Account
	page := page{operation: "ListAliases", owner: account + "/" + r.Region}
	if key := r.Keys[0].Key; key != nil {
		page.owner += "/" + key.ID
	}
	after, err := page.after(in.Marker)
	if err != nil {
		return nil, err
	}
	most := limit(in.Limit, 50, 100)
	aliases, more := findAliases(r, account, after, most)
	list := make([]wire.AliasListEntry, len(aliases))
	for i, a := range aliases {
		list[i] = wire.AliasListEntry{
			AliasName: &a.Name, AliasArn: new(a.ARN()), TargetKeyId: &a.KeyID,
			CreationDate: new(time.UnixMilli(a.Created).UTC()), LastUpdatedDate: new(time.UnixMilli(a.Updated).UTC()),
		}
	}
	if r.Keys[0].Key == nil {
		list, more = withPredefined(r, list, more, after, most)
	}
	out := &wire.ListAliasesResponse{Aliases: list, Truncated: &more}
	if more {
		out.NextMarker = page.marker(*list[len(list)-1].AliasName)
	}
	return out, nil
}

// withPredefined adds the predefined aliases without a key to a page of the account's
// aliases. more reports whether further aliases follow the page.
func withPredefined(r *service.Request, list []wire.AliasListEntry, more bool, after string, most int) ([]wire.AliasListEntry, bool) {
	for _, name := range r.PredefinedAliases(after, most+1) {
		list = append(list, wire.AliasListEntry{AliasName: &name, AliasArn: new(awstypes.AliasARN(r.Region, r.Principal.Account, name))})
	}
	slices.SortFunc(list, func(a, b wire.AliasListEntry) int { return strings.Compare(*a.AliasName, *b.AliasName) })
	if len(list) > most {
		return list[:most], true
	}
	return list, more
}

// findAliases lists the aliases of the account, or of the key that the call names.
func findAliases(r *service.Request, account, after string, limit int) ([]*fsm.Alias, bool) {
	if key := r.Keys[0].Key; key != nil {
		return r.View.ListKeyAliases(account, r.Region, key.ID, after, limit)
	}
	return r.View.ListAliases(account, r.Region, after, limit)
}
