package commandtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

const retireShop = "key retire-material shop"

// rotatePast rotates a key, and returns its previous material and a file under that.
func (s *appSite) rotatePast(name string) (material, file string) {
	s.t.Helper()
	var out struct {
		KeyMetadata struct{ CurrentKeyMaterialId string }
	}
	s.do("kms:DescribeKey", appInput{"KeyId": "alias/" + name}, &out)
	file = s.line(0, "hello", "encrypt --key "+name).out
	s.line(0, "", "key rotate "+name)
	return out.KeyMetadata.CurrentKeyMaterialId, file
}

func TestRetireMaterial(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "kmip client create db --key shop --out "+t.TempDir())
		s.line(0, "", "kmip object create master --client db")
		s.newSecret("db", s.key)
		s.line(3, "", retireShop, "no earlier material", "kmsd key rotate "+s.key)
		material, old := s.rotatePast("shop")
		path := filepath.Join(t.TempDir(), "moved.enc")
		mustWork(t, os.WriteFile(path, []byte(old), 0o600))
		s.line(0, "", "inspect "+path, "material +"+material[:32]+"\n")
		s.line(0, "", "rewrap --key shop "+path)
		s.wantAbsent(s.line(0, "", "inspect --json "+path, `"keyMaterialIdPrefix": "\w{32}"`), material[:32])

		s.line(2, "no", retireShop, "Secrets +db", material+` \(encrypted until `, "Disks, Kubernetes.*Vault.* and another cluster's seal fail only at their next start", "XKS")
		s.line(0, old, "decrypt", "^hello$")
		s.wantAbsent(s.line(0, "", "key show shop"), "Retired")
		s.line(0, "yes", retireShop, "has retired this material:\n  "+material)
		s.line(0, "", retireShop, "Nothing to change: shop has retired 1 of its 2 materials")
		s.line(0, "", "key show shop", "State +Enabled", `Last rotated +2`, "Retired material +"+material+` \(retired at `)
		s.line(0, "", "key show shop --json", `"keyMaterialId": "`+material)
		s.line(0, "", "decrypt "+path, "^hello$")
		s.wantSecret("db", "v")
		s.line(0, "", "key move-values shop --endpoint "+s.env["AWS_ENDPOINT_URL"], `Moved: 2\. Left: 0`) // it has to read the KMIP object

		refused := s.line(1, old, "decrypt", "key material "+material+" of .* is retired")
		s.line(0, "yes", s.printedCommand(refused, "key retire-material"), "decrypts with this material again:\n  "+material+` \(encrypted until `)
		s.line(0, old, "decrypt", "^hello$")
		s.line(0, "", retireShop+" --undo --json", `"keyMaterialIds": \[\]`)
	})
}

func TestUndoLeavesAnEarlierRetirement(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		first, firstFile := s.rotatePast("shop")
		s.line(0, "", retireShop+" --yes")
		second, secondFile := s.rotatePast("shop")
		third, _ := s.rotatePast("shop")
		retired := s.line(0, "", retireShop+" --yes", second, third)
		s.wantAbsent(retired, first)
		s.line(2, "no", retireShop+" --undo", second+` \(retired at `, third)
		s.line(3, "", retireShop+" --undo --yes", "name it with --material", "\n +"+first)
		s.line(1, secondFile, "decrypt", "is retired")
		s.wantAbsent(s.line(0, "yes", retireShop+" --undo", second, third), first)
		s.line(0, secondFile, "decrypt", "^hello$")
		s.line(0, "", s.printedCommand(retired, "key retire-material "+s.key)+" --yes", "Nothing to change")
		s.line(1, firstFile, "decrypt", "is retired")
		s.line(0, "", retireShop+" --undo --yes --material "+strings.ToUpper(first[:32])+" --material "+first)
		s.line(0, firstFile, "decrypt", "^hello$")
	})
}

func TestRetiringChangesOnlyWhatItHasListed(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		_, listed := s.rotatePast("shop")
		var unlisted string
		if got := s.answerAfter(retireShop, func() { _, unlisted = s.rotatePast("shop") }); got.code != 0 {
			t.Fatalf("got %+v", got)
		}
		s.line(1, listed, "decrypt", "is retired")
		s.line(0, unlisted, "decrypt", "^hello$")

		s.answerAfter(retireShop+" --undo", func() { s.line(0, "", retireShop+" --yes") })
		s.line(0, listed, "decrypt", "^hello$")
		s.line(1, unlisted, "decrypt", "is retired")
	})
}

