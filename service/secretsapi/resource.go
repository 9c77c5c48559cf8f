package secretsapi

import (
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var secrets = &service.ResourceType{Service: wire.ServiceName, Find: find, NotFound: fsm.ErrSecretNotFound, KeyUse: keyUse, Obstacle: obstacle}

// unknownSuffix ends the ARN of a missing secret. Only wildcards in policies match it.
const unknownSuffix = "??????"

// parseID splits a SecretId. The ARN is the zero value for a bare name. For an ARN, name includes
// the suffix if there is one.
func parseID(id string) (arn awstypes.ARN, name string, ok bool) {
	arn, isARN := awstypes.ParseARN(id)
	if !isARN {
		return arn, id, validName(id)
	}
	name, ok = strings.CutPrefix(arn.Resource, "secret:")
	ok = ok && arn.Partition == awstypes.Partition && arn.Service == wire.ServiceName
	return arn, name, ok && awstypes.ValidAccount(arn.Account) && awstypes.ValidRegion(arn.Region) && validName(name)
}

// validName reports whether a name has valid characters. It may be too long for any secret.
func validName(name string) bool {
	const part = 256
	for len(name) > part && fsm.ValidSecretName(name[:part]) {
		name = name[part:]
	}
	return fsm.ValidSecretName(name)
}

func checkSecretID(id string) error {
	if _, _, ok := parseID(id); !ok {
		return errInvalidName
	}
	return nil
}

// cutSuffix splits a name that ends in a hyphen and six characters.
func cutSuffix(name string) (bare, suffix string, ok bool) {
	hyphen := len(name) - fsm.SecretSuffixSize - 1
	if hyphen < 1 || name[hyphen] != '-' {
		return name, "", false
	}
	return name[:hyphen], name[hyphen+1:], true
}

// find looks up a secret by its name, its ARN, or its ARN without the suffix. Denials show only what
// the caller sent, so they do not reveal whether the secret exists.
func find(r *service.Request, id string) service.Resource {
	arn, name, valid := parseID(id)
	missing := service.Resource{Shown: id, Missing: true}
	if arn.Account == "" {
		if s, ok := r.View.Secret(r.Principal.Account, r.Region, name); ok {
			return resourceOf(s, id)
		}
		missing.ARN = (&fsm.Secret{Account: r.Principal.Account, Region: r.Region, Name: name, Suffix: unknownSuffix}).ARN()
		return missing
	}
	if valid && arn.Region == r.Region {
		if s := findByARN(r.View, arn, name); s != nil {
			return resourceOf(s, id)
		}
	}
	missing.ARN = id
	if _, _, full := cutSuffix(name); !full {
		missing.ARN += "-" + unknownSuffix
	}
	return missing
}

func findByARN(v *fsm.View, arn awstypes.ARN, name string) *fsm.Secret {
	if bare, suffix, ok := cutSuffix(name); ok {
		if s, ok := v.Secret(arn.Account, arn.Region, bare); ok && s.Suffix == suffix {
			return s
		}
	}
	s, _ := v.Secret(arn.Account, arn.Region, name)
	return s
}

func resourceOf(s *fsm.Secret, shown string) service.Resource {
	return service.Resource{
		ARN: s.ARN(), Shown: shown, Tags: s.Tags, Policy: s.PolicyHash, Record: s, ModIndex: s.ModIndex, Origins: origins(s),
		Conditions: func(key string) []string { return secretConditions(s, key) },
	}
}

// origins returns the Regions of the secret's present and former primaries.
func origins(s *fsm.Secret) string {
	if s.Primary == "" || s.FormerPrimaries == "" {
		return s.Primary + string(s.FormerPrimaries) // allocates nothing
	}
	return s.Primary + " " + string(s.FormerPrimaries)
}

// authorizeOn checks that the caller may call an operation on a secret, in the secret's Region.
func authorizeOn(r *service.Request, s *fsm.Secret, operation string, conditions func(string) []string) (service.Resource, error) {
	return authorizeIn(r, s.Region, resourceOf(s, s.Name), operation, conditions)
}

func authorizeIn(r *service.Request, region string, res service.Resource, operation string, conditions func(string) []string) (service.Resource, error) {
	return r.Authorize(service.Permission{
		Action: action(operation), Type: secrets, CrossAccount: true,
		Resource: res, Region: region, Conditions: conditions,
	})
}

// secretOf returns the secret that the call names. It is nil only for operations that accept a
// missing one.
func secretOf(r *service.Request) *fsm.Secret {
	s, _ := r.Resource.Record.(*fsm.Secret)
	return s
}

// primaryRegion returns the Region of the primary, or "" for a secret that is not replicated.
func primaryRegion(s *fsm.Secret) string {
	if len(s.Replicas) > 0 {
		return s.Region
	}
	return s.Primary
}

// applied returns the ARN and name of the secret that an earlier attempt of the call changed, and
// the version in its response. The secret may have been deleted since.
func applied(r *service.Request, once *fsm.IdempotencyRecord) (arn, name, versionID *string) {
	parts, _ := awstypes.ParseARN(r.Resource.ARN)
	s := fsm.Secret{Account: parts.Account, Region: parts.Region, Suffix: once.IDs[0]}
	s.Name, _, _ = cutSuffix(strings.TrimPrefix(parts.Resource, "secret:"))
	r.Record.ResponseElements.String("arn", s.ARN())
	return new(s.ARN()), &s.Name, optional(once.IDs[1])
}
