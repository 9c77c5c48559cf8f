package nodecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/internal/node/config"
)

// clusterIDFile, beside the configuration file, records that this machine has had a node. Without it,
// --init could not tell a lost or unmounted data volume from a new machine.
const clusterIDFile = "cluster-id"

// plan completes and validates the flags, and asks for what is missing. It changes nothing.
func (s *setupRun) plan(ctx context.Context) error {
	if err := normalizeSettings(&s.Config); err != nil {
		return err
	}
	s.unit = s.host.FindUnit(ctx, s.ConfigPath)
	steps := []func(context.Context) error{s.chooseAction, s.chooseSettings, s.checkAction}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// chooseAction looks for a node, and decides how to create one if there is none.
func (s *setupRun) chooseAction(ctx context.Context) (err error) {
	s.clusterID, err = cluster.IDOf(s.Config.Data)
	joining := errors.Is(err, cluster.ErrJoining)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: use sudo", err)
	case !joining && !errors.Is(err, cluster.ErrNoNode):
		return fmt.Errorf("%s: %w", s.Config.Data, err)
	case s.Reseal:
		return fmt.Errorf("--reseal: %s contains no node", s.Config.Data)
	}
	if !s.Init && len(s.Join) == 0 {
		if err := s.askAction(ctx); err != nil {
			return err
		}
	}
	switch marker := s.beside(clusterIDFile); {
	case s.Init && joining:
		return fmt.Errorf("--init: %s contains an interrupted join: continue it with --join, or empty the directory", s.Config.Data)
	case s.Init && machine.Exists(marker):
		return fmt.Errorf("--init: this machine was a node of the cluster in %s, but %s contains no node. Mount its volume, or join that "+
			"cluster again with --join. To create a separate cluster, remove %[1]s", marker, s.Config.Data)
	case s.Init && isDiscarded(s.std.Raw):
		return errors.New("--init prints the root credential and the recovery identity only once: do not discard standard output")
	}
	return nil
}

func isDiscarded(w any) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	out, outErr := f.Stat()
	null, nullErr := os.Stat(os.DevNull)
	return outErr == nil && nullErr == nil && os.SameFile(out, null)
}

func (s *setupRun) askAction(ctx context.Context) error {
	answer, err := s.ask(ctx, "To join a cluster, enter the cluster address of a member, such as kms1.example.com:9500.\n"+
		"To create a new cluster, enter the word new", "pass --init to create a new cluster, or --join HOST:PORT to join one")
	if s.Init = answer == "new"; err != nil || s.Init {
		return err
	}
	s.Join = []string{answer}
	return s.Validate()
}

// checkAction validates the flags of the chosen action.
func (s *setupRun) checkAction(ctx context.Context) (err error) {
	switch {
	case s.Reseal && s.Config.Seal != tpmSeal:
		return errors.New("--reseal is for nodes that were set up with --seal tpm: use kmsd seal change")
	case s.clusterID != "":
		return nil
	case s.Init:
		return s.initCommand().Validate()
	case s.Token == "" && !s.atTerminal():
		return errors.New("--join needs the join token: pass --token, or set KMSD_TOKEN")
	case s.Token == "" || s.Token == "-":
		if s.Token, err = config.AskSecret(ctx, s.std.In, "token", "Join token: "); err != nil {
			return fmt.Errorf("--token: %w", err)
		}
	}
	if _, err := trust.ParseToken(s.Token); err != nil {
		return fmt.Errorf("--token: %w", err)
	}
	return nil
}

// chooseAddress determines cluster.advertise.
func (s *setupRun) chooseAddress(ctx context.Context) error {
	host, port, err := net.SplitHostPort(s.Config.Cluster.Listen)
	if ip, ipErr := netip.ParseAddr(host); err != nil || s.Config.Cluster.Advertise != "" || host != "" && (ipErr != nil || !ip.IsUnspecified()) {
		return nil // Finalize derives it, or reports the error
	}
	found := s.host.Addresses(ctx, cmp.Or(s.Join...))
	if len(found) == 1 {
		s.Config.Cluster.Advertise = net.JoinHostPort(found[0], port)
		return nil
	}
	list := cmp.Or(strings.Join(found, ", "), "none")
	answer, err := s.ask(ctx, "This machine's addresses: "+list+".\nEnter the name or address at which the other nodes reach it",
		"pass --cluster-advertise HOST:"+port+", the address at which the other nodes reach this one. This machine's addresses: "+list)
	if _, _, noPort := net.SplitHostPort(answer); noPort != nil {
		answer = net.JoinHostPort(answer, port)
	}
	s.Config.Cluster.Advertise = answer
	return err
}

const sealQuestion = `This machine has no TPM that systemd can use. Choose the seal that protects the keys on its disk:

  file:/media/kmsd-seal/seal.key   a new key file, on another medium than the data directory
  awskms:KEY-ARN                   a key in AWS KMS or in another kmsd cluster
  pkcs11:URI                       a key in an HSM
  shamir:3of5                      shares that people enter after each restart

Seal`

// chooseSeal determines the seal. Only the TPM is safe enough to be a default.
func (s *setupRun) chooseSeal(ctx context.Context) (err error) {
	if s.Config.Seal != "" {
		return nil
	}
	if s.unit != machine.NoSystemd && s.host.HasTPM(ctx) {
		s.Config.Seal = tpmSeal
		return nil
	}
	s.Config.Seal, err = s.ask(ctx, sealQuestion, "this machine has no TPM that systemd can use, so choose a seal: "+
		"pass --seal file:PATH for a key file on another medium, or --seal with awskms:KEY, pkcs11:URI or shamir:3of5")
	if err == nil {
		err = normalizeSettings(&s.Config)
	}
	if same, _ := s.Config.SealOnDataDisk(); err != nil || !same || s.Config.SealOnSameDisk { // Finalize reports an invalid seal
		return err
	}
	answer, err := s.ask(ctx, "That file is on the data directory's disk, so anyone who gets the disk can decrypt every key.\nUse it anyway? Type yes or no", "")
	s.Config.SealOnSameDisk = answer == "yes"
	return err
}

func (s *setupRun) atTerminal() bool {
	f, ok := s.std.In.(*os.File)
	return ok && config.IsTerminal(f)
}

// ask returns the operator's answer. Without a terminal, it returns the error missing.
func (s *setupRun) ask(ctx context.Context, question, missing string) (string, error) {
	if !s.atTerminal() {
		return "", errors.New(missing)
	}
	s.asked = true
	fmt.Fprintf(s.std.Err, "%s: ", question)
	return config.ReadLine(ctx, s.std.In, "answer")
}
