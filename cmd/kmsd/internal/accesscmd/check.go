package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// A checker asks the server whether other policies refuse what an application's or team's own policy allows.
type checker struct {
	*identity
	warnings []string
	// parameterKeys has the keys under which a parameter was checked for local members.
	parameterKeys []string

	// These are for the concurrent checks of the method each: its limit, the turn of listVersions, and
	// the notes that a part keeps until the earlier parts have printed theirs.
	limit        int
	versionsTurn chan struct{}
	isPart       bool
	notes        []string
}

var errOtherAccount = errors.New("it or its key belongs to another account, whose policy must allow this access too")

// check asks whether other policies refuse any of the rights. It prints and returns a warning for each resource that is
// refused or cannot be checked.
func (a *identity) check(ctx context.Context, r rights.Set) []string {
	c := checker{identity: a, limit: maxChecks, versionsTurn: make(chan struct{}, 1)}
	c.each(slices.Sorted(maps.Keys(r.Keys)), func(c *checker, key string) error {
		return c.ifInAccount(key, func(awstypes.ARN) error { return c.checkKey(ctx, key, rights.KeyActions(r.Keys[key])) })
	})
	for _, entry := range sortedSet(r.Entries(rights.Keys, rights.Use)) {
		c.checkKeyPrefix(ctx, entry)
	}
	c.each(sortedSet(r.Readable(rights.Secrets)), func(c *checker, entry string) error {
		return c.ifInAccount(entry, func(arn awstypes.ARN) error {
			return c.checkSecrets(ctx, entry, arn, slices.Contains(r.Entries(rights.Secrets, rights.Write), entry))
		})
	})
	for _, entry := range sortedSet(r.Entries(rights.Parameters, rights.Use)) { // they share parameterKeys
		c.warnUnchecked(entry, c.ifInAccount(entry, func(arn awstypes.ARN) error { return c.checkParameters(ctx, entry, arn, r) }))
	}
	return c.warnings
}

// ifInAccount runs a check if the resource is in the caller's account.
func (c *checker) ifInAccount(resource string, check func(awstypes.ARN) error) error {
	arn, _ := awstypes.ParseARN(resource)
	if arn.Account != c.session.account {
		return errOtherAccount
	}
	return check(arn)
}

func (c *checker) warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	c.warnings = append(c.warnings, text)
	c.note("Warning: %s", text)
}

// warnUnchecked warns that the check of a resource has failed, if err is not nil.
func (c *checker) warnUnchecked(resource string, err error) {
	if err != nil {
		c.warn("could not check whether a key policy refuses the %s for %s: %s", c.session.noun, resource, firstLine(err))
	}
}

// warnRefused warns that a policy refuses an access, and names the command that explains why.
func (c *checker) warnRefused(e *admin.ExplainResponse, what string) {
	by := cmp.Or(e.Ground, "policy")
	if by == "resource-based policy" && strings.HasPrefix(e.Action, "kms:") {
		by = "key policy"
	}
	c.warnOfRole("on %s, the %s still refuses %s. See: %s", e.Resource, by, what, c.explainCommand(e.Action, e.Resource))
}

func (c *checker) explainCommand(action, resource string) safetext.Command {
	return safetext.NewCommand("kmsd explain", c.Arn, action, resource)
}

func (c *checker) explain(ctx context.Context, action, resource string, with map[string][]string) (*admin.ExplainResponse, error) {
	return c.session.Do(ctx, admin.ExplainAccess, &admin.ExplainRequest{Principal: c.Arn, Action: action, Resource: resource, Context: with})
}

// checkKey warns of the actions that are refused on a key.
func (c *checker) checkKey(ctx context.Context, key string, actions []string) error {
	decisions, err := kmsclient.ReadEach(kmsclient.MaxReads, actions, func(action string) (*admin.ExplainResponse, error) {
		return c.explain(ctx, action, key, nil)
	})
	if err != nil {
		return err
	}
	var first *admin.ExplainResponse
	var refused []string
	for i, e := range decisions {
		if !e.Allowed {
			first = cmp.Or(first, e)
			refused = append(refused, actions[i])
		}
	}
	if len(refused) == len(actions) {
		c.warnRefused(first, "every use")
	} else if first != nil {
		c.warnRefused(first, strings.Join(refused, ", "))
	}
	return c.checkLocalMembers(ctx, key, actions, refused)
}

