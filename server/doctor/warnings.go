package doctor

// This file is the table of warnings. A new warning takes a row here, and the code that detects it.
// IDs are permanent.

// Copies of the state, and members that cannot take part.
var (
	WarnTwoClusters = kind("two-clusters", Node, Failed, "two clusters are running",
		compareData+" # on each old node once it is stopped, with the new cluster's URL", Shared, Compare)
	WarnSucceeded = kind("member-recovered", Node, Failed, "two clusters are running",
		compareData+" # on each old node once it is stopped, with the new cluster's URL", Shared, Compare)
	WarnRival = kind("rival-cluster", Node, Failed, "two clusters are running",
		compareData+" # on each node of one cluster once it is stopped, with the other's URL", Shared, Compare)
	WarnFenced       = kind("fenced", Node, Failed, "this node is fenced", FixStop+" && "+compareData, Compare)
	WarnForkedMember = kind("forked-member", Node, Failed, "the members' histories have forked",
		compareData+" # on the forked member, once it is stopped", Shared, Compare, Retains)
	WarnForkedNode  = kind("forked-node", Node, Failed, "the members' histories have forked", FixStop+" && "+compareData, Compare, Retains)
	WarnBackupAhead = kind("backup-ahead", Backups, Failed, "a backup has writes that this cluster lacks",
		"kmsd backup compare PATH --recovery-identity RECOVERY-FILE --endpoint URL", Compare, Retains)
	WarnEarlierBackup = kind("earlier-backup-ahead", Backups, Failed, "a backup from before a recovery has writes that this cluster lacks",
		RunHere, Compare, Retains)
	WarnCopyAhead = kind("kept-copy-ahead", Node, Warning, "an earlier copy of the state may have keys that the cluster lacks",
		compareCopy, Compare, Retains)
	WarnDroppedWrites = kind("dropped-writes", Node, Warning, "an earlier copy of the state may have writes that a recovery dropped",
		"ls -l PATH", Retains)
	WarnKeptCopy    = kind("kept-copy", Node, Warning, "an earlier copy of the state retains destroyed secrets", "sudo rm -r PATH", Retains)
	WarnRemovedCopy = kind("removed-node-copy", Node, Warning, "an earlier copy of the state retains destroyed secrets", ShowMembers, Retains)
	WarnStateLost   = kind("state-lost", Node, Warning, "Raft state was lost, and no leader has resent it", RunHere)
	WarnClone       = kind("clone", Node, Warning, "a clone of a member was refused", "ssh HOST-OF-THE-COPY sudo systemctl disable --now kmsd")
	WarnDiverged    = kind("diverged", Node, Warning, "the members' states differ, or memory is damaged", ShowLog)
	WarnLostEntry   = kind("lost-entry", Node, Warning, "the end of the Raft log was dropped", ShowLog)
)

// Quorum and progress.
var (
	WarnFewVoters      = kind("few-voters", Cluster, Warning, "the cluster has too few voters to tolerate a failure", FixAddNode)
	WarnUnhealthyVoter = kind("unhealthy-voter", Cluster, Warning, "a voter is unhealthy, and the cluster tolerates no further failure", fixMember)
	WarnWritesStalled  = kind("writes-stalled", Node, Failed, "no write can commit", fixMember, Shared)
	WarnWritesHung     = kind("writes-hung", Node, Warning, "this node could not take writes as the leader", fixMember)
	WarnStalled        = kind("stalled", Node, Warning, "this node is not catching up with the leader", fixMember)
	WarnNoQuorum       = kind("no-quorum", Node, Warning, "this node has no quorum", "kmsd stale-reads start --for 4h")
	WarnTooStale       = kind("too-stale", Node, Warning, "this node has no quorum, and its state is too old to serve", RunHere)
	WarnServingStale   = kind("serving-stale", Node, Warning, "this node serves stale reads", ShowMembers)
	WarnStaleStarted   = kind("stale-reads-started", Node, Warning, "stale reads were started by hand", "kmsd stale-reads stop")
	WarnSnapshots      = kind("snapshots-failing", Node, Warning, "snapshots are failing", ShowLog)
	WarnNotErased      = kind("not-erased", Node, Warning, "destroyed secrets may still be on the disk", ShowLog)
	WarnRootRotation   = kind("root-key-rotation", Node, Warning, "the rotation of the root key waits for a member", fixMember)
	WarnVersionHeld    = kind("version-held", Node, Warning, "the cluster version is held", fixHold)
	WarnVersionTooOld  = kind("version-too-old", Cluster, Failed, "a member keeps the cluster at a version that is too old for writes", ShowMembers)
	WarnPaused         = kind("paused", Node, Warning, "scheduled tasks are paused after a restore", "kmsd resume")
)

