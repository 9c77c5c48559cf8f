package logincmd

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/invitation"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// A swap replaces a user's access key by one that only the profile has. Repeating it completes an interrupted one.
type swap struct {
	*Login
	std  *cli.Streams
	ca   []byte
	user string // an ARN
	old  aws.Credentials
}

// withInvitation accepts an invitation, and returns the ARN of its user.
func (c *Login) withInvitation(ctx context.Context, std *cli.Streams, ca []byte) (principal string, err error) {
	i := c.invitation
	s := &swap{c, std, ca, i.User, aws.Credentials{AccessKeyID: i.AccessKeyID, SecretAccessKey: i.SecretAccessKey}}
	if saved, ok := s.savedReplacement(ctx); ok {
		return s.user, s.locked(ctx, func() error { return s.saveAndFinish(ctx, saved) })
	}
	caller, err := c.identify(ctx, std, ca, s.old)
	switch {
	case kmsclient.Code(err) == "InvalidClientTokenId":
		return "", fmt.Errorf("%w\nThe invitation was used or replaced, or is for another cluster. If you did not use it, tell your administrator", err)
	case err != nil:
		return "", err
	case caller.Arn != s.user:
		return "", cli.Usagef("the invitation was changed: its access key is that of %s", caller.Arn)
	}
	return s.user, s.run(ctx)
}

// savedReplacement returns the profile's access key if an earlier acceptance has saved it, and it works.
func (s *swap) savedReplacement(ctx context.Context) (aws.Credentials, bool) {
	profile, err := kmsclient.FindProfileFiles(s.std.Getenv).Read(ctx, s.Profile)
	saved := profile.Credentials
	if err != nil || profile.BaseEndpoint != s.urls[0] || saved.AccessKeyID == s.old.AccessKeyID || !s.isRecorded(s.std, saved, s.user) {
		return saved, false
	}
	caller, err := s.identify(ctx, s.std, s.ca, saved)
	return saved, err == nil && caller.Arn == s.user
}

// withNewKey is kmsd login --rotate.
func (c *Login) withNewKey(ctx context.Context, std *cli.Streams, ca []byte) (principal string, err error) {
	caller, err := c.identify(ctx, std, ca, c.saved)
	if err != nil {
		return "", err
	}
	arn, _ := awstypes.ParseARN(caller.Arn)
	switch userPath, isUser := strings.CutPrefix(arn.Resource, "user"); {
	case !isUser || c.saved.SessionToken != "":
		return "", cli.Usagef("--rotate replaces only a person's own access key, and the profile is that of %s", caller.Arn)
	case strings.HasPrefix(userPath, awstypes.AppPath):
		return "", cli.Usagef("the profile is that of an application: use %s", safetext.NewCommand("kmsd app rotate", path.Base(caller.Arn)))
	}
	s := &swap{c, std, ca, caller.Arn, c.saved}
	return s.user, s.run(ctx)
}

// run asks every question before it changes anything.
func (s *swap) run(ctx context.Context) error {
	client, err := s.client(ctx, s.std, s.ca, s.old)
	if err != nil {
		return err
	}
	others, err := s.confirmOtherKeys(ctx, client)
	if err != nil {
		return s.explainDenial(err)
	}
	if err := s.confirmReplacement(ctx, s.std, s.old, s.user); err != nil {
		return err
	}
	return s.locked(ctx, func() error { return s.replace(ctx, client, others) })
}

func (s *swap) locked(ctx context.Context, change func() error) error {
	return s.explainDenial(cacheOf(s.std, s.Profile).locked(ctx, change))
}

// confirmOtherKeys returns the user's other access key, if any, whose place the new one needs.
func (s *swap) confirmOtherKeys(ctx context.Context, client *kmsclient.Client) (others []string, err error) {
	var list struct {
		IDs []string `xml:"AccessKeyMetadata>member>AccessKeyId"`
	}
	if err := client.Call(ctx, "iam:ListAccessKeys", s.aboutUser(kmsclient.Input{}), &list); err != nil {
		return nil, err
	}
	for _, id := range list.IDs {
		if id == s.old.AccessKeyID {
			continue
		}
		if s.invitation != nil {
			fmt.Fprintf(s.std.Err, "kmsd: warning: the invitation was used to create the access key %s. Unless an interrupted login of yours did that, tell your administrator.\n", safetext.Line(id))
		}
		if err := s.confirmIfUsed(ctx, client, id); err != nil {
			return nil, err
		}
		others = append(others, id)
	}
	return others, nil
}

