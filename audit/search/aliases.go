package search

import "slices"

// A search by alias first looks for the alias's changes in all records, whatever period it asks for.
// Few segments have such events, so the Index remembers which have none, and does not open their files again.

// aliasChanges are the events that can have an alias as a resource.
var aliasChanges = Condition{EventName, []string{"CreateAlias", "UpdateAlias", "DeleteAlias", "DeleteKey", "RestoreBackup"}}

// requiresAliasChange reports whether only aliasChanges can match the condition.
func requiresAliasChange(c Condition) bool {
	isOther := func(name string) bool { return !slices.Contains(aliasChanges.Values, name) }
	return c.Attribute == EventName && !slices.ContainsFunc(c.Values, isOther)
}
