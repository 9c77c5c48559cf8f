package doctorcmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// checkMachine checks this machine. A running node does most of that itself, with its own settings and
// privileges, and so do the other members.
func (e *examination) checkMachine(ctx context.Context) error {
	e.loadEnvironment(ctx) // only root can read the files
	if err := machine.OwnerOf(e.Config.Data).Become(); err != nil {
		return err
	}
	e.add(doctor.TimeSync())
	err := e.connect(ctx)
	stopped := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
	switch {
	case err == nil:
		e.checkCluster(ctx)
		e.checkSettings(ctx)
		e.checkNextSeals(ctx)
	case errors.Is(err, fs.ErrPermission):
		e.add(doctor.Node.Fail("this user may not read the data directory, so the node was not checked", err, doctor.RunHere))
	case stopped:
		e.checkIdleMachine(ctx)
	default: // it waits for its seal, or hangs
		e.state = stateNotServing
		e.add(e.notServingResult(ctx, err))
		stored := e.readStored()
		e.checkSettings(ctx)
		e.checkHost(ctx, stored)
	}
	return nil
}

// notServingResult asks a node that has refused to give its status whether it takes shares. An empty request changes nothing.
func (e *examination) notServingResult(ctx context.Context, cause error) doctor.Result {
	if _, hasAnswered := errors.AsType[*adminclient.Error](cause); hasAnswered {
		if _, err := e.cluster.client.Unseal(ctx, new(admin.UnsealRequest)); err == nil {
			result := doctor.Node.Fail("the node waits for shares of its seal, one from each holder", cause, e.host().AsRoot("unseal"))
			return doctor.Labeled(result, doctor.KindSealed, "")
		}
	}
	return doctor.Node.Fail("the node is running, but does not serve", cause, doctor.ShowLog)
}

// loadEnvironment gives the checks the credentials and variables with which the service reaches its seal and its buckets.
func (e *examination) loadEnvironment(ctx context.Context) {
	c := &e.Config
	if c.Seal == "" {
		return
	}
	file := cmp.Or(e.ConfigFile, "/etc/kmsd/kmsd.yaml")
	service := machine.FindService(e.std, file, c.Data, machine.Checker)
	env, err := service.EnvironmentFor(ctx, c.Seal, c.SealSpare)
	if err != nil {
		e.add(sealFailure("systemd could not decrypt the seal's credential, so the node would not start", err))
	}
	c.SetEnvironment(env)
	e.hasEnvironment, e.environmentErr = service.HasFile(), service.FileError()
	for _, flaw := range service.Flaws() {
		e.add(doctor.Node.Warn(flaw, nil, "sudoedit "+safetext.ShellWord(machine.EnvironmentFile(file))))
	}
	switch err := machine.NewHost(e.std.Getenv("PATH")).CheckEnvironmentFile(ctx, file); {
	case errors.Is(err, machine.ErrEnvironmentMissing):
		e.add(doctor.Node.Fail("systemd would not start the node", err, "sudo install -m 600 YOUR-COPY "+safetext.ShellWord(machine.EnvironmentFile(file))))
	case err != nil:
		e.add(doctor.Node.Warn("the service does not get the variables with which this command checks it", err, e.host().AsRoot("setup")))
	}
}

// checkIdleMachine checks a machine before setup, or with a stopped node.
func (e *examination) checkIdleMachine(ctx context.Context) {
	stored := e.readStored()
	if stored != nil {
		e.state = stateStopped
		if stored.Outdated {
			e.state = stateOutdated
		}
		e.add(stoppedResult(stored, e.Config.Data, syscall.Access(e.Config.Data, writable)))
	}
	e.checkSettings(ctx)
	e.checkListeners()
	e.checkHost(ctx, stored)
}

// writable is W_OK of access(2).
const writable = 2

// stoppedResult advises starting the node only if it can start. unwritable is why dir is not writable, or nil.
func stoppedResult(stored *cluster.Stored, dir string, unwritable error) doctor.Result {
	if stored.Outdated {
		return doctor.Node.Fail("this node is outdated, because its disk was restored from an old image: compare it, then remove and rejoin it",
			nil, doctor.WarnForkedNode.Fix)
	}
	if errors.Is(unwritable, syscall.EROFS) {
		return dataDirFailure("the node cannot start, because its data directory is on a read-only file system", nil, doctor.ShowMount(dir))
	}
	return doctor.Node.Warn("the node is stopped", nil, doctor.FixStart)
}

func dataDirFailure(text string, cause error, fix string) doctor.Result {
	return doctor.Labeled(doctor.Node.Fail(text, cause, fix), doctor.KindDataDir, "")
}

