package inventory

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	dependentsPerPage = 1000
	// versionsPerPage limits what a page of dependents examines.
	versionsPerPage = 100_000
)

// A candidate is a secret, parameter or KMIP object that was examined. Its ARN is set if it depends on the key.
type candidate struct {
	admin.KeyDependent
	versions int
}

// dependentKinds has the operation that lists each kind, and a function that yields those after a position.
var dependentKinds = map[string]struct {
	service, operation string
	examine            func(r *service.Request, key, after string) iter.Seq2[string, candidate]
}{
	"secrets":     {"secretsmanager", "ListSecrets", examineSecrets},
	"parameters":  {"ssm", "DescribeParameters", examineParameters},
	"kmipObjects": {admin.ServiceName, "ListKMIPObjects", examineObjects},
}

func listDependents(_ context.Context, r *service.Request, in *admin.ListKeyDependentsRequest) (*admin.ListKeyDependentsResponse, error) {
	kind := dependentKinds[in.Kind]
	key, isKey := keyInRegion(r, in.KeyID)
	listing := pagetoken.For("ListKeyDependents", key, in.Kind)
	after, ok := listing.Position(in.Marker)
	switch allowed, err := r.Permission(kind.service, kind.operation).InRegion(r.Region); {
	case err != nil:
		return nil, err
	case !allowed:
		return nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "This list requires " + kind.service + ":" + kind.operation + "."}
	case !isKey:
		return nil, invalid("The value at 'keyId' is not a key ID, or the ARN of a key in this Region.")
	case !ok:
		return nil, errMarker
	}
	out, work := &admin.ListKeyDependentsResponse{Dependents: []admin.KeyDependent{}}, 0
	var size service.PageLimit
	for position, c := range kind.examine(r, key, after) {
		r.View.ForgetReads()
		if work >= versionsPerPage || c.ARN != "" && (len(out.Dependents) == dependentsPerPage || !size.Take(c.KeyDependent)) {
			out.NextMarker = *listing.Token(after)
			break
		}
		if c.ARN != "" {
			out.Dependents = append(out.Dependents, c.KeyDependent)
		}
		after, work = position, work+max(1, c.versions)
	}
	return out, nil
}

// VisibleDependents returns by kind what the caller could see on the first pages of ListKeyDependents, and whether
// that is everything under the key. It also discloses whether the account has any KMIP object.
func VisibleDependents(ctx context.Context, r *service.Request, keyARN string) (found map[string][]admin.KeyDependent, complete bool) {
	found = map[string][]admin.KeyDependent{}
	complete = true
	for kind := range dependentKinds {
		if kind == "kmipObjects" && !hasKMIPObjects(r) { // few callers may list them, and few accounts have any
			continue
		}
		page, err := listDependents(ctx, r, &admin.ListKeyDependentsRequest{KeyID: keyARN, Kind: kind})
		if err != nil {
			complete = false
			continue
		}
		found[kind] = page.Dependents
		complete = complete && page.NextMarker == ""
	}
	return found, complete
}

func hasKMIPObjects(r *service.Request) bool {
	for range r.View.KMIPObjects(r.Principal.Account, fsm.KMIPSelection{}, "") {
		return true
	}
	return false
}

// keyInRegion returns the ARN of a key in the call's Region, given by ID or ARN. The key need not exist.
func keyInRegion(r *service.Request, keyID string) (key string, ok bool) {
	arn, isARN := awstypes.ParseARN(keyID)
	if !isARN {
		return awstypes.KeyARN(r.Region, r.Principal.Account, keyID), awstypes.ValidKeyID(keyID)
	}
	id := strings.TrimPrefix(arn.Resource, "key/")
	return keyID, awstypes.ValidKeyID(id) && keyID == awstypes.KeyARN(r.Region, arn.Account, id)
}

// keyMatcher returns a function that reports whether a stored identifier, such as an alias, names the key today.
func keyMatcher(r *service.Request, key string) func(keyID string) bool {
	matches := map[string]bool{"": false}
	return func(keyID string) bool {
		if _, known := matches[keyID]; !known {
			matches[keyID] = r.KMS(r.Principal.Account, r.Region).KeyARN(keyID) == key
		}
		return matches[keyID]
	}
}

func examineSecrets(r *service.Request, key, after string) iter.Seq2[string, candidate] {
	namesKey := keyMatcher(r, key)
	return func(yield func(string, candidate) bool) {
		for position, s := range r.View.Secrets(r.Principal.Account, r.Region, fsm.SecretsByName, after, false) {
			var c candidate
			for _, v := range r.View.SecretVersions(s) {
				if c.versions++; slices.ContainsFunc(v.Keys, func(k fsm.WrappedKey) bool { return k.KeyARN == key }) {
					c.Name, c.ARN, c.Current = s.Name, s.ARN(), c.Current || s.Holder("AWSCURRENT") == v.ID
				}
			}
			if c.ARN == "" && namesKey(cmp.Or(s.KeyID, awstypes.ManagedAliasPrefix+"secretsmanager")) {
				c.Name, c.ARN, c.OnlyNext = s.Name, s.ARN(), true
			}
			if position != after && !yield(position, c) {
				return
			}
		}
	}
}

func examineParameters(r *service.Request, key, after string) iter.Seq2[string, candidate] {
	namesKey := keyMatcher(r, key)
	return func(yield func(string, candidate) bool) {
		for p := range r.View.Parameters(r.Principal.Account, r.Region, "", after) {
			var c candidate
			for _, number := range p.Versions() {
				c.versions++
				if v, ok := r.View.ParameterVersion(p, number); ok && v.KeyARN == key {
					c.Name, c.ARN, c.Current = p.Name, p.ARN(), c.Current || number == p.Latest
				}
			}
			if v, ok := r.View.ParameterVersion(p, p.Latest); ok && c.ARN == "" && namesKey(v.KeyID) {
				c.Name, c.ARN, c.OnlyNext = p.Name, p.ARN(), true
			}
			if !yield(p.Path, c) {
				return
			}
		}
	}
}

// examineObjects skips other Regions, so that no marker names a group that the caller may not list.
func examineObjects(r *service.Request, key, after string) iter.Seq2[string, candidate] {
	return func(yield func(string, candidate) bool) {
		for position, o := range r.View.KMIPObjects(r.Principal.Account, fsm.KMIPSelection{}, after) {
			var c candidate
			if o.Key.KeyARN == key {
				for _, a := range o.Metadata.Attributes {
					c.Name = cmp.Or(c.Name, a.Lookup)
				}
				c.Name, c.ARN, c.Current = o.Group.Name+"/"+cmp.Or(c.Name, o.ID), o.ARN(), true
			}
			if o.Group.Region == r.Region && !yield(position, c) {
				return
			}
		}
	}
}
