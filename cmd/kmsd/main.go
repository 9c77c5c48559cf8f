// Command kmsd is a key management service with the API of AWS KMS.
//
// This package sets up the process, runs a command of package commands and exits. No other package exits the
// process, except that "kmsd run" ends as its program does.
package main

import (
	"log"
	"os"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/commands"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/earlygc"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
	"github.com/kmsd/kmsd/internal/sys/harden"
)

func main() {
	harden.Memory()
	log.SetOutput(cli.LibraryLog{Out: os.Stderr})
	failpoint.Start()
	earlygc.RestoreSoon()
	ctx, keepCatching := cli.CatchInterrupts()
	process := cli.CurrentProcess()
	process.KeepCatchingSignals = keepCatching
	code := commands.Run(ctx, commands.Arguments(os.Args), process)
	os.Exit(code)
}
