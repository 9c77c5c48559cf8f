package cli

import (
	"cmp"
	"context"
	"errors"
)

// Confirmation is embedded by the commands that destroy something.
type Confirmation struct {
	Yes bool `help:"Do not ask for confirmation."`
}

// Ask describes what will happen, and returns nil if the operator confirms it.
func (c *Confirmation) Ask(std *Streams, what string) error {
	if c.Yes {
		return nil
	}
	answer, err := std.Prompt(cmp.Or(std.Interrupt, context.Background()), what+"\nContinue? Type yes: ")
	if err != nil {
		return err
	}
	if answer != "yes" {
		return &ExitError{ExitUsage, errors.New("not confirmed, nothing was done: answer yes, or pass --yes")}
	}
	return nil
}

// AskOnTerminal is like Ask, for commands that scripts may run without --yes.
func (c *Confirmation) AskOnTerminal(std *Streams, what string) error {
	if !std.Interactive() {
		return nil
	}
	return c.Ask(std, what)
}

// CheckDays refuses the --days of a deletion as the cluster would, so that nobody confirms it in vain.
func (c *Confirmation) CheckDays(days int) error {
	if c.Yes || (days >= 7 && days <= 30) {
		return nil
	}
	return &ExitError{ExitRefused, errors.New("--days must be from 7 to 30")}
}
