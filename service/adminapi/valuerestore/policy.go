package valuerestore

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/service"
)

// AddDenials gives a step the Deny statements that its secret or parameter has in the backup. Without them,
// a principal whose identity policy allows the resource could read it as soon as it returns.
func AddDenials(backup *fsm.View, step *fsm.KeptValue) (err error) {
	var hash [32]byte
	switch {
	case step.Secret != nil:
		if s, ok := backup.Secret(step.Secret.Account, step.Secret.Region, step.Secret.Name); ok {
			hash = s.PolicyHash
		}
	case step.Parameter != nil:
		if p, ok := backup.Parameter(step.Parameter.ParameterID); ok {
			hash = p.Share.Hash
		}
	}
	if text, ok := backup.PolicyText(hash); ok {
		step.Policy, err = denials(text)
	}
	return err
}

// denials returns a policy with only its Deny statements, or "" if it has none.
func denials(policy string) (string, error) {
	type object = map[string]json.RawMessage // unlike a struct, it matches names exactly
	var document object
	if err := json.Unmarshal([]byte(policy), &document); err != nil {
		return "", err
	}
	list := document["Statement"]
	if len(list) > 0 && list[0] == '{' {
		list = slices.Concat([]byte("["), list, []byte("]"))
	}
	var statements []object
	if err := json.Unmarshal(list, &statements); err != nil {
		return "", err
	}
	statements = slices.DeleteFunc(statements, func(s object) bool {
		var effect string
		return json.Unmarshal(s["Effect"], &effect) != nil || !strings.EqualFold(effect, "Deny")
	})
	if len(statements) == 0 {
		return "", nil
	}
	kept := map[string]any{"Statement": statements}
	if version, ok := document["Version"]; ok {
		kept["Version"] = version
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // the policy must not grow
	err := encoder.Encode(kept)
	return strings.TrimSpace(text.String()), err
}

// maxPolicy is the size of the largest policy that the state accepts, in bytes.
const maxPolicy = 32 << 10

// preparePolicy reduces a step's policy to its Deny statements, whatever the caller has sent.
func preparePolicy(view *fsm.View, kept *fsm.KeptValue) error {
	kept.PolicyID = ""
	if existing, _ := view.CheckKeptValue(kept); existing || kept.Policy == "" {
		kept.Policy = ""
		return nil
	}
	text, err := denials(kept.Policy)
	if err == nil && text != "" {
		_, err = iam.Parse(text, iam.ResourcePolicy)
	}
	switch {
	case err != nil, len(text) > maxPolicy:
		return errNotOfBackup
	case text != "" && kept.Parameter != nil:
		kept.PolicyID = service.NewUUID()
	}
	kept.Policy = text
	return nil
}
