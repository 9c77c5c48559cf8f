//go:build slow

package helm_test

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/manual"
)

const (
	noBackups = "would have no automatic backups"
	ownDir    = "extraEnv[0].name=KMSD_BACKUP_DIR,extraEnv[0]."
)

// testBackups gives a bucket to a release that was installed without backups.
func testBackups(s *site) {
	s.omitBucket("--set backup.url=none")
	s.install("", "")
	s.checkAcceptedBackupValues()
	s.checkRefusedBackupValues()

	const upgrade = "helm upgrade kmsd deploy/helm/kmsd --wait "
	pods := s.current()
	s.whileServing(s.encrypt(), func() {
		const state = "helm history kmsd; kubectl get statefulset kmsd -o jsonpath='{.metadata.generation}'"
		before := s.sh(state)
		s.wantFailure(upgrade+"--reset-then-reuse-values --set holdVersion=true,backup.url=", noBackups)
		if after := s.sh(state); after != before {
			s.t.Errorf("the refused upgrade has changed\n%s\nto\n%s", before, after)
		}
		if !slices.Equal(s.current(), pods) {
			s.t.Error("the refusal has replaced a pod")
		}
		s.sh(upgrade + "--reset-then-reuse-values " + strings.ReplaceAll(bucketFlags, "example-backups", bucket.Name))
		s.wantVoters(3)
	})
	s.checkRepaired()
	s.checkCustody()
}

// testRehearsal restores into a new namespace as the page says. The copy must leave the original's bucket alone.
func testRehearsal(s *site) {
	ciphertext := s.copyOuterCluster()
	s.writeBucketVariables()
	s.shell.Replace = append(s.shell.Replace,
		`--set recoveryRecipient="$RECIPIENT"`, "--set bootstrap=false", " --wait", "", "--keep-api-ca", "--rehearsal")
	steps := s.steps("Install")
	steps = steps[:1+slices.IndexFunc(steps, installsChart)]
	s.runSteps(slices.DeleteFunc(steps, func(step manual.Step) bool { return strings.HasPrefix(step.Command, "RECIPIENT=") }))
	s.restoreIntoNewNamespace()
	s.wantDecrypts(ciphertext)
	if keys := s.bucket.Keys(); len(keys) > 0 {
		s.t.Errorf("the copy has written %v", keys)
	}
}

// renderOther is a command that renders another release.
const renderOther = "helm template other deploy/helm/kmsd --set bootstrap=false"

func (s *site) checkAcceptedBackupValues() {
	variable := regexp.MustCompile(`name: KMSD_BACKUP_DIR\s+(.*)`)
	for values, want := range map[string]string{
		"backup.url=s3://a":                                         `value: "s3://a"`,
		"backup.existingClaim=b":                                    `value: "/var/backups/kmsd"`,
		"backup.url=null,backup.existingClaim=b":                    `value: "/var/backups/kmsd"`,
		"backup.url=none":                                           "",
		"backup.url=none,backup.existingClaim=null":                 "",
		ownDir + "value=/mnt/backups":                               "value: /mnt/backups",
		ownDir + "value=/var/backups/kmsd/a,backup.existingClaim=b": "value: /var/backups/kmsd/a",
		ownDir + "valueFrom.secretKeyRef.name=place":                "valueFrom:",
	} {
		var got string
		for _, found := range variable.FindAllStringSubmatch(s.sh(renderOther+","+values), -1) {
			got += found[1]
		}
		if got != want {
			s.t.Errorf("with %s, KMSD_BACKUP_DIR has %q, want %q", values, got, want)
		}
	}
}

func (s *site) checkRefusedBackupValues() {
	for _, way := range []string{"backup.url=s3://", "backup.existingClaim=", "backup.url=none"} {
		s.wantFailure(renderOther, "--set "+way)
	}
	for values, message := range map[string]string{
		"backup.url=":     noBackups,
		"backup.url=null": noBackups,
		"extraEnv[0].name=KMSD_BACKUP_KEEP,extraEnv[0].value=48h": noBackups,
		"envFrom[0].secretRef.name=kmsd-bucket":                   noBackups,
		"backup.url=/var/backups":                                 "does not match pattern",
		"backup.url=None":                                         "does not match pattern",
		"backup.url=s3://a,backup.existingClaim=b":                "only one of backup",
		"backup.url=none,backup.existingClaim=b":                  "only one of backup",
		"backup.existingClaim=none":                               "must name a volume claim",
		ownDir + "value=none":                                     "must name a directory",
		ownDir + "value=,backup.url=s3://a":                       "must name a directory",
		ownDir + "value=/mnt/backups,backup.url=none":             "backup.url is none",
	} {
		s.wantFailure(renderOther+","+values, message)
	}
}
