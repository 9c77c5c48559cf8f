package backupcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// RestoreResourceResult is the output of "kmsd restore --resource --json".
type RestoreResourceResult struct {
	ARN string `json:"arn"`
	// Restored counts the values that were added, and Present those that the cluster had.
	Restored int `json:"restored"`
	Present  int `json:"present"`
	// State and TakenNames are those of admin.RestoreValueResponse.
	State      string   `json:"state,omitempty"`
	TakenNames []string `json:"takenNames,omitempty"`
}

// restoreResource restores a secret, parameter or KMIP object, or the versions that it has lost.
func (c *Restore) restoreResource(ctx context.Context, std *cli.Streams, o *opener) error {
	t, err := c.openTransfer(ctx, o, c.File)
	if err != nil {
		return err
	}
	steps, err := c.findResource(t.source.Machine.Snapshot())
	if err != nil {
		return err
	}
	if c.Compromised != "" && steps[0].KMIPObject == nil {
		return cli.Usagef("--compromised applies only to KMIP objects")
	}
	r, err := t.sendSteps(ctx, steps)
	switch {
	case err != nil && r.Restored+r.Present > 0:
		return fmt.Errorf("%w\nThe cluster has %d of the backup's %d versions. Repeat the command to add the others",
			err, r.Restored+r.Present, len(steps))
	case err != nil:
		return err
	case r.Restored == 0:
		return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("%s exists, and has every value that the backup has", r.ARN)}
	case c.JSON:
		return std.JSON(r)
	}
	return c.Done(std, nil, r.summary(&steps[0])...)
}

func (r *RestoreResourceResult) summary(first *fsm.KeptValue) []string {
	lines := []string{r.ARN + " was restored."}
	if first.KMIPObject == nil {
		lines = append(lines, fmt.Sprintf("Versions: %d added, %d already present. Of a resource policy, only the Deny statements are restored. "+
			"Rotation and replicas are not.",
			len(first.History)-r.Present, r.Present))
	}
	if r.State != "" {
		lines = append(lines, "Its state is "+r.State+".")
	}
	for _, name := range r.TakenNames {
		lines = append(lines, fmt.Sprintf("It lacks the name %q, which another object has now.", name))
	}
	return lines
}

// findResource returns the steps for the one resource of the backup that --resource names.
func (c *Restore) findResource(state *fsm.Snapshot) ([]fsm.KeptValue, error) {
	wanted, found := string(c.Resource), map[string][]fsm.KeptValue{}
	for s := range state.EachSecret() {
		if wanted == s.Name || wanted == s.ARN() {
			found[s.ARN()] = state.View().KeptSecret(s)
		}
	}
	for p := range state.EachParameter() {
		if strings.TrimPrefix(wanted, "/") == p.Path || wanted == p.ARN() {
			found[p.ARN()] = state.View().KeptParameter(p)
		}
	}
	named := func(a fsm.KMIPAttribute) bool { return a.Lookup == wanted }
	for o := range state.EachKMIPObject() {
		if wanted == o.ID || wanted == o.ARN() || slices.ContainsFunc(o.Metadata.Attributes, named) {
			found[o.ARN()] = []fsm.KeptValue{{KMIPObject: o}}
		}
	}
	if steps, ok := found[wanted]; ok { // a KMIP name can look like another resource's ARN
		return steps, nil
	}
	arns := slices.Sorted(maps.Keys(found))
	switch _, isARN := awstypes.ParseARN(wanted); {
	case len(arns) == 0 || isARN:
		return nil, fmt.Errorf("%s has no secret, parameter or KMIP object %s: kmsd backup verify --list shows them", c.File, wanted)
	case len(arns) == 1:
		return found[arns[0]], nil
	}
	return nil, &cli.ExitError{Code: cli.ExitUsage, Err: fmt.Errorf("%s matches %d resources in the backup. Specify one by its ARN:\n  %s",
		wanted, len(arns), strings.Join(arns, "\n  "))}
}
