package cli

import (
	"bufio"
	"errors"
	"fmt"
	"strings"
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
	if _, err := fmt.Fprintf(std.Err, "%s\nContinue? Type yes: ", what); err != nil {
		return err
	}
	line, _ := bufio.NewReader(std.In).ReadString('\n') // no input counts as no
	if strings.TrimSpace(line) != "yes" {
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
