package keycmd

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

func oneCall(operation string, k *admin.InventoryKey) []updateStep {
	return []updateStep{{action: "kms:" + operation, in: input{"KeyId": k.KeyARN}}}
}

func isPendingDeletion(k *admin.InventoryKey) bool { return strings.HasSuffix(k.State, "Deletion") }

func stateOf(k *admin.InventoryKey) string { return strings.ToLower(cli.KeyWord(k.State)) }

func inLastDay(t time.Time) bool { return time.Since(t) < 24*time.Hour }

func countKeys(keys []*admin.InventoryKey, matches func(*admin.InventoryKey) bool) (n int) {
	for _, k := range keys {
		if matches(k) {
			n++
		}
	}
	return n
}

// disableAll leaves out the keys that are already stopped, so that its list undoes only this run.
var disableAll = pluralChange{
	verb: "disable", done: "Disabled", listsKeys: true,
	command: func(argument string) safetext.Command { return keyCommand("disable", argument) },
	plan: func(k *admin.InventoryKey) ([]updateStep, string) {
		switch {
		case k.State == "Disabled" || isPendingDeletion(k):
			return nil, ""
		case k.KeyManager == "AWS":
			return nil, "AWS managed"
		case k.State == "PendingImport":
			return nil, stateOf(k)
		}
		return oneCall("DisableKey", k), ""
	},
	warn: func(keys []*admin.InventoryKey) []string {
		used := countKeys(keys, func(k *admin.InventoryKey) bool { return inLastDay(k.LastUsed) })
		lines := []string{"Nothing can use them until they are enabled. Used in the last 24 hours: " + strconv.Itoa(used) + "."}
		lines = counted(lines, "Keys whose last use you may not read", countKeys(keys, func(k *admin.InventoryKey) bool {
			return slices.Contains(k.Denied, "kms:GetKeyLastUsage")
		}))
		return counted(lines, "Keys that stop only in their own Region", countKeys(keys, func(k *admin.InventoryKey) bool { return k.MultiRegion }))
	},
}

var enableAll = pluralChange{
	verb: "enable", done: "Enabled",
	plan: func(k *admin.InventoryKey) ([]updateStep, string) {
		switch {
		case k.State == "Enabled":
			return nil, ""
		case isPendingDeletion(k):
			return nil, stateOf(k)
		}
		return oneCall("EnableKey", k), ""
	},
}

var undeleteAll = pluralChange{
	verb: "undelete", done: "Undeleted",
	plan: func(k *admin.InventoryKey) ([]updateStep, string) {
		if !isPendingDeletion(k) {
			return nil, ""
		}
		return oneCall("CancelKeyDeletion", k), ""
	},
	warn: func([]*admin.InventoryKey) []string { return []string{"They stay disabled."} },
}