// readStored returns nil if the data directory contains no usable node, and reports why.
func (e *examination) readStored() *cluster.Stored {
	if missing := machine.MissingVolume(e.Config.Data); missing != "" {
		e.add(dataDirFailure("the data directory's volume is not mounted", nil, "sudo mount "+safetext.ShellQuote(missing)+" && "+doctor.FixStart))
		return nil
	}
	e.stray = strayFiles(e.Config.Data)
	if len(e.stray) > 0 {
		e.add(doctor.Node.Warn("the data directory has other files, but a new node needs an empty one", nil, "sudo ls -lA "+safetext.ShellWord(e.Config.Data)))
	}
	if len(e.stray) > 0 || isUnused(e.Config.Data) {
		e.checkEmptyMachine()
		return nil
	}
	if usable, err := cluster.HasSealedRoot(e.Config.Data); !usable {
		e.checkNonMember(err)
		return nil
	}
	stored, err := cluster.ReadStored(e.Config.Data)
	if err != nil {
		e.add(dataDirFailure(server.UnusableFiles, err, server.RepairFiles(e.Config.Data, err)))
		return nil
	}
	return stored
}

// isUnused reports whether a directory is missing, or has only what a new file system has.
func isUnused(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return !slices.ContainsFunc(entries, func(entry fs.DirEntry) bool { return entry.Name() != "lost+found" })
}

func (e *examination) checkEmptyMachine() {
	if config := e.host().Config; config != "" && machine.Exists(machine.ClusterIDFile(config)) {
		e.state = stateEmptied
		e.add(doctor.Node.Fail("this machine has had a node, but its data directory has none", nil, fixSetUp))
		return
	}
	e.state = stateEmpty
	e.add(doctor.Node.Skip("this machine has no node yet", nil, fixSetUp))
}

// checkNonMember checks a data directory that has files, but no member. cause may be nil.
func (e *examination) checkNonMember(cause error) {
	if _, err := cluster.IDOf(e.Config.Data); !errors.Is(err, cluster.ErrRemoved) {
		e.add(doctor.Node.Warn("the data directory contains no member: a join or recovery is not finished", cause, doctor.ShowLog))
		return
	}
	stored, err := cluster.ReadStored(e.Config.Data) // a node that has left lacks its certificate, but still lists its peers
	remains := filesWithoutState(e.Config.Data)
	if len(remains) > 0 && slices.Contains(e.Gone, "all") {
		e.state = stateEmptied
		e.stray = remains
		e.add(doctor.Node.Fail("this node has left its cluster, and has erased its keys", nil, fixSetUp))
	} else {
		e.add(doctor.Node.Warn("this node has left its cluster, or was removed from it", nil, fixRetire))
	}
	if err == nil && stored.Removed {
		e.state = stateRemoved
	}
	if stored != nil && e.state != stateUnknown {
		e.Config.Cluster.Peers = append(e.Config.Cluster.Peers, stored.Peers...)
	}
}

func (e *examination) checkHost(ctx context.Context, stored *cluster.Stored) {
	e.checkPeers(ctx, stored)
	e.checkDisks()
	if stored != nil {
		e.add(doctor.AuditFiles(ctx, e.auditDir())...)
		e.add(doctor.Leftovers(e.Config.Data)...)
	}
	fixSettings := fixSetUp
	if stored != nil || e.Config.Seal != "" {
		fixSettings = "kmsd doctor --config FILE"
	}
	e.add(doctor.SwapUse(os.DirFS("/")))
	if e.start == nil {
		for _, check := range []doctor.Check{doctor.Seal, doctor.Certificates, doctor.Backups} {
			e.add(check.Skip("this check needs the node's settings", nil, fixSettings))
		}
		return
	}
	if e.environmentErr != nil {
		e.add(doctor.Node.Skip("the service's environment variables could not be read", e.environmentErr, doctor.RunHere))
	}
	e.checkSeals(ctx, stored != nil)
	e.checkCertificates(stored)
	e.checkBackups(ctx)
}

func (e *examination) auditDir() string {
	return cmp.Or(e.Config.Audit.Dir, filepath.Join(e.Config.Data, "audit"))
}

func (e *examination) checkDisks() {
	data := machine.ExistingAncestor(e.Config.Data)
	auditDir := e.auditDir()
	audit := machine.ExistingAncestor(auditDir)
	e.checkDisk("the data directory", data, data == filepath.Clean(e.Config.Data))
	if !volume.Same(data, audit) {
		e.checkDisk("the audit directory", audit, audit == filepath.Clean(auditDir))
	}
	if e.Config.Seal == "" && len(e.Config.Audit.Keep) == 0 { // there are no settings, and kmsd setup will choose a size
		e.add(doctor.DiskSpace.Skip("the audit log's size cannot be judged without the node's settings", nil, fixSetUp))
		return
	}
	keep, _ := e.Config.Audit.Retention() // checkSettings reports an error
	e.add(doctor.AuditSpace(auditDir, keep, volume.MeasureWith(e.std.DiskSpace, audit), e.now())...)
}

// checkDisk checks a directory or, if it does not exist yet, the ancestor in which it will be created.
func (e *examination) checkDisk(name, dir string, exists bool) {
	e.add(doctor.FreeSpace(name, dir, volume.MeasureWith(e.std.DiskSpace, dir)))
	if err := syscall.Access(dir, writable); !exists && errors.Is(err, fs.ErrPermission) {
		e.add(doctor.DiskSync.Skip("this user may not write where "+name+" will be", nil, doctor.RunHere))
		return
	}
	e.add(doctor.SyncLatency(name, dir))
}