// Clocks.
var (
	WarnClockSkew = kind("clock-skew", Clock, Warning, "clock skew", "timedatectl set-ntp true")
	WarnClockJump = kind("clock-jump", Clock, Failed, "deletion, expiration and rotation are suspended because the clocks have jumped ahead or the cluster was stopped for more than a day",
		"kmsd resume")
	WarnDatesAhead = kind("dates-ahead", Clock, Failed, "the cluster has dates that are ahead of the clocks", "kmsd repair-time")
)

// The next start, seals and settings. A problem with the next start can have a more specific fix.
var (
	WarnStartFails  = kind("start-fails", Node, Failed, "the node would not start, or clients would reject it", ShowSettings, Retested)
	WarnStartAtRisk = kind("start-at-risk", Node, Warning, "the node may not start again", ShowSettings, Retested)
	WarnSealFails   = kind("seal-fails", Seal, Failed, "no seal opens the node, so do not restart it", FixSealAccess, Retested)
	WarnSealAtRisk  = kind("seal-at-risk", Seal, Warning, "a seal may not open the node", ShowSettings, Retested)
	WarnSealFailed  = kind("seal-failed-at-start", Seal, Warning, "a seal failed when the node started", ShowLog)
	WarnSealOnDisk  = kind("seal-on-data-disk", Seal, Warning, "the seal's key file is on the data directory's file system", FixSeal)
	WarnWeakSeal    = kind("weak-seal", Seal, Warning, "the seal's passphrase may be a comment", FixSeal)
	WarnSpareLost   = kind("spare-seal-lost", Seal, Warning, "a spare seal that is not in this node's settings can no longer unseal it, because the root key was rotated or the node was recovered",
		"sudo kmsd seal change"+withConfig+" --to file:KEY-FILE --to passphrase:/dev/tty")
	WarnFIPSOnly  = kind("fips-only", Node, Warning, "this FIPS mode is not supported", "sudo systemctl edit kmsd && "+FixRestart)
	WarnDevOrigin = kind("dev-origin", Node, Warning, "kmsd dev created this cluster and printed its root credential",
		"kmsd init --data NEW-DIRECTORY --cluster-advertise HOST:9500 --seal file:NEW-KEY-FILE")
	WarnExampleSecret = kind("example-secret", Node, Warning, "a root access key has AWS's published example secret", "sudo kmsd root-credential reset")
	WarnTrustPolicies = kind("trust-policies", Node, Warning, "stored trust policies would be refused today", "kmsd policy review")
	WarnByteQuota     = kind("byte-quota", Node, Warning, "the stored values are near their quota",
		"kmsd config set quota.cluster-bytes=SIZE --endpoint URL")
	WarnKeyQuota = kind("key-quota", Node, Warning, "an account's keys are near their quota",
		"kmsd config set quota.keys-per-region=NUMBER --endpoint URL")
	WarnClientsHidden = kind("clients-hidden", Node, Warning, "a proxy hides the clients' addresses", FixSettings)
)

// Certificates.
var (
	WarnNodeCertificate = kind("node-certificate", Certificates, Warning, "the node certificate was not renewed", ShowLog, Retested)
	WarnAPICertificate  = kind("api-certificate", Certificates, Warning, "the API certificate expires soon", fixCertificate, Retested)
	WarnKMIPCertificate = kind("kmip-certificate", Certificates, Warning, "the KMIP certificate expires soon",
		"cp NEW-CERTIFICATE KMIP-CERT-FILE && cp NEW-KEY KMIP-KEY-FILE", Retested)
	WarnXKSCertificate = kind("xks-certificate", Certificates, Warning, "the XKS certificate expires soon",
		"cp NEW-CERTIFICATE XKS-CERT-FILE && cp NEW-KEY XKS-KEY-FILE", Retested)
	WarnCertificateChain = kind("certificate-chain", Certificates, Warning, "an intermediate or root in a listener's chain expires soon",
		"cp NEW-CHAIN CERT-FILE", Retested)
	WarnKMIPClient = kind("kmip-client", Certificates, Warning, "a KMIP client's certificate expires soon",
		"kmsd kmip client renew NAME --endpoint URL")
	WarnKMIPOldKey = kind("kmip-old-certificate", Certificates, Warning, "a KMIP client's old certificate expires soon",
		"kmsd kmip client revoke NAME --fingerprint FINGERPRINT --endpoint URL")
)

