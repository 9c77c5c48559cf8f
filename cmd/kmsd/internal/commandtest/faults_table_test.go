package commandtest

// withoutFaultRow lists the commands that call no API, by reason.
var withoutFaultRow = map[string][]string{
	"works on local files": {
		"init", "recover", "config check", "backup verify", "audit tail", "policy check", "inspect", "age recipient", "age identity",
		"disk remove", "kubernetes identity", "kubernetes credential", "kubernetes restore", "kubernetes recover", "run-child",
	},
	"calls only the servers of a login; see TestSSO…":     {"credentials", "logout"},
	"describes the program":                               {"version", "completion", "complete", "man"},
	"runs or joins a node; see TestNoNodeJoinsAWebServer": {"dev", "server", "setup", "join", "kubernetes run"},
}

// realTimeGroup has the commands that listen on a real socket, which would stop virtual time.
const realTimeGroup = "daemons"

// Steps and texts that several rows use.
const (
	stepKey       = "key create $N"
	stepRetire    = "key retire-material $N --yes"
	stepSecret    = "secret put $N --file $DIR/text"
	stepField     = "secret put $N --field b --generate"
	stepParameter = "parameter put /$N --file $DIR/text"
	stepApp       = "app create $N --key shop"
	stepRole      = stepApp + " --issuer https://shared.invalid --subject a"
	stepTeam      = "team create $N --policy AdministratorAccess"
	stepEmptyTeam = "team create $N --no-rights"
	stepTeamsApp  = "app create $N --no-rights --team $N"
	stepUser      = "user create $N --admin"
	stepBlock     = "user block $N --issuer https://gone.invalid --force --yes"
	stepAccount   = "account create --account-id $ACCOUNT --json"
	stepKMIP      = "kmip client create $N --key shop --key-type ecdsa --out $DIR/client"
	stepXKS       = "xks create $N --key $KEY"
	stepBackup    = "backup create -o $DIR/backup"
	stepRestore   = "restore $DIR/backup --recovery-identity $DIR/identity --yes"
	stepRollback  = stepRestore + " --remove-newer --undo-revocations"
	stepEncrypt   = "encrypt --key shop -o $DIR/encrypted $DIR/text"
	stepSign      = "sign --key signer -o $DIR/signature $DIR/text"
	stepKeyFile   = "disk enroll $DIR/keyfile --name tank --key shop"

	askShop      = "kms:DescribeKey KeyId=alias/shop"
	askKey       = "kms:DescribeKey KeyId=alias/$N"
	askMaterials = "kms:ListKeyRotations KeyId=$KEY IncludeKeyMaterial=ALL_KEY_MATERIAL"
	askKeyPolicy = "kms:GetKeyPolicy KeyId=$KEY"
	askAppPolicy = "iam:GetPolicy PolicyArn=arn:aws:iam::$OWNER:policy/kmsd-app/kmsd-app-$N"
	askSecret    = "secretsmanager:GetSecretValue SecretId=$N"
	askParameter = "ssm:GetParameter Name=/$N WithDecryption=true"

	saysOneNode   = "concerns one node, so it cannot fail over"
	saysNoServer  = "no server is running in"
	saysRepeat    = "(?i)repeat the command|command again"
	saysProgress  = "Done so far: "
	saysNotCopied = `(?m)^failed .*name\d+|name\d+"(?s:.*)command again`
)

var (
	secretIsStored      = shows(askSecret, `"SecretString":"[^,]*$N`)
	parameterIsStored   = shows(askParameter, `"Value":"$N"`)
	memberIsGone        = lacks("GET /v1/members", `"memberId":"$MEMBER","name"`)
	rootKeyChanges      = changes("GET /v1/status", `"rootKeyId":"\w+`)
	recipientsChange    = changes("GET /v1/status", `age1\w+`)
	formerKeyIsRecorded = shows("iam:GetUser UserName=$N", "former-team-keys")
	teamRunsApp         = allOf(shows("iam:GetUser UserName=$N", "run-by"), shows(askAppPolicy, "run-by"),
		shows("iam:ListAttachedRolePolicies RoleName=team-$N", "kmsd-run-"), shows("iam:ListAttachedGroupPolicies GroupName=team-$N", "kmsd-run-"))
)

