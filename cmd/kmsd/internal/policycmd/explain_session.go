package policycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/textfile"
	"github.com/kmsd/kmsd/wire/admin"
)

// addSessionAndGrant puts --session-policy and --grant into the request.
func (c *Explain) addSessionAndGrant(ctx context.Context, std *cli.Streams, in *admin.ExplainRequest) error {
	if c.Grant != "" {
		in.GrantID = &c.Grant
	}
	switch {
	case c.SessionPolicy == "":
		return nil
	case c.Who:
		return errors.New("--session-policy is for one principal, and cannot be used with --who")
	}
	data, err := readPolicy(ctx, std, c.SessionPolicy)
	if err != nil {
		return fmt.Errorf("--session-policy: %w", err)
	}
	text, err := textfile.Text(data)
	if err != nil {
		return fmt.Errorf("--session-policy: %w", err)
	}
	in.SessionPolicy = &text
	return nil
}

// omittedInputs describes the inputs of a real call by the principal that the explanation cannot take
// into account. It returns "" if there are none.
func omittedInputs(e *admin.ExplainResponse) string {
	given := slices.ContainsFunc(e.Policies, func(p admin.PolicyResult) bool { return p.Kind == admin.PolicySession })
	switch awstypes.PrincipalType(e.Principal.Type) {
	case awstypes.PrincipalAssumedRole, awstypes.PrincipalService:
		if given {
			return "session tags, which the cluster does not store"
		}
		return "session policies and tags, which the cluster does not store"
	case awstypes.PrincipalFederated:
		return "permissions of the user who created the session, which the cluster does not store"
	case awstypes.PrincipalKeyStore:
		return "the key store's rules about principals, services and Regions"
	}
	return ""
}
