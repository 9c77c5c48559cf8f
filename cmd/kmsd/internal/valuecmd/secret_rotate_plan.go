package valuecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/jsonobject"
)

const (
	builtInFunction = "kmsd-random-password"
	defaultField    = "password"
	passwordLength  = 32
)

// splitFunction separates the built-in function's ARN from its qualifier, which names a field.
func splitFunction(arn string) (function, field string) {
	prefix, qualifier, ok := strings.Cut(arn, ":function:"+builtInFunction+":")
	field, err := url.PathUnescape(qualifier)
	if !ok || err != nil {
		return arn, ""
	}
	return prefix + ":function:" + builtInFunction, field
}

func isBuiltIn(arn string) bool {
	function, _ := splitFunction(arn)
	return strings.HasSuffix(function, ":function:"+builtInFunction)
}

// plan chooses the function and the version, and refuses a rotation that cannot work. It changes nothing.
func (c *secretRotate) plan(ctx context.Context, client *kmsclient.Client, secret *secretMetadata) (*rotation, error) {
	r := &rotation{client: client, name: c.Name, secret: secret, version: cmp.Or(secret.unfinished(), kmsclient.NewToken())}
	r.function, r.field = splitFunction(c.functionARN(secret))
	if c.Field != nil {
		r.field = *c.Field
	}
	if err := r.readAndCheck(ctx); err != nil {
		return nil, err
	}
	if isBuiltIn(r.function) {
		r.function += r.qualifier()
	}
	switch {
	case secret.unfinished() != "" && !r.mayResume(ctx):
		return nil, refusedf("%s has a pending version from another rotation.\nTo end that first: %s", secret.Name, endRotationCommand(c.Name))
	case r.replacesSchedule() && c.Every == nil:
		return nil, refusedf("%s is rotated on a schedule with %q, and a secret has one rotation. Add --every to replace that, "+
			"or change a field once with kmsd secret put --field NAME --generate", secret.Name, secret.RotationLambdaARN)
	}
	return r, nil
}

// mayResume reports whether the pending version belongs to this rotation. The built-in function would
// make any pending value current, including one that a person has stored.
func (r *rotation) mayResume(ctx context.Context) bool {
	if r.function != r.secret.RotationLambdaARN {
		return false
	}
	if !isBuiltIn(r.function) || r.secret.rotationState() == rotationFailed {
		return true
	}
	_, err := getSecret(ctx, r.client, r.secret.ARN, &r.version)
	return r.secret.RotationEnabled && kmsclient.Code(err) == secretNotFound
}

func (c *secretRotate) functionARN(secret *secretMetadata) string {
	name := cmp.Or(secret.RotationLambdaARN, builtInFunction)
	if c.Function != nil {
		name = *c.Function
	}
	if strings.HasPrefix(name, "arn:") {
		return name
	}
	arn, _ := awstypes.ParseARN(secret.ARN)
	return "arn:aws:lambda:" + arn.Region + ":" + arn.Account + ":function:" + name
}

// qualifier returns what selects the field in the built-in function's ARN. It leaves out the default,
// unless the stored ARN has it.
func (r *rotation) qualifier() string {
	wasQualified := r.secret.RotationLambdaARN == r.function+":"+defaultField
	if r.field == "" || (r.field == defaultField && !wasQualified) {
		return ""
	}
	return ":" + url.PathEscape(r.field)
}

func (r *rotation) replacesSchedule() bool {
	return r.secret.hasSchedule() && r.function != r.secret.RotationLambdaARN
}

// readAndCheck reads the current value, and settles the field. An endpoint has its own permissions, so
// its caller need not be able to read.
func (r *rotation) readAndCheck(ctx context.Context) (err error) {
	builtIn := isBuiltIn(r.function)
	r.before, err = getSecret(ctx, r.client, r.secret.ARN, nil)
	code := kmsclient.Code(err)
	if r.field == "" && (code == secretNotFound || (code == "AccessDeniedException" && !builtIn)) {
		return nil
	}
	if err != nil {
		return err
	}
	if builtIn && isObject(r.before) {
		r.field = cmp.Or(r.field, defaultField)
	}
	if err := checkRotatable(r.before, r.field, builtIn); err != nil {
		return refusedf("this rotation cannot work, so nothing was changed: %w", err)
	}
	return nil
}

func checkRotatable(v stored, field string, builtIn bool) error {
	text := strings.TrimSpace(strings.TrimPrefix(string(v.data), "\ufeff"))
	isDocument := strings.Contains(text, "\n") || strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[")
	switch {
	case builtIn && v.binary:
		return errors.New("the built-in function does not rotate binary secrets")
	case builtIn && field == "" && isDocument:
		return errors.New("the value is neither a single password nor a valid JSON object, and the built-in function would replace all of it")
	case field == "":
		return nil
	}
	object, err := v.object()
	if err != nil {
		return err
	}
	old := object.Get(field)
	switch {
	case old == "":
		return fmt.Errorf("the secret has no field %.64q: choose one with --field. It has %s", field, cmp.Or(fieldNames(object), "none"))
	case builtIn && old[0] != '"':
		return fmt.Errorf("the field %.64q is not a string", field)
	case builtIn && len(v.data)-len(old)+len(`""`)+passwordLength > maxSecret:
		return fmt.Errorf("the new value would exceed %d bytes", maxSecret)
	}
	return nil
}

func fieldNames(object *jsonobject.Object) string {
	var names []string
	for _, m := range object.Members {
		names = append(names, m.Name)
	}
	return quoteNames(names)
}
