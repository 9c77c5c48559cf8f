package valuecmd

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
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

// warnOfFinalSpace warns of a password that was stored with echo, or pasted with a space. After a JSON object,
// white space is harmless.
func warnOfFinalSpace(std *cli.Streams, value []byte) {
	visible := bytes.TrimRightFunc(value, func(r rune) bool { return unicode.In(r, unicode.White_Space, unicode.Cf) })
	end := value[len(visible):]
	oneLine := utf8.Valid(value) && !bytes.Contains(visible, []byte("\n"))
	switch {
	case len(end) == 0 || !oneLine || isObject(stored{data: value}):
	case isEmpty(end):
		warnf(std, "the value is one line with a final newline, which programs will read as part of it. "+
			"If that is not intended, store it again %s", safetext.ForShell("with printf %s instead of echo", "at the prompt, because PowerShell adds one to pipes and files"))
	default:
		warnf(std, "the value ends with white space, which programs will read as part of it. If that is not intended, store it again without the space")
	}
}

func (c *secretPut) warnIfReserved(std *cli.Streams, field, value string) {
	if systemRules.isReserved(field, value) {
		v := variable{name: field, source: "secret:" + c.Name}
		warnf(std, "%.64s can take over a program, so kmsd run --secret will need --env %s", field, v.binding())
	}
}
