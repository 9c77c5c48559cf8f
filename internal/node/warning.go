package node

import (
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/node/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// A command fixes the cause of a warning. Where no single command can, it shows the cause. Words
// in uppercase are placeholders. A test in cmd/kmsd parses those that run kmsd.
type command struct{ line string }

var (
	fixAddNode       = command{"kmsd token create --ttl 10m"}
	fixBackup        = command{"kmsd backup create --endpoint URL -o FILE"}
	fixBucketKey     = command{"aws s3api delete-bucket-encryption --bucket BUCKET --endpoint-url STORE-URL"}
	fixByteQuota     = command{"kmsd config set quota.cluster-bytes=SIZE --endpoint URL"}
	fixCertificate   = command{"cp NEW-CERTIFICATE TLS-CERT-FILE && cp NEW-KEY TLS-KEY-FILE"}
	fixClock         = command{"timedatectl set-ntp true"}
	fixClone         = command{"ssh HOST-OF-THE-COPY sudo systemctl disable --now kmsd"}
	fixKMIPClient    = command{"kmsd kmip client renew NAME --endpoint URL"}
	fixKMIPOldKey    = command{"kmsd kmip client revoke NAME --fingerprint FINGERPRINT --endpoint URL"}
	fixKMIPServer    = command{"cp NEW-CERTIFICATE KMIP-CERT-FILE && cp NEW-KEY KMIP-KEY-FILE"}
	fixCompareBackup = command{"kmsd backup compare BACKUP --recovery-identity RECOVERY-FILE --endpoint URL"}
	fixCompareFormer = compareElsewhere("on each old node once it is stopped, with the new cluster's URL")
	fixCompareMember = compareElsewhere("on the forked member, once it is stopped")
	fixDevOrigin     = command{"kmsd init --data NEW-DIRECTORY --cluster-advertise HOST:9500 --seal file:NEW-KEY-FILE"}
	fixFIPS          = command{"sudo systemctl edit kmsd && sudo systemctl restart kmsd"}
	fixHandshake     = command{"ping -c 3 -M do -s SIZE MEMBER  # SIZE is the MTU minus 28 (IPv6: 48). If this fails, correct the MTU; otherwise restart that member"}
	fixHold          = command{"ssh HOLDING-MEMBER 'sudo rm /etc/systemd/system/kmsd.service.d/hold.conf && sudo systemctl daemon-reload && sudo systemctl restart kmsd'"}
	fixMember        = command{"ssh UNHEALTHY-MEMBER sudo systemctl restart kmsd"}
	fixOldBackups    = command{"rm OLD-BACKUP-FILES"}
	fixOldObjects    = command{"aws s3 rm OLD-BACKUP-URL"}
	fixRecovery      = command{"kmsd rotate-recovery --endpoint URL"}
	fixRehearsal     = command{"kmsd setup --init --from-backup BACKUP --recovery-identity RECOVERY-FILE"}
	fixRepairTime    = command{"kmsd repair-time"}
	fixReseal        = command{"kmsd setup --reseal"}
	fixResume        = command{"kmsd resume"}
	fixSeal          = command{"kmsd seal change --config /etc/kmsd/kmsd.yaml --to file:NEW-KEY-FILE"}
	fixSettings      = command{"sudoedit /etc/kmsd/kmsd.yaml && sudo systemctl restart kmsd"}
	fixSpareSeal     = command{"kmsd seal change --config /etc/kmsd/kmsd.yaml --to file:KEY-FILE --to passphrase:/dev/tty"}
	fixStaleReads    = command{"kmsd stale-reads stop"}
	fixTrustDisk     = command{"sudo systemctl stop kmsd && sudo -u kmsd kmsd recover --trust-disk --config /etc/kmsd/kmsd.yaml; sudo systemctl start kmsd"}
	fixStartStale    = command{"kmsd stale-reads start --for 4h"}
	showMembers      = command{"kmsd members"}
	showLog          = command{"journalctl -u kmsd --since yesterday"}
	showPolicies     = command{"kmsd policy review"}
)

// The fixes of deadlines need the credentials of the resource's account.
var (
	fixKeyDeletion       = command{"kmsd key undelete KEY-ARN --endpoint URL && kmsd key enable KEY-ARN --endpoint URL"}
	fixMaterial          = command{"aws kms import-key-material --key-id KEY-ARN --import-token fileb://TOKEN --encrypted-key-material fileb://WRAPPED --valid-to DATE --region REGION --endpoint-url URL"}
	fixParameterExpiry   = command{"aws ssm put-parameter --name NAME --value file://VALUE-FILE --overwrite --policies '[]' --region REGION --endpoint-url URL"}
	fixSecretDeletion    = command{"kmsd secret undelete SECRET-ARN --endpoint URL"}
	showRotationFailures = command{"kmsd audit search --secret NAME --refused --json --region REGION --endpoint URL"}
)

// showDiskUse lists what takes the space in a directory.
func showDiskUse(dir string) command {
	return command{"sudo du -xh --max-depth=2 '" + strings.ReplaceAll(dir, "'", `'\''`) + "'"}
}

func compareDirectory(dir string) command {
	return command{doctor.CompareDirectory(doctor.Quote(dir))}
}

func compareStopped(dataDir string) command {
	return command{"sudo systemctl stop kmsd && " + compareDirectory(dataDir).line + " --endpoint URL"}
}

// compareElsewhere stops no node, because an operator may run it on this one, which the quorum needs.
func compareElsewhere(where string) command {
	return command{compareDirectory("/var/lib/kmsd").line + " --endpoint URL # " + where}
}

func compareBackup(location string) command {
	if strings.HasPrefix(location, "s3://") {
		return command{"aws s3 cp " + doctor.Quote(location) + " BACKUP && " + fixCompareBackup.line}
	}
	return command{strings.Replace(fixCompareBackup.line, "BACKUP", doctor.Quote(location), 1)}
}

func deleteDirectory(dir string) command { return command{"sudo rm -r " + doctor.Quote(dir)} }

func acceptLoss(file string) command {
	return command{"sudo rm " + doctor.Quote(file) + " # if the records cannot be put back"}
}

func acceptGap(file string) command {
	return command{"sudo -u kmsd touch " + doctor.Quote(file) + " # if no node has the records"}
}

func showInodeUse(dir string) command { return command{doctor.ShowInodeUse(dir)} }

func verifyAudit(dir string) command { return command{doctor.VerifyAudit(dir)} }

// The fixes for problems with the next start.
var (
	fixAWSProfile   = command{"sudoedit AWS-CONFIG-FILE  # restore the profile, or correct audit.bucket"}
	fixChangedSeal  = command{"sudo kmsd config check --config /etc/kmsd/kmsd.yaml && sudo systemctl restart kmsd"}
	fixSealInMemory = command{fixSeal.line + "  # or set seal-in-memory, if something provides the file at each boot"}
	fixSettingsFile = command{"sudoedit /etc/kmsd/kmsd.yaml && sudo kmsd config check --config /etc/kmsd/kmsd.yaml"}
	showMounts      = command{"findmnt  # repair the mount or the device that does not respond"}
)

func showFiles(dir string) command {
	return command{"ls -lR " + doctor.Quote(dir) + "  # put the file back, or replace this node"}
}

func resetPermissions(dir string, uid int) command {
	dir = doctor.Quote(dir + "/") // it may be a symbolic link
	return command{"sudo systemctl stop kmsd; sudo chown -R " + strconv.Itoa(uid) + " " + dir + " && sudo chmod -R u+rwX,go= " + dir + " && " + doctor.FixStart}
}

func replaceSeal(s *config.Seal) command {
	if s.String() == config.TPMSeal {
		return fixReseal
	}
	if s.Interactive() && s.Kind != config.SealPassphrase { // the node can make new shares, but has no terminal
		return command{strings.Replace(fixSeal.line, "file:NEW-KEY-FILE", s.String(), 1)}
	}
	return fixSeal
}

// addSpareSeal returns the command that adds an offline spare.
func addSpareSeal(seals config.Seals) command {
	if len(seals) == 1 && seals[0].String() == config.TPMSeal {
		return fixReseal
	}
	return fixSpareSeal
}

func deleteBackups(c *config.Backup) command {
	if strings.Contains(c.Dir, "://") {
		return fixOldObjects
	}
	return fixOldBackups
}

// A warning is a condition that an operator should fix.
type warning struct {
	text string
	fix  command
}

// warningsWith gives several warnings the same fix.
func warningsWith(fix command, texts []string) (warnings []warning) {
	for _, text := range texts {
		warnings = append(warnings, warning{text, fix})
	}
	return warnings
}

// warn adds warnings to a status. Nothing else may, so that each has a fix.
func warn(out *admin.GetStatusResponse, warnings ...warning) {
	for _, w := range warnings {
		out.Warnings = append(out.Warnings, w.text)
		out.Fixes = append(out.Fixes, admin.Fix{Warning: w.text, Command: w.fix.line})
	}
}

// quorumWarning is for a cluster that tolerates no further failure.
func quorumWarning(q *admin.Quorum) warning {
	if q.Healthy < q.Voters {
		return warning{q.String(), fixMember}
	}
	return warning{q.String(), fixAddNode}
}
