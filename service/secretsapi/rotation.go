package secretsapi

import (
	"cmp"
	"context"
	"strconv"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/secretsapi/internal/rotation/schedule"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var (
	errNoFunction      = invalidRequest("No Lambda rotation function ARN is associated with this secret.")
	errRotationPending = invalidRequest("A previous rotation isn't complete. That rotation will be reattempted.")
	// errCannotInvoke does not reveal whether the function exists for other accounts.
	errCannotInvoke = &awstypes.Error{
		Code: awstypes.CodeAccessDenied,
		Message: "Secrets Manager cannot invoke the specified Lambda function. " +
			"Ensure that the operator's setting rotation.functions lists the function for this account.",
	}
)

var rotateSecretOp = onSecret("RotateSecret", ownQuota,
	func(in *wire.RotateSecretRequest) string { return in.SecretId },
	service.Op[wire.RotateSecretRequest, wire.RotateSecretResponse]{
		Once:       true,
		Conditions: rotateConditions,
		Check:      checkRotate,
		Params:     rotateParams,
		Write:      rotateSecret,
		Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.RotateSecretResponse, error) {
			out := new(wire.RotateSecretResponse)
			out.ARN, out.Name, out.VersionId = applied(r, once)
			return out, nil
		},
	})

func rotatesNow(in *wire.RotateSecretRequest) bool {
	return in.RotateImmediately == nil || *in.RotateImmediately
}

func rotateConditions(in *wire.RotateSecretRequest, key string) []string {
	switch key {
	case "secretsmanager:rotationlambdaarn":
		if in.RotationLambdaARN != nil {
			return []string{withoutField(*in.RotationLambdaARN)}
		}
	case "secretsmanager:rotateimmediately":
		return []string{strconv.FormatBool(rotatesNow(in))}
	case "secretsmanager:modifyrotationrules":
		return []string{strconv.FormatBool(in.RotationRules != nil)}
	}
	return nil
}

func rotateParams(in *wire.RotateSecretRequest, p *audit.Params) {
	p.OptString("clientRequestToken", in.ClientRequestToken)
	p.OptString("rotationLambdaARN", in.RotationLambdaARN)
	p.OptBool("rotateImmediately", in.RotateImmediately)
	if rules := in.RotationRules; rules != nil {
		p.Object("rotationRules", func(p *audit.Params) {
			audit.OptInt(p, "automaticallyAfterDays", rules.AutomaticallyAfterDays)
			p.OptString("scheduleExpression", rules.ScheduleExpression)
			p.OptString("duration", rules.Duration)
		})
	}
}

func checkRotate(in *wire.RotateSecretRequest) error {
	if len(in.ExternalSecretRotationMetadata) > 0 || in.ExternalSecretRotationRoleArn != nil {
		return invalidParameter("Managed external secrets are not supported.")
	}
	if text := value(in.RotationLambdaARN); text != "" {
		if arn, ok := awstypes.ParseARN(text); !ok || arn.Service != "lambda" {
			return invalidParameter("RotationLambdaARN must be the ARN of a Lambda function.")
		}
	}
	if in.RotationRules == nil {
		return nil
	}
	if _, err := schedule.Parse(rulesOf(in.RotationRules)); err != nil {
		return invalidParameter("Invalid rotation rules: " + err.Error() + ".")
	}
	return nil
}

func rulesOf(in *wire.RotationRulesType) schedule.Rules {
	return schedule.Rules{
		AfterDays: value(in.AutomaticallyAfterDays), Expression: value(in.ScheduleExpression), Duration: value(in.Duration),
	}
}

func rotateSecret(ctx context.Context, r *service.Request, in *wire.RotateSecretRequest) (fsm.Args, *wire.RotateSecretResponse, error) {
	c, err := changeOf(r)
	if err != nil {
		return nil, nil, err
	}
	defer c.wipe()
	c.VersionID = versionID(in.ClientRequestToken)
	if err := c.configureRotation(ctx, in); err != nil {
		return nil, nil, err
	}
	if err := c.requestRotation(ctx, !rotatesNow(in)); err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String("versionId", c.VersionID)
	args, err := c.finish(ctx)
	return args, &wire.RotateSecretResponse{ARN: &r.Resource.ARN, Name: &c.Secret.Name, VersionId: &c.VersionID}, err
}