func TestRetiringCoversReplicas(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		primary := s.newKey("ledger", appInput{"MultiRegion": true})
		replica := s.replicate(primary)
		material, old := s.rotatePast("ledger")
		s.line(3, "", "key retire-material --yes "+replica, "is a replica", primary)
		admin := s.app(0, "create keeper --no-rights")
		s.line(0, "", "key share ledger --app keeper --admin")
		s.as(admin, func() { s.line(3, "", "key retire-material --yes "+primary, "kms:DisableKey on resource: "+replica) })
		s.line(0, old, "decrypt --key "+replica, "^hello$")

		s.line(0, "", "key share "+replica+" --app keeper --admin")
		s.as(admin, func() { s.wantAbsent(s.line(0, "yes", "key retire-material "+primary), "key disable") })
		s.line(1, old, "decrypt --key "+replica, "is retired", "kmsd key retire-material "+primary)
		s.line(0, "", "key show "+replica, "Retired material +"+material)
		s.line(0, "", "audit search --endpoint "+s.env["AWS_ENDPOINT_URL"]+" --key "+replica, "RetireKeyMaterial")
	})
}

func TestRetireMaterialRefuses(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		material, old := s.rotatePast("shop")
		current := regexp.MustCompile(`material +(\w+)`).FindStringSubmatch(s.line(0, s.line(0, "a", "encrypt --key shop").out, "inspect").out)[1]
		retire := retireShop + " --yes --material " + material + " --material"
		s.line(2, "", retire+" "+material[:8], "first 32 digits")
		s.line(2, "", retireShop+" --yes --material=") // as with a variable that is not set
		s.line(3, "", retire+" "+strings.Repeat("0", 64), "has no material")
		s.line(3, "", retire+" "+current, "current or pending")
		s.line(0, old, "decrypt", "^hello$")
		s.line(0, "", "key create signer --type signing")
		s.line(3, "", "key retire-material signer", "cannot rotate", "To replace it")
		s.line(3, "", "key retire-material alias/aws/ssm", "AWS managed key")
		s.line(0, "", "key delete shop --yes")
		s.line(3, "", retireShop, "kmsd key undelete shop")
	})
}

func TestReportListsRetiringAndUndoing(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		material, _ := s.rotatePast("shop")
		thief := s.app(0, "create keeper --no-rights")
		s.line(0, "", "key share shop --app keeper --admin")
		s.as(thief, func() { s.all(0, retireShop+" --yes", retireShop+" --undo --yes") })
		s.line(0, "", "user report keeper", `RetireKeyMaterial .*`+material, `ReinstateKeyMaterial .*`+material, "--material ID --undo")
	})
}

func TestCompareRepeatsARetirement(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	t.Run("backup after the rotation", func(t *testing.T) { rollBackRetirement(t, stepKey, "key rotate $N", stepBackup, stepRetire) })
	t.Run("backup before the rotation", func(t *testing.T) { rollBackRetirement(t, stepKey, stepBackup, "key rotate $N", stepRetire) })
}

// rollBackRetirement takes the steps, rolls back, and runs the commands that the comparison prints.
func rollBackRetirement(t *testing.T, before ...string) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // until the clients see that their connections are closed
		s := newFaultSite(newSimulatedMachine(t))
		steps(before...)(s)
		preview := s.do(stepRollback)
		if !regexp.MustCompile(`(?s)UNDOES THIS.*retirement of key material`).MatchString(preview) || strings.Contains(s.do(askMaterials), "KmsdRetirementDate") {
			t.Fatalf("the rollback printed %s", preview)
		}
		undo := printedUndoFile.FindStringSubmatch(preview)[1]
		output, _ := s.command(commandRow{line: "backup compare " + undo + " --recovery-identity $DIR/identity"}, s.proxyURL)
		commands := regexp.MustCompile(`kmsd (key (rotate|retire-material) .*)`).FindAllStringSubmatch(output, -1)
		if !strings.Contains(output, "retired there") {
			t.Fatalf("the comparison printed %s", output)
		}
		for _, command := range commands {
			s.do(strings.Replace(command[1], "retire-material", "retire-material --yes", 1))
		}
		if got := s.do(askMaterials); !strings.Contains(got, "KmsdRetirementDate") {
			t.Errorf("after the printed commands, the materials are %s", got)
		}
	})
}

// The rollback makes the first material current again, and the restore adds the second.
func TestRetiringSparesNewerMaterialAfterARollback(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // until the clients see that their connections are closed
		s := newFaultSite(newSimulatedMachine(t))
		steps(stepKey, stepBackup, "key rotate $N")(s)
		undo := printedUndoFile.FindStringSubmatch(s.do(stepRollback))[1]
		s.do("restore " + undo + " --key $KEY --recovery-identity $DIR/identity")
		output, _ := s.command(commandRow{line: stepRetire}, s.proxyURL)
		if !strings.Contains(output, "is back at older material") || strings.Contains(s.do(askMaterials), "KmsdRetirementDate") {
			t.Errorf("got %s", output)
		}
		steps("key rotate $N", stepRetire)(s)
	})
}
