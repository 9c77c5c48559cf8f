package valuecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

type secretVersion struct {
	ID      string         `json:"versionId"`
	Created kmsclient.Time `json:"createdDate"`
	Labels  []string       `json:"versionStages,omitempty"`
	Keys    []string       `json:"kmsKeyIds"`
	Author  string         `json:"kmsdAuthor,omitempty"`
	// Abandoned is set by markAbandoned.
	Abandoned bool `json:"abandoned,omitempty"`
}

// versionsOf returns a secret's versions, newest first. kmsd lists them in the order in which they were
// stored, which their dates do not show if a clock was wrong.
func versionsOf(ctx context.Context, client *kmsclient.Client, name string) ([]secretVersion, error) {
	in, all := input{"SecretId": name, "IncludeDeprecated": true, "MaxResults": 100}, []secretVersion{}
	for page, err := range kmsclient.Pages[struct{ Versions []secretVersion }](ctx, client, "secretsmanager:ListSecretVersionIds", in) {
		if err != nil {
			return nil, err
		}
		all = append(all, page.Versions...)
	}
	slices.Reverse(all)
	return all, nil
}

// findVersion returns the version with an ID or a label, or the zero value.
func findVersion(versions []secretVersion, name string) secretVersion {
	for _, v := range versions {
		if v.ID == name || slices.Contains(v.Labels, name) {
			return v
		}
	}
	return secretVersion{}
}

// versionAge returns how many versions are newer, or -1 for an unknown ID.
func versionAge(versions []secretVersion, id string) int {
	return slices.IndexFunc(versions, func(v secretVersion) bool { return v.ID == id })
}

type secretHistory struct{ oneSecret }

// Run lists the versions.
func (c *secretHistory) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	versions, err := versionsOf(ctx, client, c.Name)
	if err != nil {
		return err
	}
	markAbandoned(versions)
	rows := [][]string{{"VERSION", "CREATED", "LABELS", "AUTHOR"}}
	for _, v := range versions {
		labels := cmp.Or(strings.Join(v.Labels, ","), "-")
		if v.Abandoned {
			labels += " (draft, or rolled back)"
		}
		rows = append(rows, []string{v.ID, v.Created.String(), labels, cmp.Or(v.Author, "-")})
	}
	return c.List(std, input{"versions": versions}, rows)
}

type secretRollback struct {
	To *string `placeholder:"ID" help:"The version or label to make current. Default: AWSPREVIOUS, if that is older than the current version."`
	oneSecret
}

// Run moves AWSCURRENT. That makes the rejected version AWSPREVIOUS, which a repeated command must not bring back.
func (c *secretRollback) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	versions, err := versionsOf(ctx, client, c.Name)
	if err != nil {
		return err
	}
	wanted := *cmp.Or(c.To, new("AWSPREVIOUS"))
	current, target := findVersion(versions, "AWSCURRENT"), findVersion(versions, wanted)
	switch {
	case target.ID == "":
		return fmt.Errorf("the secret %q has no version %q: see kmsd secret history", c.Name, wanted)
	case c.To == nil && versionAge(versions, target.ID) <= versionAge(versions, current.ID):
		return fmt.Errorf("nothing was changed: %s stays at version %s, because AWSPREVIOUS is newer, as it is after a rollback. "+
			"Choose a version from kmsd secret history with --to", c.Name, current.ID)
	}
	restored, err := checkReadable(ctx, std, client, c.Name, target)
	if err != nil {
		return err
	}
	if target.ID != current.ID {
		in := input{"SecretId": c.Name, "VersionStage": "AWSCURRENT", "MoveToVersionId": target.ID, "RemoveFromVersionId": current.ID}
		if err := client.Call(ctx, "secretsmanager:UpdateSecretVersionStage", in, nil); err != nil {
			return err
		}
	}
	secret := warnOfReplicas(ctx, std, client, c.Name)
	if target.ID != current.ID && restored.Version != "" {
		reportRollback(ctx, std, client, current.ID, c.asAsked(restored), secret)
	}
	return c.Report(std, stored{Name: c.Name, Version: target.ID}, "%s is at version %s of %s.", c.Name, target.ID, target.Created.String())
}