// checkValue checks the current version of a secret or parameter. It returns the key that it examined, if any.
func (c *checker) checkValue(ctx context.Context, action, arn string) (key string, err error) {
	e, err := c.explain(ctx, action, arn, nil)
	if err != nil {
		return "", err
	}
	return c.checkDecision(ctx, e, action, arn)
}

// checkDecision warns if a decision refuses a value or its key, and returns that key, if any.
func (c *checker) checkDecision(ctx context.Context, e *admin.ExplainResponse, action, arn string) (key string, err error) {
	switch {
	case e.Key != nil && !e.Key.Allowed:
		use := "decrypt"
		if action == putSecret {
			use = "encrypt"
		}
		c.warnOfRole("the key policy of %s, or a Deny, still refuses to %s %s. See: %s", e.Key.Resource, use, arn, c.explainCommand(action, arn))
	case !e.Allowed:
		c.warnRefused(e, action)
	}
	if e.Key != nil {
		key = e.Key.Resource
	}
	if action == getParameter { // there can be thousands, and each list of who may read one covers the account
		if slices.Contains(c.parameterKeys, key) {
			return key, nil
		}
		c.parameterKeys = append(c.parameterKeys, key)
	}
	return key, c.checkLocalMembers(ctx, arn, []string{action}, nil)
}

const (
	putSecret    = "secretsmanager:PutSecretValue"
	getParameter = "ssm:GetParameter"
)

// checkSecrets checks the secret or the prefix in an entry of the rights. Below a prefix, it checks one secret for each
// key, and for a writer also each replicated secret.
func (c *checker) checkSecrets(ctx context.Context, entry string, arn awstypes.ARN, writable bool) error {
	if !strings.HasSuffix(entry, rights.AnyBelow) {
		return c.checkSecret(ctx, entry, arn, writable)
	}
	type list struct {
		SecretList []struct{ ARN, KmsKeyId, PrimaryRegion string }
	}
	prefix := strings.TrimSuffix(strings.TrimPrefix(arn.Resource, "secret:"), "*")
	in := input{"MaxResults": 100}
	if !strings.HasPrefix(prefix, "!") { // that would negate the filter
		in["Filters"] = []input{{"Key": "name", "Values": []string{prefix}}}
	}
	checked := map[string]bool{}
	for page, err := range kmsclient.Pages[list](ctx, c.session.InRegion(arn.Region), "secretsmanager:ListSecrets", in) {
		if err != nil {
			return err
		}
		var chosen []string
		for _, s := range page.SecretList {
			writesReplicas := writable && s.PrimaryRegion == arn.Region
			if covers(entry, s.ARN) && (writesReplicas || !checked[s.KmsKeyId]) {
				checked[s.KmsKeyId] = true
				chosen = append(chosen, s.ARN)
			}
		}
		c.each(chosen, func(c *checker, secret string) error { return c.checkSecret(ctx, secret, arn, writable) })
	}
	if len(checked) == 0 && !writable {
		c.note("No secret matches %s yet.", c.session.shortName(entry))
	}
	return nil
}

// checkSecret checks a secret and the keys of its labeled versions.
func (c *checker) checkSecret(ctx context.Context, id string, arn awstypes.ARN, writable bool) error {
	isNoted := slices.Contains(c.session.missingSecrets, id)
	if name, ok := strings.CutSuffix(arn.Resource, rights.AnySuffix); ok {
		id = strings.TrimPrefix(name, "secret:")
	}
	var out struct {
		ARN      string
		Versions []struct {
			VersionId string
			KmsKeyIds []string
		}
	}
	err := c.listVersions(ctx, arn.Region, id, &out)
	if secretMissing(err) {
		if !writable && !isNoted {
			c.warn("there is no secret %s", id)
		}
		return nil
	}
	if err != nil {
		return err
	}
	current, err := c.checkValue(ctx, "secretsmanager:GetSecretValue", out.ARN)
	if err == nil && writable {
		_, err = c.checkValue(ctx, putSecret, out.ARN)
		c.warnUnchecked("the replicas of "+out.ARN, c.checkReplicas(ctx, out.ARN, arn.Region))
	}
	for _, v := range out.Versions {
		if err == nil && !slices.Contains(v.KmsKeyIds, current) && !slices.Contains(v.KmsKeyIds, "DefaultEncryptionKey") {
			err = c.checkVersion(ctx, out.ARN, v.VersionId, v.KmsKeyIds)
		}
	}
	return err
}

