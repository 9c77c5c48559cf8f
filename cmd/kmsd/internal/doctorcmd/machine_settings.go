package doctorcmd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

// storeTimeout bounds the check of backup.dir, which blocks while a network file system hangs.
const storeTimeout = 20 * time.Second

// checkSettings makes the check of the node's start, if there are settings. They must name a seal.
func (e *examination) checkSettings(ctx context.Context) {
	if e.Config.Seal == "" {
		return
	}
	if err := e.Config.Finalize(); err != nil {
		result := doctor.Node.Fail("the node would not start with these settings", err, doctor.ShowSettings)
		e.add(doctor.Labeled(result, doctor.WarnStartFails.ID, ""))
		return
	}
	e.start = server.CheckStart(ctx, &e.Config, e.now())
	running := e.cluster.status != nil
	for _, problem := range e.start.Problems {
		// Only the service may have the certificates and the AWS variables, and a running one checks them itself.
		needsService := problem.Check == doctor.Certificates || (problem.Check == doctor.Audit && !e.hasEnvironment)
		result := problem.Result()
		if (running && needsService) || e.reportedForThisNode(result.Text) {
			continue
		}
		e.add(result)
	}
}

func (e *examination) reportedForThisNode(text string) bool {
	return slices.ContainsFunc(e.report.Findings, func(f Finding) bool {
		return f.Text == text && (f.Node == "" || f.Node == e.Config.NodeName())
	})
}

// checkNextSeals tries the seals of a running node with the credentials and variables of its next start.
// The node itself has only those of its last start.
func (e *examination) checkNextSeals(ctx context.Context) {
	if e.start == nil {
		return
	}
	seals, _ := e.Config.Seals() // checkSettings has parsed them
	e.checkOwnSealFile(ctx, seals[0])
	for _, s := range seals {
		name := "the " + s.Kind + " seal of the next start"
		canTry := s.Decrypted() || (s.Kind == config.SealAWSKMS && e.hasEnvironment)
		if !canTry {
			if s.Kind == config.SealCredential {
				e.add(doctor.Seal.Skip(name+" was not tried: that needs root, and a unit that names its encrypted file", nil, doctor.RunHere))
			}
			continue
		}
		switch err := s.Check(ctx); {
		case err == nil:
			e.add(doctor.Seal.OK(name + " opens the node"))
		case s.Decrypted():
			e.add(sealFailure(name+" does not open the node", err))
		default: // the unit may have further variables
			e.add(doctor.Seal.Warn(name+" does not open the node with the service's environment file", err, "sudoedit /etc/kmsd/seal.env"))
		}
	}
}

// checkOwnSealFile tries the file that this command's settings name, which the running node may not use.
func (e *examination) checkOwnSealFile(ctx context.Context, s *config.Seal) {
	if s.Path() == "" || s.Interactive() {
		return
	}
	_, err := os.Stat(s.Path())
	if err == nil && s.Kind == config.SealFile {
		err = s.Check(ctx)
	}
	if err != nil {
		e.add(doctor.Seal.Fail("the "+s.Kind+" seal in these settings does not open the node", err, doctor.ShowSettings))
	}
}

func sealFailure(text string, cause error) doctor.Result {
	return doctor.Labeled(doctor.Seal.Fail(text, cause, doctor.FixSealAccess), doctor.WarnSealFails.ID, "")
}

