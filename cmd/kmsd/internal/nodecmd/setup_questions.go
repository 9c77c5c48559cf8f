package nodecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/config"
)

func (s *setupRun) askAction(ctx context.Context) error {
	const question = "To join a cluster, enter the cluster address of a member, such as kms1.example.com:9500.\n" +
		"To create a new cluster, enter the word new"
	const missing = "pass --init to create a new cluster, or --join HOST:PORT to join one"
	answer, err := s.askUntilValid(ctx, question, missing, func(answer string) error {
		if answer == "new" {
			return nil
		}
		return config.CheckAdvertised("--join", answer)
	})
	if s.Init = answer == "new"; err != nil || s.Init {
		return err
	}
	s.Join = []string{answer}
	return s.Validate()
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
	if s.hasTPM {
		s.Config.Seal = config.TPMSeal
		return nil
	}
	const missing = "this machine has no TPM that systemd can use, so choose a seal: " +
		"pass --seal file:PATH for a key file on another medium, or --seal with awskms:KEY, pkcs11:URI or shamir:3of5"
	_, err = s.askUntilValid(ctx, sealQuestion, missing, s.useSeal)
	if same, _ := s.Config.SealOnDataDisk(); err != nil || !same || s.Config.SealOnSameDisk { // Finalize reports an invalid seal
		return err
	}
	answer, err := s.ask(ctx, "That file is on the data directory's disk, so anyone who gets the disk can decrypt every key.\nUse it anyway? Type yes or no", "")
	s.Config.SealOnSameDisk = answer == "yes"
	return err
}

func (s *setupRun) useSeal(answer string) error {
	s.Config.Seal = answer
	if err := normalizeSettings(&s.Config); err != nil {
		return err
	}
	if _, err := s.Config.Seals(); err != nil {
		return err
	}
	return errors.Join(s.checkTPM(), s.checkNewKeyFiles())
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

// askUntilValid repeats a question until check accepts the answer.
func (s *setupRun) askUntilValid(ctx context.Context, question, missing string, check func(string) error) (string, error) {
	for {
		answer, err := s.ask(ctx, question, missing)
		if err != nil {
			return "", err
		}
		if err = check(answer); err == nil {
			return answer, nil
		}
		fmt.Fprintf(s.std.Err, "%s\n\n", safetext.Line(err.Error()))
	}
}
