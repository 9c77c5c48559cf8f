package logincmd

import (
	"fmt"
	"os/exec"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/child"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// A browser opens a link. It may not return before the user has closed it.
type browser func(link string) error

// openBrowser starts BROWSER or the desktop's browser. The channel receives the error if that fails.
func openBrowser(std *cli.Streams, link string) <-chan error {
	open := desktopBrowser(std)
	if program := strings.TrimSpace(std.Getenv("BROWSER")); program != "" {
		open = browserProgram(program)
	}
	if open == nil {
		return nil
	}
	failed := make(chan error, 1)
	go func() {
		if err := open(link); err != nil {
			failed <- err
		}
	}()
	return failed
}

func browserProgram(program string) browser {
	return func(link string) error {
		words := []string{program}
		if _, err := exec.LookPath(program); err != nil { // it may have arguments
			words = strings.Fields(program)
		}
		arguments := append(words[1:], link)
		if err := child.CheckArguments(words[0], arguments); err != nil {
			return err
		}
		if err := exec.Command(words[0], arguments...).Run(); err != nil {
			return fmt.Errorf("%s: %w", program, err)
		}
		return nil
	}
}