// teamHas holds if a team's role and group have managed policies that match each pattern.
func teamHas(patterns ...string) condition {
	var all []condition
	for _, pattern := range patterns {
		all = append(all, shows("iam:ListAttachedRolePolicies RoleName=team-$N", pattern), shows("iam:ListAttachedGroupPolicies GroupName=team-$N", pattern))
	}
	return allOf(all...)
}

// serverCommands has a row for every command that calls a server. The rows of a group share a node.
var serverCommands = map[string][]commandRow{
	"keys": {
		{line: stepKey + " --description done", result: shows(askKey, `"Description":"done"`), partial: "has no name yet|exists, but"},
		{line: "key import $N $DIR/material", before: writeKeyMaterial, result: shows(askKey, `"KeyState":"Enabled"`), partial: "has no name yet|exists, but"},
		{line: "key alias signer $N", result: shows(askKey, `"SIGN_VERIFY"`)},
		{line: "key show shop"},
		{line: "key list"},
		{line: `api CreateAlias {"AliasName":"alias/$N","TargetKeyId":"$KEY"}`, before: steps("key create $N-first"), result: shows(askKey, "Enabled")},
		{line: "key share $N --app $N", before: steps(stepApp, stepKey), result: shows(askKeyPolicy, "KmsdShareUse"), partial: "but not checked"},
		{line: "key unshare $N --app $N", before: steps(stepApp, stepKey, "key share $N --app $N"), result: lacks(askKeyPolicy, "KmsdShareUse"), partial: "but not checked"},
		{line: "key public signer"},
		{line: "key public --jwks signer"},
		{line: "key update $N --tag a=b --description done", before: steps(stepKey), result: shows(askKey, `"Description":"done"`), partial: saysProgress},
		{line: "key policy shop"},
		{
			line:   "key alias $N-new $N --move --yes",
			before: steps(stepKey+" --description old", "key alias $N $N-old", "key create $N-new"), result: lacks(askKey, `"Description":"old"`),
		},
		{line: "encrypt --raw --key shop $DIR/text"},
		{line: "key rotate shop"},
		{line: stepRetire, before: steps(stepKey, "key rotate $N"), result: shows(askMaterials, "KmsdRetirementDate")},
		{line: stepRetire + " --undo", before: steps(stepKey, "key rotate $N", stepRetire), result: lacks(askMaterials, "KmsdRetirementDate")},
		{line: "key enable shop"},
		{line: "key disable $N --yes", before: steps(stepKey), result: shows(askKey, `"Disabled"`)},
		{line: "key disable $N/ --yes", before: steps("key create $N/a"), result: shows(askKey+"/a", `"Disabled"`)},
		{line: "key delete $N --yes", before: steps(stepKey), result: shows(askKey, `"PendingDeletion"`)},
		{line: "key undelete $N", before: steps(stepKey, "kms:ScheduleKeyDeletion KeyId=$KEY"), result: shows(askKey, `"Disabled"`), partial: "will not be deleted"},
		{line: "key reset-agreement $KEY", before: steps(askShop)},
		{line: "key reset-policy $KEY --yes", before: createLockedKey, result: shows("kms:GetKeyPolicy KeyId=$KEY", "Enable IAM")},
		{line: stepSign},
		{line: "verify --key signer --signature $DIR/signature $DIR/text", before: steps(stepSign)},
		{line: "csr --key signer --subject /CN=a"},
		{line: stepEncrypt},
		{line: "decrypt $DIR/encrypted", before: steps(stepEncrypt)},
		{line: "rewrap --key $N $DIR/encrypted", before: steps(stepKey, stepEncrypt), result: fileIsRewrapped},
		{line: "age plugin recipient-v1", before: actAsAge, success: "recipient-stanza"},
		{line: stepKeyFile},
		{line: "disk key $DIR/keyfile --name tank", before: steps(stepKeyFile)},
	},
	"values": {
		{line: stepSecret, result: secretIsStored},
		{line: stepSecret + " --new"},
		{
			line: stepSecret + " --key shop", before: steps("secret put $N --file $DIR/identity"),
			result: allOf(secretIsStored, shows("secretsmanager:DescribeSecret SecretId=$N", "KmsKeyId")),
		},
		{
			line: stepSecret + " --field a", before: steps(stepField), partial: "was stored as version",
			result: shows(askSecret, `"b\\":.*"a\\":\\"$N`),
		},
		{
			line: "secret put $N --from $N-old --field a --field b", partial: "was stored as version", result: shows(askSecret, `"c\\":.*"a\\":.*"b\\":`),
			before: steps("secret put $N --field c --generate", "secret put $N-old --field a --generate", "secret put $N-old --field b --generate"),
		},
		{line: "secret edit $N", before: prepareEditor, partial: "was stored as version", result: shows(askSecret, `"b\\":.*"a\\":\\"1`)},
		{
			line: "secret rotate $N --field b --every 30d", before: steps(stepField), partial: "the rotation has (started|ended)",
			result: changes(askSecret, `"SecretString":"[^,]*`),
		},
		{
			line: "secret rotate $N --off", partial: saysRepeat, result: lacks("secretsmanager:DescribeSecret SecretId=$N", "AWSPENDING"),
			before: steps(stepField, "secretsmanager:RotateSecret SecretId=$N RotationLambdaARN=arn:aws:lambda:"+testRegion+":$OWNER:function:kmsd-random-password"),
		},
		{line: "secret diff $N $N", before: steps(stepSecret)},
		{line: "secret find $N --field b", before: steps(stepField)},
		{line: "secret get $N", before: steps(stepSecret)},
		{line: "secret list"},
		{line: "secret history $N", before: steps(stepSecret)},
		{line: "secret rollback $N", before: steps(stepSecret, "secret put $N --file $DIR/identity"), result: secretIsStored},
		{line: "secret delete $N --yes", before: steps(stepSecret), result: shows(askSecret, "marked for deletion")},
		{line: "secret undelete $N", before: steps(stepSecret, "secret delete $N --yes"), result: secretIsStored},
		{line: stepParameter, before: steps("parameter put /$N --file $DIR/identity"), result: parameterIsStored},
		{line: "parameter get /$N", before: steps(stepParameter)},
		{line: "parameter list"},
		{line: "parameter delete /$N --yes", before: steps(stepParameter), result: shows(askParameter, "ParameterNotFound")},
		// A real program would replace the test's process.
		{line: "run --env A=secret:$N -- $DIR/text", before: steps(stepSecret), success: "exec format error"},
		{
			line: "key move-values $N --to shop --yes", before: steps(stepKey, stepSecret+" --key $N", stepParameter+" --key $N"),
			result: valuesAreMoved, partial: "stopped after moving",
		},
		{line: "key rotate-managed", before: steps("kms:DescribeKey KeyId=alias/aws/ssm"), result: changes("kms:DescribeKey KeyId=$KEY", `MaterialId":"\w+`)},
	},
	"migrations": {
		{line: "migrate aws --from-profile source --key shop --yes --wait 1s --only secrets $N", before: fillSource(stepSecret), result: secretIsStored, partial: saysNotCopied},
		{line: "migrate aws --from-profile source --key shop --yes --wait 1s --only parameters /$N", before: fillSource(stepParameter), result: parameterIsStored, partial: saysNotCopied},
		{line: "migrate aws --from-profile source --yes --wait 1s --only keys $N/", before: fillSourceKey, result: shows(askKey, `"Enabled"`), partial: `(?m)^failed |` + saysRepeat},
		{line: "migrate vault --key shop --yes --wait 1s kv", before: actAsVault, result: secretIsStored, partial: saysNotCopied},
	},
	"applications": {
		{line: "app show $N", before: steps(stepApp)},
		{line: "app list"},
		{line: stepApp, result: printedKeyWorks, partial: saysProgress},
		{
			line: "app create $N --key shop --issuer https://new.invalid --subject a", partial: saysProgress,
			before: steps("app create earlier --key shop --issuer https://new.invalid --subject a",
				"iam:DeleteOpenIDConnectProvider OpenIDConnectProviderArn=arn:aws:iam::$OWNER:oidc-provider/new.invalid"),
			result: allOf(shows("iam:ListAttachedRolePolicies RoleName=$N", "PolicyArn"), shows("iam:ListOpenIDConnectProviders", "new.invalid")),
		},
		{line: "app update $N --remove-key shop", before: steps(stepApp + " --key signer"), result: appLacksShop, partial: saysProgress},
		{
			line: "app update $N --subject next --remove-key shop", before: steps(stepRole + " --key signer"), partial: saysProgress,
			result: allOf(shows("iam:GetRole RoleName=$N", "next"), shows(askAppPolicy, "<DefaultVersionId>v2")),
		},
		{
			line: "app delete $N --yes", before: steps(stepRole), partial: saysProgress,
			result: allOf(shows("iam:GetRole RoleName=$N", "NoSuchEntity"), shows(askAppPolicy, "NoSuchEntity")),
		},
		{line: "app rotate $N --cancel --yes", before: beginAppRotation, result: onlyOldKeyRemains, partial: saysProgress},
		{line: "app rotate $N", before: steps(stepApp), result: printedKeyWorks, partial: saysProgress + "|old access key is unchanged"},
		{line: "app rotate $N --finish --yes", before: beginAppRotation, result: keyIsRevoked, partial: saysProgress},
		{
			line: "app delete $N --yes", before: steps(stepApp), partial: saysProgress,
			result: allOf(keyIsRevoked, shows("iam:GetUser UserName=$N", "NoSuchEntity"), lacks("iam:ListPolicies Scope=Local MaxItems=1000", "$N")),
		},
	},
	"leaks and policies": {
		{line: "app revoke $N --yes", before: beginAppRotation, result: lacks("iam:ListAccessKeys UserName=$N", "AKIA"), partial: saysProgress},
		{
			line: "app revoke $N --yes", before: steps(stepApp + " --issuer https://shared.invalid --subject $N"),
			result: shows("GET /v1/blocked-subjects", "$N"), partial: "Blocked the subject",
		},
		{line: "policy refresh --yes", before: storeEarlierApp, result: shows(askAppPolicy, "<DefaultVersionId>v3"), partial: saysRepeat},
	},
	"hand-overs": {
		{line: stepTeamsApp, before: steps(stepEmptyTeam), result: teamRunsApp, partial: saysProgress},
		{line: "app update $N --team $N --yes", before: steps(stepEmptyTeam, "app create $N --no-rights"), result: teamRunsApp, partial: saysProgress},
		{
			line: "app update $N --remove-team $N", before: steps(stepEmptyTeam, stepTeamsApp, "app rotate $N"), partial: saysProgress,
			result: allOf(lacks("iam:GetUser UserName=$N", "run-by"), lacks(askAppPolicy, "run-by"), formerKeyIsRecorded),
		},
		{
			line: "app update $N --team $N-next --yes", before: steps(stepEmptyTeam, "team create $N-next --no-rights", stepTeamsApp, "app rotate $N"),
			result: allOf(shows("iam:GetUser UserName=$N", "$N-next/"), shows(askAppPolicy, "$N-next/"), formerKeyIsRecorded), partial: saysProgress,
		},
	},
	"access as code": {
		{line: "app create $N --exact --no-rights --team $N", before: steps(stepEmptyTeam), result: teamRunsApp, partial: saysProgress},
		{
			line: "app create $N --exact --key $KEY", before: steps(stepEmptyTeam, stepApp+" --team $N", stepKey), partial: saysProgress,
			result: allOf(lacks("iam:GetUser UserName=$N", "run-by"), lacks(askAppPolicy, "run-by"), shows(askAppPolicy, "<DefaultVersionId>v2")),
		},
		{
			line: "app create $N --exact --no-rights --issuer https://shared.invalid --subject next", before: steps(stepRole), partial: saysProgress,
			result: allOf(shows("iam:GetRole RoleName=$N", "next"), shows(askAppPolicy, "<DefaultVersionId>v2")),
		},
		{line: stepTeam + " --exact", result: teamHas("kmsd-team-", "AdministratorAccess"), partial: saysProgress},
		{
			line: "team create $N --exact --own $N/new/", partial: saysProgress,
			before: steps("team create $N --own $N/old/ --group former --issuer https://new.invalid --audience a"),
			result: allOf(teamHas("$N.new"), lacks("iam:ListAttachedGroupPolicies GroupName=team-$N", "$N.old"), lacks("iam:GetRole RoleName=team-$N", "former")),
		},
		{
			line: "user create $N --exact --auditor", before: steps(stepUser), partial: saysProgress,
			result: allOf(appLacksShop, shows("iam:ListAttachedUserPolicies UserName=$N", "KmsdAuditor")),
		},
	},
	"people": {
		{line: "team show $N", before: steps(stepTeam)},
		{line: "team list"},
		{line: "user show $N", before: steps(stepUser)},
		{line: "user list"},
		{
			line: stepTeam, partial: saysProgress,
			result: allOf(shows("iam:ListAttachedRolePolicies RoleName=team-$N", "kmsd-team-"), shows("iam:ListAttachedGroupPolicies GroupName=team-$N", "kmsd-team-")),
		},
		{
			line: "team update $N --remove-policy AdministratorAccess --remove-group former", partial: saysProgress,
			before: steps(stepTeam+" --group former --issuer https://shared.invalid --audience a", "user create $N --team $N"),
			result: allOf(appLacksShop, lacks("iam:GetRole RoleName=team-$N", "former")),
		},
		{
			line: "team delete $N --yes", before: steps(stepTeam, "user create $N --team $N"), partial: saysProgress,
			result: allOf(appLacksShop, shows("iam:GetRole RoleName=team-$N", "NoSuchEntity"), shows("iam:GetGroup GroupName=team-$N", "NoSuchEntity")),
		},
		{line: stepUser, result: printedKeyWorks, partial: saysProgress},
		{
			line: "user update $N --remove-admin --auditor", before: steps(stepUser), partial: saysProgress,
			result: allOf(appLacksShop, shows("iam:ListAttachedUserPolicies UserName=$N", "KmsdAuditor")),
		},
		{line: "user rotate $N", before: steps(stepUser), result: printedKeyWorks, partial: saysProgress + "|old access key is unchanged"},
		{line: "user delete $N --yes", before: steps(stepUser), result: allOf(keyIsRevoked, shows("iam:GetUser UserName=$N", "NoSuchEntity")), partial: saysProgress},
		{line: stepBlock, result: shows("GET /v1/blocked-subjects", "$N")},
		{line: "user unblock $N --issuer https://gone.invalid", before: steps(stepBlock), result: lacks("GET /v1/blocked-subjects", "$N")},
		{line: "user blocked"},
		{line: "user report AIDAAAAAAAAAAAAAAAAAA"},
	},
	"protocols": {
		{line: stepXKS, before: steps(askShop)},
		{line: "xks list"},
		{line: "xks set $N --key shop --yes", before: steps(stepKey, stepXKS), result: lacks("GET /v1/key-stores", "$KEY")},
		{line: "xks rotate $N --finish --yes", before: beginStoreRotation, result: changes("GET /v1/key-stores", "accessKeyId")},
		{line: "xks delete $N --yes", before: steps(askShop, stepXKS), result: lacks("GET /v1/key-stores", "$N")},
		{line: stepKMIP, result: kmipClientIsIn("client"), partial: "was deleted again|" + saysRepeat},
		{line: "kmip client list"},
		{line: "kmip client renew $N --new-key --key-type ecdsa --out $DIR/next", before: steps(stepKMIP), result: kmipClientIsIn("next")},
		{line: "kmip client revoke $N --yes", before: steps(stepKMIP), result: lacks("GET /v1/kmip/clients", "$N")},
		{line: "kmip client revoke $N --fingerprint $PAIR --yes", before: addKMIPKeyPair, result: lacks("GET /v1/kmip/clients", "$PAIR")},
		{line: "kmip object create $N --client $N", before: steps(stepKMIP)},
		{line: "kmip object list"},
		{line: "kmip ca"},
		{line: "kmip rotate-ca --finish --yes", before: steps("kmip rotate-ca"), result: changes("GET /v1/kmip/ca", "BEGIN")},
	},
	"cluster": {
		{line: "login $URL --yes", before: typeRootKey},
		{line: "whoami"},
		{line: "console"},
		{line: "status", noFailover: saysOneNode},
		{line: "doctor", success: "voter"},
		{line: "members"},
		{line: "ca"},
		{line: "usage"},
		{line: "config get"},
		{line: "config set throttle=off"},
		{line: "audit search"},
		{line: "audit search --values-read --user ann"},
		{line: "audit search --invalid-credentials"},
		{line: "explain $OWNER kms:Decrypt $KEY", before: steps(askShop)},
		{line: "policy review"},
		{line: "token create"},
		{line: "token list"},
		{line: "token revoke $TOKEN --yes", before: steps("token create --json"), result: lacks("GET /v1/tokens", "$TOKEN")},
		{line: "repair-time --yes", before: steps("token create --json"), result: lacks("GET /v1/tokens", "$TOKEN")},
		{line: stepAccount},
		{line: "account list"},
		{line: "account close $ACCOUNT --yes", before: steps(stepAccount), result: keyIsRevoked},
		{line: "account purge $ACCOUNT --delete-keys --yes", before: closeAccountWithSecret, result: shows("GET /v1/accounts/$ACCOUNT/values", `"keys":0`), partial: "purge is incomplete"},
		{line: "account purge $ACCOUNT --yes", before: closeAccountWithSecret, result: shows("GET /v1/accounts/$ACCOUNT/values", `"secrets":0`), partial: "purge is incomplete"},
		{line: "account reset-root $ACCOUNT --yes", before: steps(stepAccount), result: keyIsRevoked},
		{line: "account revoke-sessions --yes", before: steps("sts:GetSessionToken"), result: keyIsRevoked},
		{line: "stale-reads start --data $SOCKETDIR", noFailover: saysNoServer},
		{line: "stale-reads stop --data $SOCKETDIR", noFailover: saysNoServer},
		{line: "unfence --yes --data $SOCKETDIR", noFailover: saysNoServer},
		{line: "unseal --reset --data $SOCKETDIR", noFailover: saysNoServer},
		{line: "seal change --data $SOCKETDIR --seal credential:missing --to credential:new --cluster-listen 127.0.0.1:9500", noFailover: "changing the seal"},
		{line: "rotate-ca --finish --yes", before: steps("rotate-ca"), result: changes("GET /v1/ca", "BEGIN")},
		{line: "rotate-root"},
		{line: "root-credential reset --yes", before: renewRootKey, result: keyIsRevoked},
	},
	"members": {
		{line: "leave $MEMBER --yes", before: addRunningMember, result: memberIsGone, noFailover: saysOneNode},
		{line: "remove-peer $MEMBER --yes", before: addDeadMember, result: memberIsGone},
		{line: "audit verify --members $DATA/audit", before: addAuditCopy},
	},
	"backups": {
		{line: stepBackup},
		{line: "backup compare $DIR/backup --recovery-identity $DIR/identity", before: steps(stepBackup)},
		{line: "restore-agreement $KEY", before: steps(askShop)},
		{line: stepRollback, before: steps(stepBackup, stepParameter), result: shows(askParameter, "ParameterNotFound")},
		{line: "resume --yes", before: steps(stepBackup, stepRollback), result: lacks("GET /v1/status", `"suspended"`)},
		{line: stepRestore + " --resource $ARN", before: loseParameter, result: parameterIsStored, partial: saysRepeat},
		{line: stepRestore + " --missing --include-undecided", before: revertDisk, result: parameterIsStored, partial: saysRepeat},
		{line: "rotate-recovery --keep-root --yes", result: recipientsChange},
		{line: "rotate-recovery --rotate-root --yes", result: rootKeyChanges, partial: "so keep it or its shares"},
		{line: "backup recipients $RECIPIENT --rotate-root --yes", before: newBackupRecipient, result: rootKeyChanges, partial: "recipients are in effect"},
		{line: "backup recipients $RECIPIENT --keep-root --yes", before: newBackupRecipient, result: shows("GET /v1/status", "$RECIPIENT")},
	},
	"volumes": {
		{line: "disk rekey $DIR/volume --key $N --crypttab $DIR/crypttab", before: enrollVolume, result: volumeIsRekeyed},
		{line: "disk serve --wait 0s --crypttab $DIR/crypttab", before: actAsSystemd},
	},
	"sign-on": {
		{line: stepSSO + "$N", before: setUpSignOn, result: allOf(shows("GET /v1/sso", "$N"), shows(askProvider, "$N"), oldClientIsGone), partial: saysProgress},
		{line: "sso show"},
		{line: "sso remove --yes", before: setUpSignOn, result: allOf(lacks("GET /v1/sso", "issuer"), oldClientIsGone), partial: saysProgress},
	},
	realTimeGroup: {
		{line: "ssh-agent --key signer --socket $DIR/s", servesUntil: "listening"},
		{line: "pkcs11-agent --key signer --socket $DIR/s", servesUntil: "listening"},
		{line: "k8s-plugin --key shop --socket $DIR/s", servesUntil: `msg="the key `, success: "the key is ready"},
	},
}
