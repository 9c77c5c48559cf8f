package encryptcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
)

func (c *Rewrap) checkForeignKeys(message *envelope.Message) error {
	if i := slices.IndexFunc(message.Keys, envelope.IsForeign); i >= 0 && !c.DropForeignKeys {
		return fmt.Errorf("it has a key of the provider %.200q, which kmsd cannot put back: to lose that key, pass --drop-foreign-keys", message.Keys[i].Provider)
	}
	return nil
}

// otherKeys returns the KMS keys of an unlocked message that a policy does not name, and whether those are all. A
// message's only key is always the one to replace, even if a replica of it has decrypted the message.
func otherKeys(message *envelope.Message, named envelope.Policy, region string) (others []string, areAll bool) {
	kmsKeys := slices.DeleteFunc(slices.Clone(message.Keys), envelope.IsForeign)
	if len(kmsKeys) == 1 {
		return nil, false
	}
	others = named.Unnamed(kmsKeys, region)
	return others, len(others) == len(kmsKeys)
}

// errOnlyReplica is for --keep-other-keys, which would keep the key that the user wants to replace.
func errOnlyReplica(keys []string) error {
	return fmt.Errorf("--from-key names only a replica of one of its keys: %s\nPass the ARN of the one to replace", strings.Join(keys, ", "))
}

// checkOtherKeys refuses to remove one of several KMS keys unless a flag names it. Neither choice can be the
// default: the key may be the file's escrow key, or one that a thief has added.
func (c *Rewrap) checkOtherKeys(message *envelope.Message, newKeys []string, region string) error {
	if c.KeepOtherKeys || c.DropOtherKeys {
		return nil
	}
	others, _ := otherKeys(message, envelope.Policy{Keys: slices.Concat(c.FromKey, newKeys)}, region)
	if len(others) == 0 {
		return nil
	}
	return fmt.Errorf("it would lose keys that no flag names: %s\nTo keep them, %s. To remove them, pass --drop-other-keys",
		strings.Join(others, ", "), c.wayToKeep())
}

// wayToKeep suggests --keep-other-keys only where that flag keeps every key that --from-key does not name.
func (c *Rewrap) wayToKeep() string {
	selectsOnlyByKey := len(c.FromKey) > 0 && len(c.FromAccount) == 0
	if selectsOnlyByKey || c.FromProfile != nil {
		return "pass --keep-other-keys"
	}
	return "add a --key for each"
}
