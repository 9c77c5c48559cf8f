package admincmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// rotationTimeout is how long a command waits for a new root key. A healthy cluster needs a few seconds.
	rotationTimeout = 5 * time.Minute
	// rotationReportInterval is how often the command says what it is waiting for.
	rotationReportInterval = 15 * time.Second
	rotationPollInterval   = time.Second
)

// FinishRotation gives the cluster a root key that no removed recipient can have, if the operator has chosen that.
// The recipients must have been changed already, so its error has the exit code ExitFailed, whatever the cause.
func (c *RootChoice) FinishRotation(ctx context.Context, std *cli.Streams, client *adminclient.Client, cluster *target.Admin) error {
	if !c.RotateRoot {
		return nil
	}
	fmt.Fprintln(std.Err, "The new recipients are in effect. Waiting for the rotation of the root key.")
	w := &rotationWait{client: client, names: fetchNames(ctx, client)}
	finished := w.run(ctx, std)
	if w.added != "" {
		return &cli.ExitError{Code: cli.ExitFailed, Err: fmt.Errorf("somebody has added the backup recipient %s meanwhile, which may get the new root key.\n"+
			"If that was not you, check with kmsd doctor that every member has api.custody: socket. Then remove it with kmsd backup recipients --rotate-root",
			safetext.Line(backup.Abbreviate("", w.added)))}
	}
	if finished {
		return nil
	}
	command := hostOf(std, cluster, w.nodeName).AsRoot
	if cluster.HasEndpoint() {
		command = func(args string) string { return "kmsd " + args + cluster.Flags(std) }
	}
	next := "The rotation continues in the background. It has finished once this shows no row \"Root key\": " + command("status")
	if w.running == nil || w.oldRoot == "" {
		next = "When kmsd status shows no row \"Root key\", run: " + command("rotate-root")
	}
	if w.running != nil && len(w.running.WaitsFor) > 0 {
		next = "If one of these nodes is down, start it or remove it. If it runs, its log says why it cannot continue.\n" + next
	}
	return &cli.ExitError{Code: cli.ExitFailed, Err: fmt.Errorf("the new recipients are in effect, but the rotation of the root key has not finished: %s\n%s\n%s",
		w.describe(), next, rootReason)}
}

// A rotationWait starts a rotation once none is running, and follows it. One that began earlier does not count,
// because its key may be encrypted to a removed recipient.
type rotationWait struct {
	client   *adminclient.Client
	names    NodeNames
	nodeName string
	// oldRoot is the root key's ID from when no rotation was running. Until then it is empty.
	oldRoot string
	// recipients are from the first status, and added is a further one that a later status has listed.
	recipients []string
	added      string
	// running is from the last status, and err is the error of the last step.
	running *admin.RootKeyRotation
	err     error
}

// run reports whether the new rotation has finished. It continues only after failures that have changed nothing,
// such as an election.
func (w *rotationWait) run(ctx context.Context, std *cli.Streams) (finished bool) {
	ctx, cancel := context.WithTimeout(ctx, rotationTimeout)
	defer cancel()
	for reported := time.Now(); ; {
		finished, err := w.step(ctx)
		if finished || w.added != "" || ctx.Err() != nil {
			return finished
		}
		w.err = err
		if failure, ok := errors.AsType[*adminclient.Error](err); ok && failure.Outcome != adminclient.Failed {
			return false
		}
		if time.Since(reported) >= rotationReportInterval {
			reported = time.Now()
			_ = safetext.Fprintf(std.Err, "Not finished yet: %s\n", w.describe())
		}
		sleep.For(ctx, rotationPollInterval)
	}
}

// step reads the status, and starts the rotation if it is due.
func (w *rotationWait) step(ctx context.Context) (finished bool, err error) {
	s, err := w.client.Do(ctx, admin.GetStatus, nil)
	if err != nil {
		return false, err
	}
	w.nodeName = s.Name
	w.running = s.RootKeyRotation
	w.noteRecipients(s.BackupRecipients)
	switch {
	case s.RootKeyID == "":
		return false, errors.New("the node has no state yet")
	case w.running != nil:
		return false, nil
	case w.oldRoot != "" && s.RootKeyID != w.oldRoot:
		return true, nil
	}
	w.oldRoot = s.RootKeyID
	_, err = w.client.Do(ctx, admin.RotateRootKey, nil)
	return false, err
}

func (w *rotationWait) noteRecipients(current []string) {
	if w.recipients == nil {
		w.recipients = current
	}
	for _, recipient := range current {
		if !slices.Contains(w.recipients, recipient) {
			w.added = recipient
		}
	}
}

// describe says what the command is waiting for.
func (w *rotationWait) describe() string {
	var causes []string
	switch {
	case w.running != nil && w.oldRoot == "":
		causes = append(causes, "an earlier rotation is "+waitText(w.running))
	case w.running != nil:
		causes = append(causes, "it is "+waitText(w.running))
	case w.err == nil:
		causes = append(causes, "it may not have started")
	}
	if w.err != nil {
		causes = append(causes, w.err.Error())
	}
	return w.names.Replace(strings.Join(causes, "; "))
}

// hostOf describes the node whose admin socket a command has used.
func hostOf(std *cli.Streams, cluster *target.Admin, nodeName string) doctor.Host {
	return doctor.Host{Runs: doctor.RunsIn(std.Getenv), Name: nodeName, Data: cluster.Data, Config: cluster.Config}
}
