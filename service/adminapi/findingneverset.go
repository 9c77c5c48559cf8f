package adminapi

import (
	"encoding/json"
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/wire/apis/policynames"
)

// neverSetFindings lists the condition keys of a policy that are never set or never true, once for each statement.
func neverSetFindings(text string) (found []iam.Finding) {
	for i, statement := range rawStatements(text) {
		var elements struct{ Sid string }
		_ = json.Unmarshal(statement, &elements) // a stored policy is well-formed
		listed := map[string]bool{}
		for _, m := range iam.Mentions(`{"Statement":` + string(statement) + `}`) {
			key := strings.ToLower(m.Name)
			if m.IsAction || listed[key] {
				continue
			}
			listed[key] = true
			if warning := policynames.ValueWarning(m.Name); warning != "" {
				found = append(found, iam.Finding{Statement: i + 1, Sid: elements.Sid, Code: "never-set-key", Detail: warning})
			}
		}
	}
	return found
}

// rawStatements returns the text of each statement of a stored policy.
func rawStatements(text string) (list []json.RawMessage) {
	var policy struct{ Statement json.RawMessage }
	if json.Unmarshal([]byte(text), &policy) != nil {
		return nil
	}
	if json.Unmarshal(policy.Statement, &list) != nil {
		return []json.RawMessage{policy.Statement}
	}
	return list
}
