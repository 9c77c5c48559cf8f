package envelope

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/arn"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/esdk"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// Policy says which messages may be decrypted. The zero value allows all of format 2.
type Policy struct {
	// Keys are key ARNs, key IDs, aliases or names, and Accounts are account IDs. If either is set, a key must
	// match an entry of one of them. A multi-Region key matches its replicas.
	Keys, Accounts []string
	// Context has the entries that the encryption context must include.
	Context map[string]string
	// Format1 allows messages without key commitment.
	Format1 bool
}

const keyIDPattern = `(mrk-[0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})`

var (
	validKeyID   = lazyre.New(`^` + keyIDPattern + `$`)
	validAlias   = lazyre.New(`^(arn:[a-z0-9-]{1,32}:kms:[a-z0-9-]{1,63}:\d{12}:)?alias/[\w/-]{1,250}$`)
	validAccount = lazyre.New(`^\d{12}$`)
	// validKeyARN accepts any key ID, because compatible services choose their own.
	validKeyARN = lazyre.New(`^arn:[a-z0-9-]{1,32}:kms:[a-z0-9-]{1,63}:\d{12}:key/[\w-]{1,128}$`)
)

// IsAlias reports whether only KMS can tell which key a name means.
func IsAlias(name string) bool { return validAlias.MatchString(kmsclient.KeyID(name)) }

func parseKeyARN(text string) (arn.ARN, bool) {
	key, err := arn.Parse(text)
	return key, err == nil && validKeyARN.MatchString(text)
}

// Check reports an entry that could never match.
func (p Policy) Check() error {
	for _, key := range p.Keys {
		if strings.Contains(key, ",") {
			return fmt.Errorf("%s is a list: repeat the flag for each key", quote(key))
		}
		if !validKeyARN.MatchString(key) && !validKeyID.MatchString(key) && !IsAlias(key) {
			return fmt.Errorf("%s is not a key's name, alias, ID or ARN", quote(key))
		}
	}
	for _, account := range p.Accounts {
		if !validAccount.MatchString(account) {
			return fmt.Errorf("%s is not an account ID of 12 digits", quote(account))
		}
	}
	return nil
}

func (p Policy) checkContext(context map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(p.Context)) {
		value, found := context[key]
		if !found {
			return fmt.Errorf("%w: the file has no entry %s, which must be %s", ErrWrongContext, quote(key), quote(p.Context[key]))
		}
		if value != p.Context[key] {
			return fmt.Errorf("%w: the file's %s is %s, not %s", ErrWrongContext, quote(key), quote(value), quote(p.Context[key]))
		}
	}
	return nil
}

// attempt is one call of Decrypt.
type attempt struct {
	key        arn.ARN
	ciphertext []byte
	writtenIn  string // the Region that the message names
	alias      string // if set, the call names it instead of key, so that KMS refuses another key
}

// plan returns the calls that may unwrap one of the keys, and an error for each allowed key that is
// out of reach. A Region selects a host on AWS, so a call goes only to the configured Region or to
// one that the policy names, never to one that only the message names.
func (p Policy) plan(keys []WrappedKey, region string) (attempts []attempt, unreachable []error) {
	for _, wrapped := range keys {
		key, ok := parseKeyARN(wrapped.Info)
		if wrapped.Provider != ProviderKMS || !ok {
			continue
		}
		targets := p.named(key)
		if len(targets) == 0 && p.allowsAnyRegion(key) {
			local := key
			local.Region = region
			if region == "" || !sameKey(key, local) {
				unreachable = append(unreachable, wrongRegion(key, region))
				continue
			}
			targets = append(targets, local)
		}
		for _, target := range targets {
			attempts = append(attempts, attempt{target, wrapped.Ciphertext, key.Region, ""})
		}
		if len(targets) == 0 {
			attempts = append(attempts, p.throughAliases(key, wrapped.Ciphertext, region)...)
		}
	}
	return attempts, unreachable
}

