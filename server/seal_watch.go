package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

const (
	// remoteSealCheckInterval is how often a seal that calls a service or an HSM is tested, as long as it succeeds.
	remoteSealCheckInterval = time.Minute
	// sealTimeout is the timeout for one test. It exceeds the seals' own timeouts, so that the
	// rejection of a PIN is seen even if the token delays it.
	sealTimeout = time.Minute
	// hostKeyFile is the key with which systemd encrypts credentials, in addition to the TPM.
	hostKeyFile = "/var/lib/systemd/credential.secret"
)

// A sealTest is what a running node knows about one of the seals in its settings.
type sealTest struct {
	seal  *config.Seal
	at    time.Time // zero for a passphrase file that is unchanged since the start
	stamp string
	err   error
	// changed is set for a seal that has changed since the start, and that this process cannot try.
	changed bool
	// secret is the Kubernetes Secret that err is about, if any.
	secret string
}

func (t sealTest) failed() bool { return t.err != nil }

// testSeal tries a seal as the start would, unless the earlier outcome still holds.
func (w *startWatch) testSeal(ctx context.Context, s *config.Seal, before *startReport, maxAge time.Duration) sealTest {
	startStamp, usedAtStart := w.stamps[s.String()]
	last := sealTest{seal: s, stamp: startStamp}
	if i := slices.IndexFunc(before.seals, func(t sealTest) bool { return t.seal.String() == s.String() }); i >= 0 {
		last = before.seals[i]
	}
	t := sealTest{seal: s, at: time.Now(), stamp: w.stamp(s)}
	isRemote := s.Kind == config.SealAWSKMS || s.Kind == config.SealPKCS11
	switch missing := missingFile(w.sourceFiles(s), startStamp); {
	case missing != nil:
		t.err = missing
	case !usedAtStart && s.Kind != config.SealFile: // it may need variables or credentials that only the next process gets
		t.changed = true
	case s.Kind == config.SealCredential && t.stamp != startStamp: // only root can decrypt it
		t.changed = true
	case s.Interactive():
		t.err = w.cluster.SealedFiles().Check()
	case s.Kind == config.SealPassphrase && t.stamp == last.stamp: // deriving its key is expensive
		return last
	case isRemote && !last.failed() && time.Since(last.at) < maxAge:
		return last
	default:
		ctx, cancel := context.WithTimeout(ctx, sealTimeout)
		defer cancel()
		t.err = s.Check(ctx)
	}
	return t
}

// testSecret tests the source of a pod's key file. The next pod gets a new copy, so this pod's proves nothing.
func (w *startWatch) testSecret(ctx context.Context, t *sealTest) {
	if w.cfg.SealSecret == "" {
		return
	}
	if err := w.cfg.CheckSealSecret(ctx); err != nil {
		t.err = err
		t.secret = w.cfg.SealSecret
	}
}

// sourceFiles returns the files that decide whether a seal still works, for seals that are not tried each time.
func (w *startWatch) sourceFiles(s *config.Seal) []string {
	switch {
	case s.String() == config.TPMSeal:
		return []string{config.TPMCredentialFile(w.cfg.ConfigFile), hostKeyFile}
	case s.Kind == config.SealPassphrase:
		sealed, _ := filepath.Glob(filepath.Join(cluster.SealDir(w.cfg.settings.Data), "root.*.sealed")) // fails only for odd directory names
		return append(sealed, s.Path())
	}
	return nil
}

// stamp describes the seal's source files, without reading them. It has a line for each one that exists.
func (w *startWatch) stamp(s *config.Seal) (text string) {
	for _, path := range w.sourceFiles(s) {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			text += fmt.Sprintln(path, info.Size(), info.Mode(), ownerOf(path), info.ModTime().UnixNano())
		}
	}
	return text
}

// missingFile returns an error if one of the files that a stamp lists is gone.
func missingFile(paths []string, stamp string) error {
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil && strings.Contains(stamp, path+" ") {
			return err
		}
	}
	return nil
}

// judgeSeals adds the problems of each seal, and one more if none of them would survive a cold start.
func (c *StartCheck) judgeSeals(tests []sealTest, settings *config.Config, state *fsm.View) {
	var working config.Seals
	for _, t := range tests {
		name := "the " + t.seal.Kind + " seal"
		if t.failed() {
			c.add(StartAtRisk, doctor.Seal, name+" does not open the node", t.err, repairSeal(t))
			continue
		}
		if t.changed {
			c.add(StartAtRisk, doctor.Seal, name+" has changed since the node started, and may not open it", nil, fixChangedSeal)
		}
		working = append(working, t.seal)
	}
	switch {
	case len(working) == 0:
		cause := errors.New("this node would fail to start again until one of its seals works")
		c.add(StartFails, doctor.Seal, doctor.WarnSealFails.Title, cause, repairSeal(tests[0]))
	case working.All(settings.LostAtReboot):
		c.add(StartAtRisk, doctor.Seal, sealInMemory, nil, fixSealInMemory)
	case needsOwnCluster(working, settings, state):
		c.Problems = append(c.Problems, SealUnderOwnKey)
	}
}
