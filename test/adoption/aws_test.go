package adoption

import (
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

const (
	migrateAWS = "kmsd migrate aws --from-profile aws --quota-percent 100000 --key shop "
	// marker is in the values, and must be in no output.
	marker = "swordfish"
)

// newSource returns the user of a second cluster, which u reaches through the profile aws.
func (u *user) newSource() *user {
	source := newUser(u.T, realcluster.Start(u, 1), "eu-west-1")
	u.setProfile(source, source.client.Endpoint)
	return source
}

func (u *user) setProfile(source *user, endpoint string) {
	c := source.cluster
	u.write(".aws/config", fmt.Sprintf("[profile aws]\nendpoint_url = %s\nregion = %s\nca_bundle = %s\naws_access_key_id = %s\naws_secret_access_key = %s\n",
		endpoint, source.client.Region, c.CAFile, c.AccessKeyID, c.SecretAccessKey))
}

func (u *user) migrate(code int, command string, patterns ...string) {
	u.Helper()
	if out := u.run(code, command, patterns...); strings.Contains(out, marker) {
		u.Errorf("%s has printed a value:\n%s", command, out)
	}
}

// addHistories creates a secret whose newest version is not current, and a parameter with an old label.
func (u *user) addHistories() {
	tags := []input{{"Key": "team", "Value": "shop"}}
	u.call("secretsmanager:CreateSecret", input{"Name": "shop/db", "SecretBinary": []byte{0, 255}, "Description": "orders", "Tags": tags})
	u.call("ssm:PutParameter", input{"Name": "/shop/token", "Value": "a,b", "Type": "StringList", "Description": "payments", "Tags": tags})
	for i, labels := range [][]string{{"AWSCURRENT", "blue"}, {"AWSCURRENT"}, {"AWSPENDING"}} {
		u.call("secretsmanager:PutSecretValue", input{"SecretId": "shop/db", "SecretString": fmt.Sprint(marker, i), "VersionStages": labels})
		u.call("ssm:PutParameter", input{"Name": "/shop/token", "Value": fmt.Sprint(marker, i), "Type": "SecureString", "Overwrite": true})
	}
	u.call("ssm:LabelParameterVersion", input{"Name": "/shop/token", "ParameterVersion": 2, "Labels": []string{"live"}})
}

// histories describes what addHistories has made, or its copy.
func (u *user) histories(prefix string) string {
	type tag struct{ Key, Value string }
	type version struct{ VersionId, VersionStages, SecretString, SecretBinary any }
	var all struct {
		Description   string
		Tags, TagList []tag
		Parameters    []struct{ Version, Type, Value, Description, Labels, Tier any }
		Versions      []version
	}
	get := func(action string, in input, out any) { u.check(u.client.Call(u.Context(), action, in, out)) }
	secret, parameter := prefix+"shop/db", "/"+prefix+"shop/token"
	get("secretsmanager:DescribeSecret", input{"SecretId": secret}, &all)
	get("secretsmanager:ListSecretVersionIds", input{"SecretId": secret, "IncludeDeprecated": true}, &all)
	get("ssm:GetParameterHistory", input{"Name": parameter, "WithDecryption": true}, &all)
	get("ssm:ListTagsForResource", input{"ResourceType": "Parameter", "ResourceId": parameter}, &all)
	for i, v := range all.Versions {
		get("secretsmanager:GetSecretValue", input{"SecretId": secret, "VersionId": v.VersionId}, &all.Versions[i])
	}
	namesSource := func(t tag) bool { return t.Key == "kmsd:source" || t.Key == "kmsd:synced" }
	all.Tags = slices.DeleteFunc(all.Tags, namesSource)
	all.TagList = slices.DeleteFunc(all.TagList, namesSource)
	all.Versions = slices.DeleteFunc(all.Versions, func(v version) bool { return strings.HasPrefix(v.VersionId.(string), "kmsd-migration-") })
	return fmt.Sprint(all)
}

func (u *user) wantCopy(source *user, prefix string) {
	u.Helper()
	if got, want := u.histories(prefix), source.histories(""); got != want {
		u.Errorf("the copy %q is\n%s\nwant\n%s", prefix, got, want)
	}
}

const sharingPolicy = `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Principal": {"AWS": "444455556666"}, "Action": "secretsmanager:GetSecretValue", "Resource": "*"}}`

func testAWS(u *user) {
	source := u.newSource()
	source.addHistories()
	source.call("secretsmanager:PutResourcePolicy", input{"SecretId": "shop/db", "ResourcePolicy": sharingPolicy})
	source.run(0, `kmsd key create old; kmsd key create new; echo hello | kmsd encrypt --key new -o `+u.shell.Dir+`/report.enc
for name in shop/deleted other; do printf swordfish | kmsd secret put $name; done; kmsd secret delete shop/deleted --yes
for key in old new; do printf swordfish | kmsd parameter put /shop/moved --key $key; done; kmsd key disable old --yes`)
	source.call("secretsmanager:CreateSecret", input{"Name": "shop/empty"})
	u.migrate(0, "kmsd key create shop; "+migrateAWS+"shop/ --dry-run")
	u.migrate(0, migrateAWS+"shop/ <<<yes", "Type yes", "Result: .* copied")
	u.wantCopy(source, "")
	u.run(2, "env -u AWS_ENDPOINT_URL kmsd rewrap --from-profile aws --key shop missing.enc", "the target: no endpoint")
	u.run(0, "kmsd rewrap --from-profile aws --key shop report.enc")
	u.run(0, "kmsd rewrap --from-profile aws --key shop report.enc; kmsd decrypt report.enc", "already rewrapped\nhello")
	u.run(0, "kmsd key disable shop --yes; kmsd secret get shop/db || kmsd parameter get /shop/token || kmsd key enable shop", "(?s)DecryptionFailure.*InvalidKeyId")

	var calls atomic.Int32
	u.setProfile(source, source.proxy(source.client.Endpoint, func(w http.ResponseWriter, r *http.Request) bool {
		if !isRead(r) {
			u.Errorf("the source got %s", r.Header.Get("X-Amz-Target"))
		}
		return refuseIf(calls.Add(1) <= 5, w, "ThrottlingException")
	}))
	u.migrate(2, migrateAWS, "waiting up to 2m0s for the source", "skipped .*shop/deleted .*it is deleted", "skipped .*shop/empty .*no value",
		"shop/db .*not copied: resource policy", `version 1 \(InvalidKeyId\), the policy of key alias/new, version numbers \(2 becomes 1\)`, "2 skipped, 1 to create, 3 unchanged", "not confirmed")
	u.migrate(1, migrateAWS+"--prefix aws/ --only parameters --yes", "Plan: 2 refused")
	u.migrate(1, migrateAWS+"typo", "nothing to copy")
	u.setProfile(source, source.client.Endpoint)
	testOverwrite(u)
	testLaterChanges(u, source)
	u.setProfile(u, u.client.Endpoint)
	u.migrate(2, migrateAWS+"--prefix copy/ --yes", "the same endpoint, account and Region")
}

func testOverwrite(u *user) {
	u.run(0, `for name in other shop/db; do printf mine | kmsd secret put $name; done
printf mine | kmsd parameter put /shop/token; printf mine | kmsd parameter put /shop/moved --type String`)
	u.migrate(1, migrateAWS+"--yes", "Plan: 4 refused", "has another value")
	u.migrate(1, migrateAWS+"--yes --overwrite", "other .*under another key", "moved .*exists as a String", "Result: 2 refused, 2 skipped, 2 copied")
	u.run(0, "kmsd secret get other; kmsd parameter get /shop/token; kmsd secret get shop/db; kmsd secret rollback shop/db; kmsd secret get shop/db",
		"(?s)^mineswordfish2swordfish1.*mine$")
}

// testLaterChanges copies a rotating secret that has no previous version, and then deletes its source. It also moves labels.
func testLaterChanges(u, source *user) {
	source.call("secretsmanager:CreateSecret", input{"Name": "rotating", "SecretString": marker})
	source.call("secretsmanager:RotateSecret", input{
		"SecretId": "rotating", "RotationLambdaARN": "arn:aws:lambda:eu-west-1:123456789012:function:kmsd-random-password",
		"RotationRules": input{"AutomaticallyAfterDays": 7}, "RotateImmediately": false,
	})
	realcluster.Until(u, "the rotation's test", func() bool {
		return !strings.Contains(source.call("secretsmanager:DescribeSecret", input{"SecretId": "rotating"}), "AWSPENDING")
	})
	source.call("secretsmanager:PutSecretValue", input{"SecretId": "rotating", "SecretString": "next", "VersionStages": []string{"AWSPENDING"}})
	u.migrate(0, migrateAWS+"--yes rotating", "not copied: rotation")
	u.run(0, "kmsd secret history rotating | grep -o 'AWS[A-Z]*' | sort", "^AWSCURRENT\nAWSPENDING\n$")
	source.run(0, "kmsd secret delete rotating --yes")
	u.migrate(1, migrateAWS+"rotating", "deleted in the source, but the target has")

	source.run(0, "printf newer | kmsd parameter put /shop/token")
	for label, version := range map[string]int{"live": 5, "old": 1} {
		source.call("ssm:LabelParameterVersion", input{"Name": "/shop/token", "ParameterVersion": version, "Labels": []string{label}})
	}
	u.migrate(0, migrateAWS+"--yes --overwrite shop/token && kmsd parameter get /shop/token:live", `\(5 becomes 7\), label old\n`, "newer$")
}

// testInterruptions stops a copy before each of its writes, and resumes it.
func testInterruptions(u *user) {
	source := newUser(u.T, u.cluster, "eu-west-1")
	source.addHistories()
	u.setProfile(source, source.client.Endpoint)
	u.run(0, "kmsd key create shop")
	after := func(writes int32, answer func(http.ResponseWriter)) string {
		var seen atomic.Int32
		return " --endpoint " + u.proxy(u.client.Endpoint, func(w http.ResponseWriter, r *http.Request) bool {
			if isRead(r) || seen.Add(1) <= writes {
				return false
			}
			answer(w)
			return true
		})
	}
	expire := func(w http.ResponseWriter) { refuseIf(true, w, "ExpiredTokenException") }
	for writes := range int32(8) {
		command := fmt.Sprint(migrateAWS, "--yes --prefix ", writes, "/")
		u.migrate(1, command+" --only secrets"+after(writes, expire), "again to continue")
		u.migrate(1, command+" --only parameters"+after(min(writes, 5), expire), "again to continue")
		u.migrate(0, command, "Result: 2 copied")
		u.wantCopy(source, fmt.Sprint(writes, "/"))
	}
	untagged := migrateAWS + "--yes --prefix untagged/" // its last write is the tag kmsd:synced
	u.migrate(1, untagged+" --only secrets"+after(8, expire), "again to continue")
	u.migrate(1, untagged+" --only parameters"+after(6, expire), "again to continue")
	u.migrate(0, untagged)
	u.wantCopy(source, "untagged/")

	command := migrateAWS + "--yes --only secrets"
	loseWrite := func(w http.ResponseWriter) {
		w.Header().Set("X-Amzn-Requestid", "1")
		fmt.Fprint(w, "{}")
	}
	u.migrate(1, command+after(2, loseWrite), "differs from the source when it is read back")
	u.call("secretsmanager:PutResourcePolicy", input{"SecretId": "shop/db", "ResourcePolicy": sharingPolicy})
	u.migrate(1, command, "refused .*unfinished copy, and differs in resource policy: --overwrite")
	u.migrate(0, command+" --overwrite", "keeps its resource policy; not copied: the rest of the history")
	u.migrate(0, command, "1 unchanged")
}

// testMany copies several pages of both kinds. In a full run, 10,000 secrets hold more than the command may use.
func testMany(u *user) {
	const maxKiB = 128 << 10
	source, secrets := newUser(u.T, u.cluster, "eu-west-2"), 120
	if sweep.Full() {
		source, secrets = u.newSource(), 10_000
		source.run(0, "kmsd config set --endpoint $AWS_ENDPOINT_URL quota.account-bytes=400MiB")
		u.run(0, "kmsd config set --endpoint $AWS_ENDPOINT_URL quota.account-bytes=400MiB")
	}
	u.setProfile(source, source.client.Endpoint)
	for i := range secrets {
		source.call("secretsmanager:CreateSecret", input{"Name": fmt.Sprint("s", i), "SecretString": fmt.Sprintf("%16384d", i)})
	}
	for i := range 60 {
		source.call("ssm:PutParameter", input{"Name": fmt.Sprint("p", i), "Value": "v", "Type": "String"})
		source.call("ssm:PutParameter", input{"Name": "history", "Value": fmt.Sprint(i), "Type": "String", "Overwrite": true})
	}
	measure := "/usr/bin/time -o used -f '%M KiB, %e s' "
	if exec.CommandContext(u.Context(), "/usr/bin/time", "-f", "%M", "true").Run() != nil { // BSD's has no -f
		measure = ""
	}
	u.migrate(0, "kmsd key create shop; "+measure+migrateAWS+"--yes", fmt.Sprintf("Result: %d copied", secrets+61))
	u.run(0, "kmsd secret get s119; kmsd parameter get history:60", " 11959$")
	if measure == "" {
		testhost.Lacks(u, "GNU time, to check the memory")
	}
	used := u.run(0, "cat used")
	if kib, err := strconv.Atoi(strings.Fields(used)[0]); err != nil || kib > maxKiB {
		u.Errorf("want at most %d KiB", maxKiB)
	}
	u.Logf("%d secrets took %s", secrets, used)
}
