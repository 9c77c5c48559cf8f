package service

import (
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// conditions supplies the condition keys for one authorization decision (AWS KMS: "AWS KMS
// condition keys"; IAM: "AWS global condition context keys"). It is owned by its Request.
type conditions struct {
	Resource // that the action is on
	r        *Request
	// rule is the operation's rule for the key, or nil.
	rule *keyRule
	// fromParams returns the values of the condition keys that come from the call's parameters.
	fromParams func(key string) []string
	in         any // the parameters

	// grantQuery describes the grant that would allow the call. It is valid once hasQuery is set.
	grantQuery fsm.GrantQuery
	hasQuery   bool
	// pairs indexes a large encryption context by case-folded name.
	pairs map[string][]fsm.ContextPair
	// cache holds values once there have been cacheAfter lookups.
	cache   map[string][]string
	lookups int
}

// cacheAfter is the number of lookups after which values are cached. Most decisions need fewer, and
// look up each value only once.
const cacheAfter = 8

// Values returns the values of a condition key, whose name is in lower case.
func (c *conditions) Values(name string) ([]string, bool) {
	if c.r.simulated != nil {
		return c.r.simulated.values(c, name)
	}
	if p := c.r.permission; p != nil {
		p.memo.lookedUp(name)
	}
	values, ok := c.cache[name]
	if !ok {
		values = c.values(name)
		c.cacheValues(name, values)
	}
	return values, len(values) > 0
}

func (c *conditions) cacheValues(name string, values []string) {
	c.lookups++
	if c.lookups < cacheAfter {
		return
	}
	if c.cache == nil {
		c.cache = map[string][]string{}
	}
	c.cache[name] = values
}

// query describes the grant that would allow the call. Its Context is the call's encryption
// context.
func (c *conditions) query() *fsm.GrantQuery {
	if !c.hasQuery && c.rule != nil && c.rule.granted != nil {
		c.grantQuery = c.rule.granted(c.in)
	}
	c.hasQuery = true
	return &c.grantQuery
}

func (c *conditions) values(name string) []string {
	switch name {
	case groupIDsKey:
		return c.r.groupIDs()
	case accessKeyFlag:
		return c.r.signedByAccessKey(c.ARN)
	case appShareFlag:
		if c.key != nil { // elsewhere, the claims of a token are parameters too
			return c.fromParams(name)
		}
		return nil
	}
	service, rest, _ := strings.Cut(name, ":")
	switch service {
	case "aws":
		if tag, ok := strings.CutPrefix(rest, "resourcetag/"); ok {
			return c.resourceTag(tag)
		}
		if v := c.fromParams(name); v != nil {
			return v
		}
		if c.r.anyCircumstances && slices.Contains(circumstanceKeys, rest) {
			return iam.Unknowable
		}
		if rest == "requestedregion" && c.region != "" {
			return []string{c.region}
		}
		return c.r.global(rest)
	case "sts":
		return c.fromParams(name)
	case "kms":
		if name, ok := strings.CutPrefix(rest, attestationPrefix); ok {
			return c.r.attestation(name)
		}
		if strings.HasPrefix(rest, "encryptioncontext") {
			return c.encryptionContext(rest)
		}
		switch v := c.fromParams(name); {
		case v != nil && rest == "grantisforawsresource":
			return []string{strconv.FormatBool(c.r.Principal.IsService())}
		case len(v) == 1 && (rest == "granteeprincipal" || rest == "retiringprincipal"):
			return []string{displayPrincipal(c.r.View, v[0])} // a unique ID must not evade a Deny that names the ARN
		case v != nil:
			return v
		case rest == "viaservice" && c.r.parent != nil:
			return []string{c.r.ViaService()}
		case rest == "viaservice" && c.r.Principal.IsService() && (c.key != nil || c.r.op.CallerAccount):
			return []string{c.r.Principal.Service.Via()}
		case rest == "calleraccount" && (c.key != nil || c.r.op.CallerAccount):
			return []string{c.r.Principal.Account}
		case c.key != nil:
			return c.ofKey(rest)
		}
	case iamService, c.service():
		return c.ofService(service, name)
	default:
		if c.r.Principal.Web != nil {
			return c.ofProvider(name)
		}
	}
	return nil
}

// circumstanceKeys are the global keys that can differ between the attempts of one call.
var circumstanceKeys = []string{"currenttime", "epochtime", "sourceip", "securetransport", "useragent", "referer"}

// appShareFlag is true if a call changes a key's policy only by sharing the key with applications.
const appShareFlag = "kmsd:appshare"

func (c *conditions) changesKeyPolicy() bool { return c.rule != nil && c.rule.Action == putKeyPolicy }

// ofService returns the values of a service's own condition key. They come from the parameters, or
// from the resource if it belongs to that service.
func (c *conditions) ofService(service, name string) []string {
	if v := c.fromParams(name); v != nil || service != c.service() {
		return v
	}
	if tag, ok := strings.CutPrefix(name[len(service):], ":resourcetag/"); ok {
		return c.resourceTag(tag)
	}
	if c.Requested != nil {
		if v := c.Requested(name); v != nil {
			return v
		}
	}
	if c.Conditions == nil {
		return nil
	}
	return c.Conditions(name)
}

// ofKey returns the values that depend on the key, and on how the call named it.
func (c *conditions) ofKey(name string) []string {
	k := c.key.Key
	switch name {
	case "keyspec", "customermasterkeyspec":
		return []string{string(k.Spec)}
	case "keyusage", "customermasterkeyusage":
		return []string{string(k.Usage)}
	case "keyorigin":
		return []string{string(k.Origin)}
	case "multiregion":
		return []string{strconv.FormatBool(k.MultiRegion)}
	case "multiregionkeytype":
		return multiRegionType(k)
	case "requestalias":
		if c.rule != nil && c.rule.Aliases && !c.r.op.hasAlias {
			return optionalValue(c.key.Alias)
		}
	case "resourcealiases":
		if c.key.planned != nil {
			return []string{c.key.Alias}
		}
		if c.rule == nil || c.rule.retires == nil {
			return c.r.aliasesOf(k)
		}
	case "reencryptonsamekey":
		return c.r.onSameKey(c.in)
	case "trailingdayswithoutkeyusage":
		if c.rule != nil && c.rule.DaysUnused {
			return c.r.daysUnused(k)
		}
	}
	return nil
}

// multiRegionType is kms:MultiRegionKeyType; keys of a single Region have none.
func multiRegionType(k *fsm.Key) []string {
	switch {
	case !k.MultiRegion:
		return nil
	case k.Replica:
		return []string{"REPLICA"}
	}
	return []string{"PRIMARY"}
}

// maxConditionAliases is the number of aliases of a key that conditions can see. If a key has more,
// conditions on kms:ResourceAliases fail closed (AWS: "Alias authorization").
const maxConditionAliases = 50

func (r *Request) aliasesOf(k *fsm.Key) []string {
	list, more := r.View.ListKeyAliases(k.Account, k.Region, k.ID, "", maxConditionAliases)
	if more {
		return iam.Unknowable
	}
	names := make([]string, len(list))
	for i, a := range list {
		names[i] = a.Name
	}
	return names
}

// onSameKey returns kms:ReEncryptOnSameKey: whether a call with two keys, the first of them named
// by a ciphertext, names the same key twice.
func (r *Request) onSameKey(in any) []string {
	if len(r.op.keys) != 2 || r.op.keys[0].blob == nil {
		return nil
	}
	from, err := r.key(0, in)
	if err != nil || from.Key == nil {
		return nil
	}
	to, err := r.key(1, in)
	if err != nil || to.Key == nil {
		return nil
	}
	return []string{strconv.FormatBool(*from.Key == *to.Key)}
}

const dayMillis = 24 * 60 * 60 * 1000

// daysUnused returns the whole days since the key's last use, or since its creation.
func (r *Request) daysUnused(k *fsm.Key) []string {
	since := k.Created
	if u := r.LastUsage(k); u != nil {
		since = max(since, u.Time)
	}
	return []string{strconv.FormatInt(max(0, r.Now-since)/dayMillis, 10)}
}

// fewPairs is the largest encryption context that is searched pair by pair for each
// condition. A larger one is put into a map first.
const fewPairs = 16

// encryptionContext returns the values of kms:EncryptionContextKeys or of
// kms:EncryptionContext:<name>.
func (c *conditions) encryptionContext(key string) (values []string) {
	pairs := c.query().Context
	if c.key != nil && c.key.Grant != nil { // the grant that the call retires
		pairs = c.key.Grant.Context
	}
	name, one := strings.CutPrefix(key, "encryptioncontext:")
	switch {
	case key == "encryptioncontextkeys":
		for i := range pairs {
			values = append(values, pairs[i].Name)
		}
		return values
	case !one:
		return nil
	case len(pairs) <= fewPairs:
		return pairNamed(pairs, name)
	case c.pairs == nil:
		c.pairs = make(map[string][]fsm.ContextPair, len(pairs))
		for _, p := range pairs {
			folded := fold(p.Name)
			c.pairs[folded] = append(c.pairs[folded], p)
		}
	}
	return pairNamed(c.pairs[fold(name)], name)
}

// resourceTag returns the values of a tag of the resource. A key's tags are a separate record, which
// enters the read set only if a policy tests them.
func (c *conditions) resourceTag(name string) []string {
	switch {
	case c.key == nil:
		return tagNamed(c.Tags, name)
	case c.key.NewTags != nil:
		return tagNamed(c.key.NewTags, name)
	case c.r.permission != nil:
		return tagNamed(c.r.permission.block.Tags(c.r.permission.at), name)
	}
	return tagNamed(c.r.View.Tags(c.key.Region, c.key.ID), name)
}

// global returns the values of a global condition key, named without "aws:".
func (r *Request) global(name string) []string {
	p := &r.Principal
	if p.IsService() {
		if values, decided := serviceKey(p.Service, name); decided {
			return values
		}
	}
	if p.Web != nil && name == "federatedprovider" && !p.Web.IsSAML() {
		return []string{p.Web.Provider}
	}
	if p.IsExternalIdentity() && !callerIndependentKeys[name] {
		return providerUserKey(p, name)
	}
	if tag, ok := strings.CutPrefix(name, "principaltag/"); ok {
		return r.principalTag(tag)
	}
	if isTemporary(p) {
		switch name {
		case "tokenissuetime":
			return []string{time.UnixMilli(p.Session.Issued).UTC().Format(time.RFC3339)}
		case "multifactorauthpresent":
			return []string{"false"}
		case "sourceidentity":
			return optionalValue(p.Session.SourceIdentity)
		}
	}
	switch name {
	case "principalarn":
		return []string{p.PolicyARN()}
	case "principalaccount":
		return []string{p.Account}
	case "principaltype":
		return principalTypes[p.Type]
	case "userid":
		if p.Type != awstypes.PrincipalKeyStore { // a key store could be named like a user's ID
			return []string{p.UniqueID}
		}
	case "username":
		if p.Type == awstypes.PrincipalUser {
			return []string{p.Name()}
		}
	case "principalisawsservice":
		return []string{"false"}
	case "viaawsservice":
		return []string{strconv.FormatBool(r.calledVia() != nil)}
	case "calledvia", "calledviafirst", "calledvialast":
		return calledViaKey(name, r.calledVia())
	case "sourceip":
		return optionalValue(r.Source.IP)
	case "useragent":
		return headerValue(r.Source.UserAgent)
	case "referer":
		return headerValue(r.Source.Referer)
	case "securetransport":
		return []string{strconv.FormatBool(r.Source.TLSVersion != "")}
	case "currenttime":
		return []string{time.UnixMilli(r.Now).UTC().Format(time.RFC3339)}
	case "epochtime":
		return []string{strconv.FormatInt(r.Now/1000, 10)}
	case "requestedregion":
		return optionalValue(r.Region)
	case "resourceaccount":
		if r.authzRequest.Resource != "*" {
			return []string{r.authzRequest.Account}
		}
	}
	return nil
}

// principalTag returns the values of a tag of the caller. A session tag overrides the role's tag.
func (r *Request) principalTag(name string) []string {
	if r.Principal.Session != nil {
		if own := r.sessionTagNamed(name); len(own) > 0 {
			return own
		}
	}
	return tagNamed(r.tags, name)
}

var principalTypes = map[awstypes.PrincipalType][]string{
	awstypes.PrincipalRoot: {"Account"}, awstypes.PrincipalUser: {"User"}, awstypes.PrincipalAssumedRole: {"AssumedRole"},
	awstypes.PrincipalFederated: {"FederatedUser"},
}

func optionalValue(s string) []string {
	if s == "" {
		return nil
	}
	return []string{s}
}

// maxHeaderValue is the longest header that conditions can compare, in bytes (AWS:
// "CloudTrail record contents", userAgent).
const maxHeaderValue = 1024

// headerValue is like optionalValue, for values that clients send in headers. Conditions on a value
// that is too long fail closed.
func headerValue(s string) []string {
	if len(s) > maxHeaderValue {
		return iam.Unknowable
	}
	return optionalValue(strings.ToValidUTF8(s, string(utf8.RuneError)))
}

// noConditions is the lookup function for calls whose parameters supply no condition keys.
func noConditions(string) []string { return nil }