// throughAliases returns a call for each of the policy's aliases that could name the key.
func (p Policy) throughAliases(key arn.ARN, ciphertext []byte, region string) (attempts []attempt) {
	for _, name := range p.Keys {
		local := key
		if alias, err := arn.Parse(name); err == nil {
			local.Region, local.AccountID = alias.Region, alias.AccountID
		} else {
			local.Region = region
		}
		if IsAlias(name) && sameKey(key, local) {
			attempts = append(attempts, attempt{local, ciphertext, local.Region, kmsclient.KeyID(name)})
		}
	}
	return attempts
}

// passRegion advises a Region from a file's header, where it may begin with a dash.
func passRegion(region string) safetext.Command {
	return safetext.NewCommand("pass").Flag("--region", region)
}

func wrongRegion(key arn.ARN, configured string) error {
	if configured == "" {
		return RegionError{fmt.Errorf("no Region is set: for the key %s, %s or set AWS_REGION", key, passRegion(key.Region))}
	}
	return RegionError{fmt.Errorf("the key %s is outside the configured Region: set the Region to %s, or name the key by its ARN", key, key.Region)}
}

// Unnamed returns the ARNs of the KMS keys for which the policy names neither the key nor its account. Unlike in
// decryption, each replica of a multi-Region key counts separately, and its ID means the one in region. The policy
// must have no aliases.
func (p Policy) Unnamed(keys []WrappedKey, region string) (arns []string) {
	for _, wrapped := range keys {
		key, _ := parseKeyARN(wrapped.Info)
		isRemoteReplica := isMultiRegion(key) && key.Region != region
		byID := !isRemoteReplica && slices.Contains(p.Keys, strings.TrimPrefix(key.Resource, "key/"))
		isNamed := byID || slices.Contains(p.Keys, wrapped.Info) || slices.Contains(p.Accounts, key.AccountID)
		if !IsForeign(wrapped) && !isNamed {
			arns = append(arns, wrapped.Info)
		}
	}
	return arns
}

// IsForeign reports whether a key belongs to a provider that this package cannot encrypt for.
func IsForeign(key WrappedKey) bool {
	return key.Provider != ProviderKMS || !validKeyARN.MatchString(key.Info)
}

// named returns the policy's key ARNs that can decrypt the ciphertexts of key.
func (p Policy) named(key arn.ARN) []arn.ARN {
	var matches []arn.ARN
	for _, text := range p.Keys {
		if allowed, ok := parseKeyARN(text); ok && sameKey(allowed, key) {
			matches = append(matches, allowed)
		}
	}
	return matches
}

// allowsAnyRegion reports whether the policy allows key without naming a Region for it.
func (p Policy) allowsAnyRegion(key arn.ARN) bool {
	unrestricted := len(p.Keys) == 0 && len(p.Accounts) == 0
	id := strings.TrimPrefix(key.Resource, "key/")
	return unrestricted || slices.Contains(p.Accounts, key.AccountID) || slices.Contains(p.Keys, id)
}

func isMultiRegion(key arn.ARN) bool { return strings.HasPrefix(key.Resource, "key/mrk-") }

// sameKey reports whether a and b are one key, or replicas of one multi-Region key.
func sameKey(a, b arn.ARN) bool {
	if isMultiRegion(a) {
		a.Region = b.Region
	}
	return a == b
}

func notAllowed(keys []WrappedKey) error {
	var arns, providers []string
	for _, key := range keys {
		if !IsForeign(key) {
			arns = append(arns, key.Info)
		}
		providers = append(providers, quote(key.Provider))
	}
	if len(arns) == 0 {
		return esdk.Unsupported("it names no KMS key by ARN; its key providers are %s", abridge(providers, ", "))
	}
	return fmt.Errorf("%w: the file names %s", ErrKeyNotAllowed, abridge(arns, ", "))
}

// quote shortens and escapes text from a message for an error.
func quote(text string) string { return fmt.Sprintf("%.200q", text) }
