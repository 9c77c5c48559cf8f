package secretsapi

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var listSecretVersionIdsOp = onSecret("ListSecretVersionIds", ownQuota,
	func(in *wire.ListSecretVersionIdsRequest) string { return in.SecretId },
	service.Op[wire.ListSecretVersionIdsRequest, wire.ListSecretVersionIdsResponse]{
		Params: func(in *wire.ListSecretVersionIdsRequest, p *audit.Params) {
			pageParams(in.MaxResults, in.NextToken, p)
			p.OptBool("includeDeprecated", in.IncludeDeprecated)
		},
		Read: listSecretVersionIds,
	})

// listSecretVersionIds lists the oldest version first.
func listSecretVersionIds(_ context.Context, r *service.Request, in *wire.ListSecretVersionIdsRequest) (*wire.ListSecretVersionIdsResponse, error) {
	s, all := secretOf(r), value(in.IncludeDeprecated)
	pages := pagetoken.For(r.Resource.ARN, all)
	from, err := pageStart(pages, in.NextToken)
	if err != nil {
		return nil, err
	}
	out := &wire.ListSecretVersionIdsResponse{ARN: new(r.Resource.ARN), Name: &s.Name, Versions: []wire.SecretVersionsListEntry{}}
	for _, v := range listedVersions(r.View, s) {
		position := fmt.Sprintf("%020d", v.Seq)
		if position < from || !all && s.StagesOf(v.ID) == nil {
			continue
		}
		if len(out.Versions) == cmp.Or(value(in.MaxResults), maxPage) {
			out.NextToken = pages.Token(position)
			break
		}
		out.Versions = append(out.Versions, versionEntry(r, s, v))
	}
	return out, nil
}

// listedVersions returns a secret's versions, followed by a pending one that has no value yet.
func listedVersions(view *fsm.View, s *fsm.Secret) []*fsm.SecretVersion {
	versions, pending := view.SecretVersions(s), s.Holder(fsm.StagePending)
	if _, stored := view.SecretVersion(s, pending); pending != "" && !stored {
		return append(versions, &fsm.SecretVersion{ID: pending, Seq: math.MaxUint64})
	}
	return versions
}

func versionEntry(r *service.Request, s *fsm.Secret, v *fsm.SecretVersion) wire.SecretVersionsListEntry {
	entry := wire.SecretVersionsListEntry{
		VersionId: &v.ID, VersionStages: s.StagesOf(v.ID),
		CreatedDate: date(v.Created), LastAccessedDate: date(r.LastSecretRead(s, v.ID)),
	}
	if v.Author != "" && r.Principal.Account == s.Account {
		entry.KmsdAuthor = &v.Author
	}
	for _, key := range v.Keys {
		id := key.KeyARN
		if key.Default {
			id = "DefaultEncryptionKey"
		}
		entry.KmsKeyIds = append(entry.KmsKeyIds, id)
	}
	return entry
}
