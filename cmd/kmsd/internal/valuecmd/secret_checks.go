package valuecmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// checkReadable refuses a version that cannot be decrypted, and returns its value. A caller who may not read it
// gets a warning, and no value.
func checkReadable(ctx context.Context, std *cli.Streams, client *kmsclient.Client, name string, v secretVersion) (stored, error) {
	value, err := getVersion(ctx, client, name, v.ID)
	switch kmsclient.Code(err) {
	case "AccessDeniedException":
		std.PrintError(fmt.Errorf("warning: could not check that version %s is readable: %w", safetext.Line(v.ID), err))
		return stored{}, nil
	case "DecryptionFailure":
		return stored{}, fmt.Errorf("nothing was changed, because version %s is unreadable: %w\nMake its key %s usable, "+
			"for example with kmsd key enable, or choose another version with --to", safetext.Line(v.ID), err, strings.Join(v.Keys, " or "))
	}
	return value, err
}

// warnOfReplicas describes a secret after a write, and warns of its failed replicas. It returns nil if it cannot.
func warnOfReplicas(ctx context.Context, std *cli.Streams, client *kmsclient.Client, name string) *secretMetadata {
	secret, err := describeSecret(ctx, client, name)
	if err != nil {
		warnf(std, "could not check for a simultaneous change, or a replica that lacks this version: %w", err)
		return nil
	}
	warnOfFailedReplicas(std, secret)
	return secret
}

// warnOfFailedReplicas warns if a replica is not up to date, which does not fail a write.
func warnOfFailedReplicas(std *cli.Streams, secret *secretMetadata) {
	for _, r := range secret.ReplicationStatus {
		if r.Status == "Failed" {
			warnf(std, "the replica in %s may still serve an old value: %s\nRemove the cause, and run: %s",
				r.Region, safetext.Line(r.StatusMessage), replicateCommand(secret.ARN, r.Region, r.KmsKeyId))
		}
	}
}

func warnf(std *cli.Streams, format string, args ...any) {
	std.PrintError(fmt.Errorf("warning: "+format, args...))
}

// warnIfRunRefuses warns of a field with which a service would not start again. Other programs accept any field.
func (c *oneSecret) warnIfRunRefuses(std *cli.Streams, field, value string) {
	v := variable{name: field, value: value, source: "secret:" + c.Name}
	err := v.check(systemRules)
	if err != nil && looksLikeBase64(field, value) {
		err = errors.New("a field's name looks like the last line of a base64 value")
	}
	if err != nil {
		warnf(std, "kmsd run --secret will refuse this secret, because %w", err)
	}
}

// warnOfAddedFields is warnIfRunRefuses for a whole JSON object. A new one is often not meant for kmsd run.
func (c *secretPut) warnOfAddedFields(std *cli.Streams, current, next stored) {
	if c.EnvFile != nil || typedFields(current) == nil {
		return
	}
	fields := fieldTexts(next)
	for _, name := range compareSecrets(current, next).Added {
		c.warnIfRunRefuses(std, name, fields[name])
	}
}