// configureRotation turns rotation on, with the function and the rules that the call gives or the
// secret has.
func (c *change) configureRotation(ctx context.Context, in *wire.RotateSecretRequest) (err error) {
	rotation := editRotation(&c.Secret)
	rotation.Enabled, rotation.FunctionARN = true, cmp.Or(value(in.RotationLambdaARN), rotation.FunctionARN)
	if in.RotationRules != nil {
		rules := rulesOf(in.RotationRules)
		rotation.AfterDays, rotation.Schedule, rotation.Duration = int64(rules.AfterDays), rules.Expression, rules.Duration
	}
	if rotation.FunctionARN == "" {
		return errNoFunction
	}
	if err := c.r.AuthorizeAlso("lambda:InvokeFunction", withoutField(rotation.FunctionARN), nil); err != nil {
		return err
	}
	if usesBuiltIn(&c.Secret) {
		rotation.Caller, err = c.delegateToBuiltIn(ctx)
		return err
	}
	rotation.Caller = nil
	for _, account := range []string{c.Secret.Account, c.r.Principal.Account} {
		if _, ok := c.r.View.Config().RotationFunctions.For(account, rotation.FunctionARN); !ok {
			return errCannotInvoke
		}
	}
	if err := checkMayCallEndpoints(c.r.View); err != nil {
		return invalidRequest("The secret cannot be rotated: " + err.Error() + ".")
	}
	return nil
}

// requestRotation makes a rotation or a test due now. The token of an unfinished rotation resumes it,
// and that of the latest finished one starts nothing.
func (c *change) requestRotation(ctx context.Context, test bool) error {
	s, id := &c.Secret, c.VersionID
	rotation, unfinished := s.Rotation, unfinishedVersion(s)
	_, exists := c.version(id)
	switch {
	case id == rotation.VersionID && exists && id != unfinished:
		if !rotation.Active {
			keepSchedule(rotation, value(c.old.Rotation), c.r.Now)
		}
		return nil
	case unfinished == id && rotation.Test == test:
	case unfinished != "" && !(rotation.Active && rotation.Test && unfinished == rotation.VersionID):
		return errRotationPending
	case exists:
		return invalidRequest("You can't use ClientRequestToken " + id +
			" because that value is already in use for a version of secret " + s.ARN() + ".")
	case test:
		if err := c.copyCurrent(ctx, id); err != nil {
			return err
		}
	}
	s.MoveStage(fsm.StagePending, id)
	if test {
		keepSchedule(rotation, value(c.old.Rotation), c.r.Now)
	} else {
		scheduleNext(rotation, c.r.Now)
	}
	rotation.VersionID, rotation.Active, rotation.Test = id, true, test
	rotation.Start, rotation.Failures, rotation.Failure = service.Immediately, 0, ""
	return nil
}

// copyCurrent adds a version with the current value, if there is one, for the function to test.
func (c *change) copyCurrent(ctx context.Context, id string) error {
	current, ok := c.version(c.old.Holder(fsm.StageCurrent))
	if !ok {
		return nil
	}
	data, err := decrypt(ctx, c.r, c.old, current)
	if err != nil {
		return err
	}
	defer crypto.Wipe(data)
	_, err = c.putValue(ctx, id, plaintext{data: data, binary: current.Binary})
	return err
}

var cancelRotateSecretOp = onSecret("CancelRotateSecret", "RotateSecret",
	func(in *wire.CancelRotateSecretRequest) string { return in.SecretId },
	service.Op[wire.CancelRotateSecretRequest, wire.CancelRotateSecretResponse]{
		Once:  true,
		Write: cancelRotateSecret,
		Repeat: func(r *service.Request, once *fsm.IdempotencyRecord) (*wire.CancelRotateSecretResponse, error) {
			out := new(wire.CancelRotateSecretResponse)
			out.ARN, out.Name, out.VersionId = applied(r, once)
			return out, nil
		},
	})

func cancelRotateSecret(
	_ context.Context, r *service.Request, _ *wire.CancelRotateSecretRequest,
) (fsm.Args, *wire.CancelRotateSecretResponse, error) {
	c, err := changeOf(r)
	if err != nil {
		return nil, nil, err
	}
	c.VersionID, c.Secret.Rotation = unfinishedVersion(c.old), c.old.Rotation.Stopped()
	if old := c.old.Rotation; old != nil && old.Active && old.Test && c.VersionID == old.VersionID {
		c.Secret.MoveStage(fsm.StagePending, "")
		c.VersionID = ""
	}
	return c.command(), &wire.CancelRotateSecretResponse{ARN: &r.Resource.ARN, Name: &c.Secret.Name, VersionId: optional(c.VersionID)}, nil
}
