package logincmd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// confirmReplacement asks before another endpoint or principal is lost: the profile may have the only copy of its credential.
func (c *Login) confirmReplacement(ctx context.Context, std *cli.Streams, key aws.Credentials, principal string) error {
	settings, secrets, err := openProfile(std, c.Profile)
	if err != nil {
		return err
	}
	alone := []kmsclient.ProfileFiles{{Credentials: secrets.path}, {Config: settings.path}} // one file may hide the other's key
	for i, f := range []*sharedFile{secrets, settings} {
		old, _ := alone[i].Read(ctx, c.Profile) // an unreadable profile differs in everything
		sameOwner := old.Credentials.AccessKeyID == key.AccessKeyID || (key.SessionToken == "" && c.isRecorded(std, old.Credentials, principal))
		differs := map[string]bool{"endpoint_url": old.BaseEndpoint != c.urls[0], "aws_access_key_id": c.SSO || !sameOwner}
		for _, line := range f.lines {
			ownProcess := line.name == "credential_process" && strings.HasSuffix(old.CredentialProcess, processArguments(old.BaseEndpoint, c.Profile))
			if line.ours && !ownProcess && (differs[line.name] || conflicting.MatchString(line.name)) {
				return c.ask(std, safetext.Line(fmt.Sprintf("The profile %s exists, and will lose its %s in %s. To keep it, name another with --profile.", c.Profile, line.name, f.path)))
			}
		}
	}
	return nil
}

func (c *Login) ask(std *cli.Streams, question string) error {
	terminal, release := c.terminal(std)
	defer release()
	return c.Ask(terminal, question)
}

// terminal returns the streams for a question. If standard input has brought the credential, they read
// from the controlling terminal.
func (c *Login) terminal(std *cli.Streams) (_ *cli.Streams, release func()) {
	if !c.isPiped || !std.ErrOnTerminal() {
		return std, func() {}
	}
	keyboard, err := os.Open(cli.TerminalPath)
	if err != nil {
		return std, func() {}
	}
	terminal := *std
	terminal.In = keyboard
	return &terminal, func() { _ = keyboard.Close() } // it was only read
}

// saveKey first records whose key it is. An interruption therefore leaves no saved key without that record.
func (c *Login) saveKey(std *cli.Streams, ca []byte, key aws.Credentials, principal string) error {
	err := replaceFile(c.ownerFile(std), c.ownerRecord(key, principal), 0o600)
	if err == nil {
		err = c.save(std, ca, key, "")
	}
	if err != nil {
		return fmt.Errorf("saving the profile: %w", err)
	}
	return nil
}

// isRecorded reports whether a login to this cluster has saved a key for a principal.
func (c *Login) isRecorded(std *cli.Streams, key aws.Credentials, principal string) bool {
	record, _ := bounded.ReadFile(c.ownerFile(std), bounded.DefaultLimit) // stored data may have none
	return string(record) == string(c.ownerRecord(key, principal))
}

func (c *Login) ownerRecord(key aws.Credentials, principal string) []byte {
	return fmt.Appendln(nil, c.urls[0], principal, key.AccessKeyID)
}

func (c *Login) ownerFile(std *cli.Streams) string {
	return filepath.Join(kmsclient.FindProfileFiles(std.Getenv).LoginDir(c.Profile), "principal")
}
