package valuecmd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

type secretRotate struct {
	Field    *string `xor:"field" placeholder:"NAME" help:"The field that the built-in function replaces, or that an endpoint must change. Default: as before, or at first the field password, or a whole value that has no fields."`
	Function *string `xor:"function" placeholder:"NAME" help:"The name or ARN of a registered endpoint. Default: as before, or at first the built-in kmsd-random-password."`
	Every    *string `xor:"every" placeholder:"PERIOD" help:"Also repeat the rotation at this interval, such as 12h, 30d or 1y. never is the same as --off."`
	Off      bool    `xor:"field,function,every" help:"Turn rotation off instead."`
	Discard  bool    `help:"With --off: give up an endpoint's unfinished version, after you have checked that the database does not use it."`
	cli.Confirmation
	oneSecret
}

// Validate refuses empty flags, which would select a default instead of what was meant.
func (c *secretRotate) Validate() error {
	if (c.Field != nil && *c.Field == "") || (c.Function != nil && *c.Function == "") {
		return errors.New("--field or --function is empty")
	}
	if cli.EndsRotation(c.Every) {
		if c.Field != nil || c.Function != nil {
			return errors.New("--every never turns rotation off, so it takes no --field or --function")
		}
		c.Off = true
		c.Every = nil
	}
	if c.Discard && !c.Off {
		return errors.New("--discard needs --off")
	}
	if c.Every != nil && rotationRules(*c.Every) == nil {
		return errors.New("--every takes days from 1d to 1000d (also as 2w or 1y), hours from 4h to 999h, or never")
	}
	return nil
}

// rotationRules returns nil for an invalid period.
func rotationRules(period string) input {
	if days, ok := cli.ParseDays(period); ok && days >= 1 && days <= 1000 {
		return input{"AutomaticallyAfterDays": days}
	}
	number, inHours := strings.CutSuffix(period, "h")
	hours, _ := strconv.Atoi(number) // an error gives a number that is out of range
	if inHours && hours >= 4 && hours <= 999 {
		return input{"ScheduleExpression": fmt.Sprintf("rate(%d hours)", hours)}
	}
	return nil
}

// Run succeeds only after the new version has become current.
func (c *secretRotate) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	secret, err := describeSecret(ctx, client, c.Name)
	if err != nil {
		return err
	}
	if c.Off {
		return c.turnOff(ctx, std, client, secret)
	}
	r, err := c.plan(ctx, client, secret)
	if err != nil {
		return err
	}
	if r.replacesSchedule() {
		fmt.Fprintf(std.Err, "A secret has one rotation, so this ends the one with %q.\n", secret.RotationLambdaARN)
	}
	if isBuiltIn(r.function) {
		fmt.Fprintln(std.Err, "The built-in function only stores a new random password. It changes no database or other service: for that, use --function.")
		if err := c.AskOnTerminal(std, "Whatever still expects the old value will refuse the new one."); err != nil {
			return err
		}
	}
	if err := r.start(ctx, c.Every); err != nil {
		return err
	}
	after, err := r.wait(ctx, std)
	if err != nil {
		if c.revivesSchedule(secret) {
			warnf(std, "this command has turned the secret's earlier schedule on again.\nTo end it: %s", endRotationCommand(c.Name))
		}
		return err
	}
	warnOfFailedReplicas(std, after)
	return c.finish(ctx, std, r, after)
}

// revivesSchedule reports whether RotateSecret turns on a schedule that the command has not asked for.
func (c *secretRotate) revivesSchedule(before *secretMetadata) bool {
	return c.Every == nil && !before.RotationEnabled && before.RotationRules != nil
}

// finish checks and reports a rotation whose version has become current.
func (c *secretRotate) finish(ctx context.Context, std *cli.Streams, r *rotation, after *secretMetadata) error {
	out := struct {
		stored
		Fields []string       `json:"changedFields,omitempty"`
		Next   kmsclient.Time `json:"nextRotationDate,omitzero"`
	}{Name: after.Name, ARN: after.ARN, Version: r.version, Next: after.NextRotationDate}
	if c.revivesSchedule(r.secret) {
		if err := r.client.Call(ctx, "secretsmanager:CancelRotateSecret", input{"SecretId": after.ARN}, nil); err != nil {
			return failedf("the rotation has ended, but has turned the earlier schedule on again: %w\nTo end it: %s", err, endRotationCommand(c.Name))
		}
		out.Next = kmsclient.Time{}
	}
	var err error
	out.Fields, err = r.verify(ctx)
	if err != nil {
		return err
	}
	what := out.Name
	if len(out.Fields) > 0 {
		what = quoteNames(out.Fields) + " of " + what
	}
	if out.Next.IsZero() {
		return c.Report(std, out, "Rotated %s to version %s. No further rotation is scheduled.", what, out.Version)
	}
	return c.Report(std, out, "Rotated %s to version %s. The next rotation is due by %s.", what, out.Version, out.Next.String())
}

func (c *secretRotate) turnOff(ctx context.Context, std *cli.Streams, client *kmsclient.Client, secret *secretMetadata) error {
	var out secretResponse
	if err := client.Call(ctx, "secretsmanager:CancelRotateSecret", input{"SecretId": secret.ARN}, &out); err != nil {
		return err
	}
	if out.VersionId != "" {
		if err := c.discardPending(ctx, std, client, secret, out.VersionId); err != nil {
			return failedf("rotation is off, but a version is still pending, so repeat the command: %w", err)
		}
	}
	return c.Report(std, stored{Name: out.Name, ARN: out.ARN}, "The rotation of %s is off.", out.Name)
}

// discardPending gives up an unfinished version, unless it may hold the only copy of a password in use.
func (c *secretRotate) discardPending(ctx context.Context, std *cli.Streams, client *kmsclient.Client, secret *secretMetadata, version string) error {
	if !c.Discard && !isBuiltIn(secret.RotationLambdaARN) {
		if _, err := getSecret(ctx, client, secret.ARN, &version); kmsclient.Code(err) != secretNotFound {
			warnf(std, "the pending version stays, because the database may already have its password.\nIf it has, run: %s\nIf not, run: %s",
				versionCommand("rollback", c.Name, "--to", labelPending), endRotationCommand(c.Name).Trusted("--discard"))
			return nil
		}
	}
	return moveLabel(ctx, client, secret.ARN, labelPending, version, "")
}
