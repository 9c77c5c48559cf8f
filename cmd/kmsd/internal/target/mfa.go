package target

import (
	"errors"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// hasTwoSides reports whether the selected command can move data from one service to another. Either may be
// AWS, so only these commands ask for an MFA code. Daemons and plugins must never wait for one.
func hasTwoSides(parsed *kong.Context) bool {
	return slices.ContainsFunc(parsed.Selected().Flags, func(f *kong.Flag) bool { return f.Name == "from-profile" })
}

// explainMFA adds the cause and the remedy to the refusal of a profile with mfa_serial. It returns other errors unchanged.
func explainMFA(err error, commandAsks bool) error {
	if !errors.Is(err, kmsclient.ErrNeedsMFA) {
		return err
	}
	const otherProfile = "a profile without mfa_serial, such as one with a session from aws sts assume-role."
	if commandAsks {
		return fmt.Errorf("%w, but there is no terminal to ask for the code, and standard input carries the data\n"+
			"Run the command in a terminal, or use %s", err, otherProfile)
	}
	return fmt.Errorf("%w, but this command does not ask for MFA codes\nUse %s", err, otherProfile)
}