// checkReplicas warns if a writer may not use a replica's key. Its writes would succeed, and not reach that replica.
func (c *checker) checkReplicas(ctx context.Context, secret, region string) error {
	var out struct {
		Name              string
		ReplicationStatus []struct{ Region string }
	}
	if err := c.session.InRegion(region).Call(ctx, "secretsmanager:DescribeSecret", input{"SecretId": secret}, &out); err != nil {
		return err
	}
	for _, replica := range out.ReplicationStatus {
		e, err := c.explain(ctx, putSecret, strings.Replace(secret, ":"+region+":", ":"+replica.Region+":", 1), nil)
		if err != nil {
			return err
		}
		if e.Key != nil && !e.Key.Allowed {
			c.warnOfRole("after a write to %s, its replica in %s would keep the old value. The policy of its key must allow the write, "+
				"and the right must cover that Region. Run: %s",
				out.Name, replica.Region, c.command("update").Flag("--write-secrets", out.Name).Flag("--region", replica.Region))
		}
	}
	return nil
}

// checkVersion checks a version of a secret, which any one of its keys can decrypt.
func (c *checker) checkVersion(ctx context.Context, secret, id string, keys []string) error {
	arn, _ := awstypes.ParseARN(secret)
	values := kmsclient.Via(arn.Service, arn.Region)
	values["kms:EncryptionContext:SecretARN"] = []string{secret}
	values["kms:EncryptionContext:SecretVersionId"] = []string{id}
	for i, key := range keys {
		e, err := c.explain(ctx, "kms:Decrypt", key, values)
		if err != nil || e.Allowed {
			return err
		}
		if i == len(keys)-1 {
			c.warnRefused(e, "to decrypt version "+id+" of "+secret)
		}
	}
	return nil
}

// checkParameters checks the SecureStrings of an entry of the rights.
func (c *checker) checkParameters(ctx context.Context, entry string, arn awstypes.ARN, r rights.Set) error {
	path, isPrefix := strings.CutSuffix(strings.TrimPrefix(arn.Resource, "parameter"), rights.AnyBelow)
	isPath := slices.Contains(r.Paths, entry)
	var filters []input
	if !isPrefix {
		filters = append(filters, input{"Key": "Name", "Option": "Equals", "Values": []string{path}})
	}
	if isPrefix || isPath {
		filters = append(filters, input{"Key": "Path", "Option": "Recursive", "Values": []string{path}})
	}
	switch found, err := c.checkSecureStrings(ctx, arn.Region, filters); {
	case err != nil || found || isWithin(path, rights.ReferencePath):
		return err
	case isPath:
		c.warn("there is no parameter at or below %s yet", path)
	case !isPrefix:
		c.note("There is no parameter %[1]s yet. The right covers only that name: for a prefix, write %[1]s/.", path)
	case !slices.Contains(r.Entries(rights.Parameters, rights.Write), entry):
		c.note("No parameter matches %s yet.", c.session.shortName(entry))
	}
	return nil
}

// checkSecureStrings checks the SecureStrings that match any of the filters. It reports whether a parameter of any type
// matches.
func (c *checker) checkSecureStrings(ctx context.Context, region string, filters []input) (found bool, err error) {
	type parameters struct {
		Parameters []struct{ ARN, Type string }
	}
	var secure []string
	for _, filter := range filters {
		in := input{"ParameterFilters": []input{filter}, "MaxResults": 50}
		for page, err := range kmsclient.Pages[parameters](ctx, c.session.InRegion(region), "ssm:DescribeParameters", in) {
			if err != nil {
				return false, err
			}
			for _, p := range page.Parameters {
				found = true
				if p.Type == "SecureString" {
					secure = append(secure, p.ARN)
				}
			}
		}
	}
	return found, c.checkParameterValues(ctx, secure)
}

// checkParameterValues checks the current versions of SecureStrings.
func (c *checker) checkParameterValues(ctx context.Context, arns []string) error {
	for batch := range slices.Chunk(arns, kmsclient.MaxReads) { // so that a failure keeps the earlier findings
		decisions, err := kmsclient.ReadEach(kmsclient.MaxReads, batch, func(arn string) (*admin.ExplainResponse, error) {
			return c.explain(ctx, getParameter, arn, nil)
		})
		if err != nil {
			return err
		}
		for i, arn := range batch {
			key, err := c.checkDecision(ctx, decisions[i], getParameter, arn)
			if err != nil {
				return err
			}
			if key == "" {
				c.warnUnchecked(arn, errOtherAccount)
			}
		}
	}
	return nil
}
