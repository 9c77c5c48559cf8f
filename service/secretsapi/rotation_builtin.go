package secretsapi

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

// builtInName is the name of the function that generates a password. Every account has it in every
// Region.
const builtInName = "kmsd-random-password"

func usesBuiltIn(s *fsm.Secret) bool {
	return s.Rotation.FunctionARN == "arn:aws:lambda:"+s.Region+":"+s.Account+":function:"+builtInName
}

// delegateToBuiltIn checks that the caller may make the built-in function's calls, and returns the
// description of the caller under which it will make them. So the function has no permissions of its
// own that someone could borrow.
func (c *change) delegateToBuiltIn(ctx context.Context) ([]byte, error) {
	for _, operation := range []string{"GetSecretValue", "PutSecretValue", "UpdateSecretVersionStage"} {
		_, err := c.r.Authorize(service.Permission{
			Action: action(operation), ResourceTraits: service.ResourceTraits{Type: secrets, CrossAccount: true},
			Resource: c.r.Resource,
			Conditions: func(key string) []string {
				if key == keyVersionStage && operation != "PutSecretValue" {
					return []string{fsm.StageCurrent}
				}
				return nil
			},
		})
		if err != nil {
			return nil, err
		}
	}
	if err := validateKey(ctx, c.r, c.old); err != nil {
		return nil, err
	}
	return c.r.Delegate()
}

// builtIn is the built-in function. Like any other, it works through the API.
type builtIn struct {
	leader service.Leader
	secret *fsm.Secret
}

// run runs a step. There is no target to set or test, so a test only checks that a new value can be
// derived from the current one.
func (b builtIn) run(ctx context.Context, view *fsm.View, step string) error {
	id := b.secret.Rotation.VersionID
	_, created := view.SecretVersion(b.secret, id)
	switch {
	case step == stepTest && b.secret.Rotation.Test:
		_, err := b.newValue(ctx)
		return err
	case step == stepCreate && !created:
		text, err := b.newValue(ctx)
		if err != nil {
			return err
		}
		in := map[string]any{"ClientRequestToken": id, "SecretString": text, "VersionStages": []string{fsm.StagePending}}
		return b.call(ctx, "PutSecretValue", in, new(struct{}))
	case step == stepFinish:
		in := map[string]any{
			"VersionStage": fsm.StageCurrent, "MoveToVersionId": id, "RemoveFromVersionId": b.secret.Holder(fsm.StageCurrent),
		}
		return b.call(ctx, "UpdateSecretVersionStage", in, new(struct{}))
	}
	return nil
}

// newValue returns the value that replaces the current one.
func (b builtIn) newValue(ctx context.Context) (string, error) {
	password, err := newPassword(&wire.GetRandomPasswordRequest{ExcludePunctuation: new(true)})
	if err != nil || b.secret.Holder(fsm.StageCurrent) == "" {
		return string(password), err
	}
	var current struct{ SecretString *string }
	if err := b.call(ctx, "GetSecretValue", map[string]any{"VersionStage": fsm.StageCurrent}, &current); err != nil {
		return "", err
	}
	if current.SecretString == nil {
		return "", errors.New("the built-in function does not rotate binary secrets")
	}
	return withPassword(*current.SecretString, string(password))
}

var errNoPassword = errors.New(`the secret is JSON, but not an object with the member "password"`)

// withPassword replaces the member "password" of a JSON object and keeps all other bytes. Any other
// text is replaced whole, unless it is a JSON object or array, whose content would be lost.
func withPassword(text, password string) (string, error) {
	trimmed := strings.TrimSpace(text)
	structured := strings.HasPrefix(trimmed, "{") || strings.HasPrefix(trimmed, "[")
	if !structured || !json.Valid([]byte(text)) {
		return password, nil
	}
	var out strings.Builder
	copied, decoder := 0, json.NewDecoder(strings.NewReader(text))
	for open, _ := decoder.Token(); open == json.Delim('{') && decoder.More(); {
		var member json.RawMessage
		name, _ := decoder.Token()
		if decoder.Decode(&member) != nil {
			return "", errNoPassword
		}
		if end := int(decoder.InputOffset()); name == "password" {
			out.WriteString(text[copied:end-len(member)] + `"` + password + `"`)
			copied = end
		}
	}
	if copied == 0 {
		return "", errNoPassword
	}
	return out.String() + text[copied:], nil
}

// call calls an operation on the secret, as the principal that last called RotateSecret.
func (b builtIn) call(ctx context.Context, operation string, in map[string]any, out any) error {
	in["SecretId"] = b.secret.ARN()
	request, _ := json.Marshal(in) // strings always encode
	defer crypto.Wipe(request)
	call := service.Subcall{Service: wire.ServiceName, Operation: operation, Region: b.secret.Region}
	response, err := b.leader.CallAs(ctx, b.secret.Rotation.Caller, call, request)
	defer crypto.Wipe(response)
	if refused, ok := errors.AsType[*kms.Error](err); ok {
		return errors.New(operation + " failed with " + refused.Code + ": " + shorten(refused.Message))
	}
	if err != nil || json.Unmarshal(response, out) != nil {
		return errInternal
	}
	return nil
}
