package clients_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// TestRestoredNodes restores two of three nodes from images, and follows the manual to bring back a
// secret that only the third has. It then rehearses a restore of the repaired cluster.
func TestRestoredNodes(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	install := openDocument(t, manual.Install)
	for _, section := range []string{prepareHost, initFirstNode, joinOtherNodes, setUpAdmin, "Create an administrator"} {
		install.run(t, s, section)
	}
	restartTwoNodes(t, s, "cp -a /var/lib/kmsd image\n")
	install.run(t, s, "Store the first secret")
	// If the others outlived kms3, they could make a backup that is newer than it, which rules out a rollback.
	s.hosts["kms1"].units["kmsd"].kill()
	s.hosts["kms2"].units["kmsd"].kill()
	s.run(t, "kms3", "the outage", "systemctl stop kmsd\n")
	restartTwoNodes(t, s, "rm -r /var/lib/kmsd\nmv image /var/lib/kmsd\n")
	s.refuses(t, "admin", "kmsd secret get orders/db", `orders/db|ResourceNotFound`)

	s.run(t, "admin", "the API CA", "scp kmsd-ca.pem kms3.example.com:kmsd-ca.pem\n")
	credentials := manual.Block(t, manual.Section(t, manual.BadDay, "Credentials"), "sh")
	// The comparison exits with 1 while it finds something. The steps end with the real kmsd setup.
	step := "sudo -u kmsd --preserve-env=AWS_ACCESS_KEY_ID,AWS_SECRET_ACCESS_KEY,AWS_CA_BUNDLE " +
		"kmsd backup compare /var/lib/kmsd --config /etc/kmsd/kmsd.yaml --endpoint https://kms1.example.com:9400\n"
	// If an automatic backup fell between the images and the outage, doctor asks to compare it before resuming.
	const last = `kmsd resume|backup compare \S+\.backup`
	for _, next := range []string{"--keep-newer", "backup compare", "sudo mv", "setup --join", last} {
		out := s.run(t, "kms3", manual.BadDay, credentials+"set +e\n"+step+"true\n")
		actions := regexp.MustCompile(`(?m)^(?:Next|Then), on (.*):\n((?:  .*\n)+)`).FindAllStringSubmatch(out, -1)
		if len(actions) == 0 || !regexp.MustCompile(next).MatchString(actions[len(actions)-1][2]) {
			t.Fatalf("want a step with %q in:\n%s", next, out)
		}
		step = actions[len(actions)-1][2]
		if next == "setup --join" { // another node first removes this one, and prints the token to paste
			token := regexp.MustCompile(`kmsd1\.\S+`).FindString(s.run(t, actions[0][1], manual.BadDay, actions[0][2]))
			step = "{\n" + step + "} <<<" + token + "\n"
		}
		step = strings.ReplaceAll(step, s.hosts["kms3"].root, "") // run adds it again
	}
	wantShown(t, s.run(t, "admin", "the lost secret", "kmsd secret get orders/db\n"), `swordfish`)

	install.run(t, s, prepareHost, "kms4")
	rehearseRestore(t, s)
}

// restartTwoNodes runs a script on kms1 and kms2 while both are down. They start together, because
// neither is ready without a quorum.
func restartTwoNodes(t *testing.T, s *site, script string) {
	t.Helper()
	first := s.hosts["kms1"].units["kmsd"]
	second := s.hosts["kms2"].units["kmsd"]
	first.kill()
	second.kill()
	s.run(t, "kms1", "the image", script)
	s.run(t, "kms2", "the image", script)
	started := make(chan error)
	go func() { started <- first.start() }()
	if err := errors.Join(second.start(), <-started); err != nil {
		t.Fatal(err)
	}
}

// rehearseRestore reads the secret of the installation guide from a rehearsal on kms4.
func rehearseRestore(t *testing.T, s *site) {
	t.Helper()
	openDocument(t, manual.Backup).run(t, s, "Create a backup")
	s.run(t, "admin", "the backup", "scp kmsd.backup kms4.example.com:kmsd.backup\n")
	s.run(t, "kms4", "the identity", "echo AGE-SECRET-KEY-1EXAMPLE >recovery.txt\n")
	section := manual.Section(t, manual.Backup, "Rehearse a restore")
	restore := manual.Block(t, section, "sh")
	s.run(t, "kms4", manual.Backup, restore)
	_, rest, _ := strings.Cut(section, restore)
	wantShown(t, s.run(t, "admin", manual.Backup, manual.Block(t, rest, "sh")), `swordfish`)
}