func (s *swap) confirmIfUsed(ctx context.Context, client *kmsclient.Client, id string) error {
	var out struct {
		LastUsed time.Time `xml:"AccessKeyLastUsed>LastUsedDate"`
	}
	err := client.Call(ctx, "iam:GetAccessKeyLastUsed", kmsclient.Input{"AccessKeyId": id}, &out)
	if err != nil || out.LastUsed.IsZero() {
		return err
	}
	return s.ask(s.std, fmt.Sprintf("This also deletes your other access key %s, which was last used at %s.", id, out.LastUsed.Format(time.RFC3339)))
}

func (s *swap) replace(ctx context.Context, client *kmsclient.Client, others []string) error {
	for _, id := range others {
		if err := s.deleteKey(ctx, client, id); err != nil {
			return err
		}
	}
	var created struct {
		ID     string `xml:"AccessKey>AccessKeyId"`
		Secret string `xml:"AccessKey>SecretAccessKey"`
	}
	if err := client.Call(ctx, "iam:CreateAccessKey", s.aboutUser(kmsclient.Input{}), &created); err != nil {
		return fmt.Errorf("%w\nYour access key is unchanged. Repeat the command", err)
	}
	return s.saveAndFinish(ctx, aws.Credentials{AccessKeyID: created.ID, SecretAccessKey: created.Secret})
}

// saveAndFinish saves the new key before it deletes the old one, so that one of them is always at hand. It signs
// with the new key: of two concurrent swaps, one has deleted the other's, so only one succeeds.
func (s *swap) saveAndFinish(ctx context.Context, key aws.Credentials) error {
	if err := s.saveKey(s.std, s.ca, key, s.user); err != nil {
		return fmt.Errorf("%w\nYour access key is unchanged. Repeat the command", err)
	}
	client, err := s.client(ctx, s.std, s.ca, key)
	if err != nil {
		return err
	}
	if err := s.deleteKey(ctx, client, s.old.AccessKeyID); err != nil {
		return fmt.Errorf("%w\nThe new access key is saved, but the old one may still work. Repeat the command", err)
	}
	err = client.Call(ctx, "iam:UntagUser", s.aboutUser(kmsclient.Input{"TagKeys": []string{invitation.Tag}}), nil)
	neverInvited := s.invitation == nil && kmsclient.CauseOf(err) == kmsclient.AccessDenied
	if err != nil && !neverInvited {
		return fmt.Errorf("%w\nThe new access key is saved, but would expire with an invitation. Repeat the command", err)
	}
	return nil
}

func (s *swap) deleteKey(ctx context.Context, client *kmsclient.Client, id string) error {
	err := client.Call(ctx, "iam:DeleteAccessKey", s.aboutUser(kmsclient.Input{"AccessKeyId": id}), nil)
	if kmsclient.Code(err) == "NoSuchEntity" {
		return nil
	}
	return err
}

func (s *swap) aboutUser(in kmsclient.Input) kmsclient.Input {
	in["UserName"] = path.Base(s.user)
	return in
}

// explainDenial replaces a denial by what to ask an administrator.
func (s *swap) explainDenial(err error) error {
	if kmsclient.CauseOf(err) != kmsclient.AccessDenied {
		return err
	}
	command := safetext.NewCommand("kmsd user rotate", path.Base(s.user))
	switch {
	case s.invitation == nil:
		err = fmt.Errorf("you may not replace your own access key. Ask an administrator to run: %s", command.Trusted("--invite"))
	case time.Now().After(s.invitation.Expires):
		err = fmt.Errorf("the invitation has expired. Ask an administrator to run: %s", command.Trusted("--invite"))
	default:
		err = fmt.Errorf("the cluster does not let you accept the invitation. Ask an administrator to run: %s", command)
	}
	return &cli.ExitError{Code: cli.ExitRefused, Err: err}
}
