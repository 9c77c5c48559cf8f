package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

const secretNotFound = "ResourceNotFoundException"

func (s *store) getSecret(ctx context.Context, id string) (*item, error) {
	var out struct {
		ARN, Description, KmsKeyId, PrimaryRegion, OwningService, Type string
		Tags                                                           []tag
		DeletedDate                                                    kmsclient.Time
		RotationEnabled                                                bool
		VersionIdsToStages                                             map[string][]string
		ReplicationStatus                                              []struct{}
	}
	if err := s.call(ctx, "secretsmanager:DescribeSecret", input{"SecretId": id}, &out); kmsclient.Code(err) == secretNotFound {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	it := &item{
		arn: out.ARN, description: out.Description, key: cmp.Or(out.KmsKeyId, defaultSecretKey), tags: out.Tags,
		deleted: !out.DeletedDate.IsZero(), replica: out.PrimaryRegion != "" && out.PrimaryRegion != s.client.Region(),
		owner: out.OwningService,
	}
	if it.deleted {
		return it, nil
	}
	if out.RotationEnabled {
		it.omit("rotation")
	}
	if manager := cmp.Or(out.OwningService, out.Type); manager != "" {
		it.omit("management by %s", manager)
	}
	if len(out.ReplicationStatus) > 0 {
		it.omit("replicas")
	}
	if err := s.readPolicies(ctx, it, "secretsmanager:GetResourcePolicy", input{"SecretId": it.arn}); err != nil {
		return nil, err
	}
	versions, err := s.listSecretVersions(ctx, it.arn)
	if err != nil {
		return nil, err
	}
	if s.isSource && lacksCurrent(versions, out.VersionIdsToStages) {
		return nil, incompleteList(it, out.PrimaryRegion)
	}
	err = s.getSecretVersions(ctx, it, versions)
	it.location = s.locationOf(it.arn)
	it.revision = revisionOf(it.current().id)
	return it, err
}

type listedVersion struct {
	VersionId     string
	VersionStages []string
	KmsKeyIds     []string
	CreatedDate   kmsclient.Time
}

func (v listedVersion) isCurrent() bool { return slices.Contains(v.VersionStages, labelCurrent) }

// listSecretVersions returns the oldest first.
func (s *store) listSecretVersions(ctx context.Context, arn string) ([]listedVersion, error) {
	in := input{"SecretId": arn, "IncludeDeprecated": !s.currentOnly, "MaxResults": 100}
	all, err := transfer.ListAll[listedVersion](ctx, s.call, "secretsmanager:ListSecretVersionIds", in)
	slices.SortStableFunc(all, func(a, b listedVersion) int { return a.CreatedDate.Compare(b.CreatedDate.Time) })
	return all, err
}

// lacksCurrent reports whether a list is behind DescribeSecret's labels, as AWS's can be for a replica. A later
// version may be current instead, because the list is read second.
func lacksCurrent(versions []listedVersion, labelsByID map[string][]string) bool {
	for id, labels := range labelsByID {
		if slices.Contains(labels, labelCurrent) {
			i := slices.IndexFunc(versions, func(v listedVersion) bool { return v.VersionId == id })
			return i < 0 || !slices.ContainsFunc(versions[i:], listedVersion.isCurrent)
		}
	}
	return false
}

func incompleteList(it *item, primaryRegion string) error {
	const problem = "the source's list of its versions lacks the current one"
	if it.replica {
		return fmt.Errorf("%s: it is a replica, so copy it with --from-region %s, or try again later", problem, primaryRegion)
	}
	return errors.New(problem + ": run the command again")
}

func (s *store) getSecretVersions(ctx context.Context, it *item, all []listedVersion) error {
	surplus := len(all) - maxVersions
	for _, listed := range all {
		v := version{id: listed.VersionId, labels: listed.VersionStages, keys: listed.KmsKeyIds, saved: listed.CreatedDate.Time}
		v.current = listed.isCurrent()
		if s.currentOnly && !v.current {
			it.omitLabels(v.labels)
			continue
		}
		if s.isSource && surplus > 0 && len(v.labels) == 0 {
			it.omit("version %s (more than %d versions)", v.id, maxVersions)
			surplus--
			continue
		}
		var out struct {
			SecretString string
			SecretBinary []byte
		}
		err := s.call(ctx, "secretsmanager:GetSecretValue", input{"SecretId": it.arn, "VersionId": v.id}, &out)
		if !v.current && isUnreadable(err) {
			it.omit("version %s (%s)", v.id, kmsclient.Code(err))
			continue
		} else if err != nil {
			return err
		}
		if v.typ, v.value = secretString, out.SecretString; out.SecretBinary != nil {
			v.typ, v.value = secretBinary, string(out.SecretBinary)
		}
		it.versions = append(it.versions, v)
	}
	return nil
}