// Disks and the audit log.
var (
	WarnDiskLow      = kind("disk-low", DiskSpace, Warning, "a volume is low on space", showPathUse)
	WarnDiskFilling  = kind("disk-filling", DiskSpace, Warning, "a volume is filling up", showPathUse)
	WarnInodesLow    = kind("inodes-low", DiskSpace, Warning, "a volume is low on inodes", showInodeUse)
	WarnAuditEvicted = kind("audit-evicted", DiskSpace, Warning, "audit records are deleted early", FixSettings)
	WarnAuditTarget  = kind("audit-target", Node, Warning, "an audit target is behind", ShowLog)
	WarnAuditDamaged = kind("audit-damaged", Audit, Warning, "the audit log continues after a file that is damaged or was modified",
		"sudo kmsd audit verify PATH")
	WarnAuditMissing  = kind("audit-missing", Audit, Warning, "audit records are missing", "sudo rm PATH")
	WarnAuditGap      = kind("audit-gap", Audit, Warning, "this node's searches lack audit records", "sudo -u kmsd touch PATH")
	WarnAuditCopyLags = kind("audit-copy-lags", Audit, Warning, "this node's searches lack the newest part of another node's audit log", ShowLog)
)

// Backups.
var (
	WarnBackupNeeded   = kind("backup-needed", Backups, Warning, "a new backup is needed", FixBackup)
	WarnBackupsLocal   = kind("backups-on-nodes", Backups, Warning, "keys would be lost with the nodes", FixBackup)
	WarnBackupsFailing = kind("backups-failing", Backups, Warning, "automatic backups are failing", ShowLog)
	WarnBackupsLost    = kind("backups-lost", Backups, Warning, "automatic backups are lost as soon as they are written", FixSettings)
	WarnBackupDir      = kind("backup-dir", Backups, Warning, "backup.dir is unsuitable", FixSettings)
	WarnBackupsLeft    = kind("backups-left-over", Backups, Warning, "some backups do not expire", "rm OLD-BACKUP-FILES")
	WarnBackupOwnKey   = kind("backups-under-own-key", Backups, Failed, "the automatic backups cannot be restored while this cluster is off",
		"aws s3api delete-bucket-encryption --bucket BUCKET --endpoint-url STORE-URL")
	WarnRecipients = kind("backup-recipients", Backups, Warning, "the backup recipients need a review", "sudo kmsd backup recipients PUBLIC-KEYS")
	WarnRehearsal  = kind("rehearsal", Backups, Warning, "this cluster is a rehearsal",
		"kmsd setup --init --from-backup BACKUP --recovery-identity RECOVERY-FILE")
)

// Deadlines. Their fixes need the credentials of the resource's account.
var (
	WarnKeyDeletion = kind("key-deletion", Deadlines, Warning, "a used key is pending deletion",
		"kmsd key undelete KEY-ARN --endpoint URL && kmsd key enable KEY-ARN --endpoint URL")
	WarnMaterialMissing = kind("material-missing", Deadlines, Warning, "a used key has lost its imported material", fixMaterial)
	WarnMaterialExpiry  = kind("material-expiry", Deadlines, Warning, "imported key material expires", fixMaterial)
	WarnKeyRotation     = kind("key-rotation", Deadlines, Warning, "the rotation of a key is overdue", "kmsd resume")
	WarnSecretDeletion  = kind("secret-deletion", Deadlines, Warning, "a used secret is scheduled for deletion",
		"kmsd secret undelete SECRET-ARN --endpoint URL")
	WarnSecretRotation = kind("secret-rotation", Deadlines, Warning, "the rotation of a secret has failed or is overdue",
		"kmsd audit search --secret NAME --refused --json --region REGION --endpoint URL")
	WarnParameterExpiry = kind("parameter-expiry", Deadlines, Warning, "a parameter expires",
		"aws ssm put-parameter --name NAME --value file://VALUE-FILE --overwrite --policies '[]' --region REGION --endpoint-url URL")
)
