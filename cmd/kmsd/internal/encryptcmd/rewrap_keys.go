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

// checkOtherKeys refuses to remove one of several KMS keys unless a flag names it. Neither choice can be the
// default: the key may be the file's escrow key, or one that a thief has added.
func (c *Rewrap) checkOtherKeys(message *envelope.Message, newKeys []string) error {
	kmsKeys := slices.DeleteFunc(slices.Clone(message.Keys), envelope.IsForeign)
	if c.KeepOtherKeys || c.DropOtherKeys || len(kmsKeys) == 1 {
		return nil
	}
	others := envelope.Policy{Keys: slices.Concat(c.FromKey, newKeys)}.Excluded(kmsKeys)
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