// checkSeals makes the checks of kmsd config check. Those record a rejected PIN in the data directory,
// and log in to no token while there is none.
func (e *examination) checkSeals(ctx context.Context, hasNode bool) {
	if same, _ := e.Config.SealOnDataDisk(); same {
		e.add(doctor.Seal.Warn("the seal's key file is on the data directory's file system", nil, doctor.FixSeal))
	}
	if !hasNode {
		e.add(doctor.Seal.Skip("there is no root key to try the seal on", nil, fixSetUp))
		return
	}
	defer e.start.HSMs.Close()
	var notes strings.Builder
	err := e.Config.CheckSeals(ctx, e.start.HSMs, &notes)
	for note := range strings.Lines(notes.String()) {
		why := errors.New(strings.TrimSpace(strings.TrimPrefix(note, "kmsd:")))
		e.add(doctor.Seal.Skip("a seal is tried only when the node starts", why, doctor.FixStart))
	}
	seals, _ := e.Config.Seals() // checkSettings has parsed them
	isLocal := func(s *config.Seal) bool { return s.Kind != config.SealAWSKMS && s.Kind != config.SealPKCS11 }
	opens := func(s *config.Seal) bool { return !s.Interactive() && s.Check(ctx) == nil }
	switch untried := strings.Count(notes.String(), "\n"); {
	case err != nil && slices.ContainsFunc(seals, opens):
		e.add(doctor.Seal.Fail("a seal or an HSM does not work", err, doctor.ShowSettings))
	case errors.Is(err, fs.ErrNotExist) && e.host().SealSecret != "":
		e.add(sealFailure("this pod has no key from the Secret "+e.host().SealSecret, nil))
	case err != nil && errors.Is(e.environmentErr, fs.ErrPermission) && !seals.All(isLocal): // the seal need not be lost
		e.add(doctor.Node.Fail("a seal or an HSM does not work without the service's variables", err, doctor.RunHere))
	case err != nil:
		e.add(sealFailure("a seal or an HSM does not work", err))
	case untried == 0:
		e.add(doctor.Seal.OK("every seal opens the node"))
	case untried < len(seals):
		e.add(doctor.Seal.OK("the other seal opens the node"))
	}
	if err == nil {
		e.checkOwnKey(ctx)
	}
}

func (e *examination) checkOwnKey(ctx context.Context) {
	own, err := server.IsSealedUnderOwnKey(ctx, &e.Config, e.Config.ReadStoppedState)
	if err != nil {
		e.add(doctor.Seal.Skip("only the running node can tell whether its own cluster seals it", err, doctor.FixStart))
	}
	if own {
		e.add(server.SealUnderOwnKey.Result())
	}
}

func (e *examination) checkCertificates(stored *cluster.Stored) {
	c := &e.Config
	if c.TLS.Cert == "" {
		e.add(doctor.Certificates.OK("the node issues its API certificate when it starts"))
	}
	for _, files := range c.Certificates() {
		if verdict, err := files.Judge(e.now()); err == nil { // checkSettings reports an error
			e.add(files.Results(verdict, e.now())...)
		}
	}
	if stored != nil {
		e.add(storedCertificateResult(stored.CertificateEnds, e.now()))
	}
}

func storedCertificateResult(ends, now time.Time) doctor.Result {
	at := ends.UTC().Format(time.RFC3339)
	if ends.Before(now) {
		return doctor.Certificates.Warn("the node certificate expired at "+at+", and only a running node renews it", nil, doctor.FixStart)
	}
	return doctor.Certificates.OK("the node certificate is valid until " + at)
}

func (e *examination) checkBackups(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	done := make(chan []doctor.Result, 1)
	var files []string
	go func() {
		files, _ = server.ListBackups(ctx, &e.Config.Backup) // storeResults reports a store that fails
		done <- e.storeResults(ctx)
	}()
	select {
	case results := <-done:
		e.add(results...)
		if len(files) > 0 {
			e.backupDir = e.Config.Backup.Dir
		}
	case <-ctx.Done():
		e.add(doctor.Backups.Fail("backup.dir does not respond", nil, "findmnt --target BACKUP-DIR"))
	}
	e.add(doctor.Backups.Skip("only a running node knows what the backups lack", nil, doctor.FixStart))
}

func (e *examination) storeResults(ctx context.Context) []doctor.Result {
	c := &e.Config.Backup
	results := []doctor.Result{server.CheckBackupStore(ctx, c, e.Config.Data)}
	target := c.Inspect(e.Config.Data)
	for _, text := range target.Warnings {
		results = append(results, doctor.FromStatus(doctor.WarnBackupDir.New(text)))
	}
	if c.Dir != "" && !target.OffNodes {
		fix := doctor.FixSettings + "  # set backup.dir to a bucket or a network file system"
		results = append(results, doctor.Backups.Warn("backup.dir is on this machine's own disks", nil, fix))
	}
	return results
}
