package doctorcmd

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/node"
	"github.com/kmsd/kmsd/internal/node/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// storeTimeout bounds the check of backup.dir, which blocks while a network file system hangs.
const storeTimeout = 20 * time.Second

var discard = slog.New(slog.DiscardHandler)

// checkSeals makes the checks of kmsd config check. Those record a rejected PIN in the data directory,
// and log in to no token while there is none.
func (e *examination) checkSeals(ctx context.Context, hasNode bool) {
	if same, _ := e.Config.SealOnDataDisk(); same {
		e.add(doctor.Seal.Warn("the seal's key file is on the data directory's file system", nil, fixSeal))
	}
	if !hasNode {
		e.add(doctor.Seal.Skip("there is no root key to try the seal on", nil, fixSetUp))
		return
	}
	stores, err := e.Config.HSM.Read(ctx, discard)
	//lint:ignore SA5001 Read also returns what it has opened before an error.
	defer stores.Close()
	var notes strings.Builder
	if err == nil {
		err = e.Config.CheckSeals(ctx, stores, &notes)
	}
	for note := range strings.Lines(notes.String()) {
		why := errors.New(strings.TrimSpace(strings.TrimPrefix(note, "kmsd:")))
		e.add(doctor.Seal.Skip("a seal is tried only when the node starts", why, doctor.FixStart))
	}
	seals, _ := e.Config.Seals() // checkSettings has parsed them
	switch untried := strings.Count(notes.String(), "\n"); {
	case err != nil:
		e.add(doctor.Seal.Fail("a seal or an HSM does not work", err, showSettings))
	case untried == 0:
		e.add(doctor.Seal.OK("every seal opens the node"))
	case untried < len(seals):
		e.add(doctor.Seal.OK("the other seal opens the node"))
	}
}

func (e *examination) checkCertificates(stored *cluster.Stored) {
	c := &e.Config
	if c.TLS.Cert == "" {
		e.add(doctor.Certificates.OK("the node issues its API certificate when it starts"))
	}
	e.checkCertificate("the API certificate", c.TLS.Cert, c.TLS.Key)
	e.checkCertificate("the XKS certificate", c.XKS.Cert, c.XKS.Key)
	e.checkCertificate("the KMIP certificate", c.KMIP.Cert, c.KMIP.Key)
	if stored != nil {
		e.add(storedCertificateResult(stored.CertificateEnds, e.now()))
	}
}

func (e *examination) checkCertificate(name, certFile, keyFile string) {
	if certFile == "" {
		return
	}
	source, err := apitls.FromFiles(apitls.Config{Logger: discard}, certFile, keyFile)
	if err != nil {
		e.add(doctor.Certificates.Fail(name+" cannot be loaded", err, doctor.FixCertificate))
		return
	}
	e.add(doctor.Expiry(name, source.NotAfter(), e.now()))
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
	go func() { done <- e.storeResults(ctx) }()
	select {
	case results := <-done:
		e.add(results...)
	case <-ctx.Done():
		e.add(doctor.Backups.Fail("backup.dir does not respond", nil, "findmnt --target BACKUP-DIR"))
	}
	e.add(doctor.Backups.Skip("only a running node knows what the backups lack", nil, doctor.FixStart))
}

func (e *examination) storeResults(ctx context.Context) []doctor.Result {
	c := &e.Config.Backup
	results := []doctor.Result{node.CheckBackupStore(ctx, c)}
	target := c.Inspect(e.Config.Data)
	for _, text := range target.Warnings {
		results = append(results, doctor.Backups.FromStatus(admin.Fix{Warning: text, Command: doctor.FixSettings}))
	}
	if c.Dir != "" && !target.OffNodes {
		fix := doctor.FixSettings + "  # set backup.dir to a bucket or a network file system"
		results = append(results, doctor.Backups.Warn("backup.dir is on this machine's own disks", nil, fix))
	}
	return results
}
