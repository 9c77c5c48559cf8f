package migratecmd_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

const update = fromAWS + "--update "

func TestUpdateCopiesWhatOnlyTheSourceHasChanged(t *testing.T) {
	withRig(t, func(r *rig) {
		for _, name := range names {
			r.put(source, name, 1, 2)
			r.migrate(0, fromAWS+"--current-only "+name)
			r.migrateWithoutWrites(0, update+name, "1 unchanged")

			r.put(source, name, 3, 3)
			r.migrateWithoutWrites(1, fromAWS+name, "another value: --update")
			r.migrateWithoutWrites(0, update+"--dry-run "+name, "1 to update")
			r.migrate(0, update+name, "1 copied")
			r.want(name, 3, 2)

			r.put(targetRegion, name, 1, 1) // the source's history has this value
			r.migrateWithoutWrites(0, update+name, "skipped .*only the target has changed")
			r.migrate(0, fromAWS+"--overwrite --dry-run "+name, "overwrite .*is newer: --update")

			r.put(source, name, 4, 4)
			r.migrateWithoutWrites(1, update+name, "refused .*both sides have changed.*--overwrite")
			r.migrate(0, fromAWS+"--overwrite "+name, "may be newer: --update")
			r.put(source, name, 1, 1) // the target's history has this value
			r.migrate(0, update+name)
			r.want(name, 1, 5)
		}
	})
}

func TestAdvisedOverwriteChangesOneName(t *testing.T) {
	withRig(t, func(r *rig) {
		all := []string{"s/db", "s/db-admin", "/s/db"}
		for _, name := range all {
			r.put(source, name, 1, 1)
		}
		r.migrate(0, update, "unless it was deleted in the target")
		for _, name := range all {
			r.put(targetRegion, name, 2, 2)
		}
		r.put(source, "s/db", 3, 3)
		r.addTags(source, "s/db", 1)
		_, out := r.run(update)
		r.migrate(0, fromAWS+regexp.MustCompile(`--overwrite .*`).FindString(out), "lacks tags of the source")
		r.want("s/db", 3, 3)
		r.want("s/db-admin", 2, 2)
		r.want("/s/db", 2, 2)
		r.migrate(2, fromAWS+"--exact", "needs a name")
	})
}

func TestSyncTagNamesBothVersions(t *testing.T) {
	withRig(t, func(r *rig) {
		id := strings.Repeat("a", 32)
		r.call(source, "secretsmanager:CreateSecret", obj{"Name": "db", "SecretString": "password1", "ClientRequestToken": id})
		r.put(source, "/token", 1, 2)
		for _, name := range names {
			r.tag(source, name, obj{"Key": "kmsd:synced", "Value": "7 a b"}, obj{"Key": "kmsd:source", "Value": "AWS elsewhere"})
		}
		r.migrate(0, fromAWS+"--current-only")
		for name, want := range map[string]string{"db": "^1 " + id + " " + id + "$", "/token": `^1 2@\d{12,} 1@\d{12,}$`} {
			if got := r.tagOf(targetRegion, name, "kmsd:synced"); !regexp.MustCompile(want).MatchString(got) {
				r.Errorf("%s has the tag %q, want %s", name, got, want)
			}
		}
	})
}

func TestUpdateSeesRollbacksAndRecreatedParameters(t *testing.T) {
	withRig(t, func(r *rig) {
		first, second := strings.Repeat("a ", 16), strings.Repeat("b!", 16) // neither fits into the tag
		r.call(source, "secretsmanager:CreateSecret", obj{"Name": "db", "SecretString": "password1", "ClientRequestToken": first})
		r.call(source, "secretsmanager:PutSecretValue", obj{"SecretId": "db", "SecretString": "password2", "ClientRequestToken": second})
		r.put(source, "/token", 2, 2)
		r.migrate(0, fromAWS)

		time.Sleep(time.Second)
		r.call(source, "secretsmanager:UpdateSecretVersionStage", obj{"SecretId": "db", "VersionStage": "AWSCURRENT", "MoveToVersionId": first, "RemoveFromVersionId": second})
		r.call(source, "ssm:DeleteParameter", obj{"Name": "/token"})
		r.put(source, "/token", 1, 1)
		r.migrate(0, update, "2 copied")
		r.want("db", 1, 3)
		r.want("/token", 1, 2)
	})
}

func TestUpdateTagsEqualValuesWithoutAsking(t *testing.T) {
	withRig(t, func(r *rig) {
		r.call(targetRegion, "secretsmanager:CreateSecret", obj{"Name": "db", "SecretString": "password2", "KmsKeyId": "alias/shop"})
		r.call(targetRegion, "ssm:PutParameter", obj{"Name": "/token", "Value": "password2", "Type": "SecureString", "KeyId": "alias/shop"})
		for _, name := range names {
			r.put(source, name, 1, 1)
			r.migrateWithoutWrites(1, update+name, "no tag kmsd:synced.*--overwrite")
			r.put(source, name, 2, 2)
			r.migrateWithoutWrites(0, fromAWS+name, "1 unchanged")
			r.migrateWithoutWrites(0, update+"--dry-run "+name, "1 unchanged")
			r.migrate(0, "aws --from-profile source --update "+name, "Plan: 1 unchanged.\n$")
			r.put(source, name, 3, 3)
			r.migrate(0, update+name)
			r.want(name, 3, 2)
		}
	})
}

func TestSyncTagCountsOnlyForItsSource(t *testing.T) {
	withRig(t, func(r *rig) {
		all := []string{"db", "/token", "long" + strings.Repeat("x", 300)}
		for _, name := range all {
			r.put(source, name, 1, 1)
			r.put(otherSource, name, 1, 1)
		}
		r.migrate(0, fromAWS)
		r.migrateWithoutWrites(0, update+"--from-region "+otherSource, "3 unchanged")
		for _, name := range all {
			r.put(source, name, 2, 2)
			r.put(otherSource, name, 9, 9)
		}
		r.migrateWithoutWrites(1, update+"--change-source --from-region "+otherSource, "no tag kmsd:synced", "3 refused")

		newAddress := r.serve(r.node.ServeHTTP)
		r.check(os.WriteFile(r.profiles, fmt.Appendf(nil, profiles, newAddress, source, testkit.AccessKey, testkit.RootSecret), 0o600))
		r.migrate(0, update+"--change-source")
		for _, name := range all {
			r.want(name, 2, 2)
		}
	})
}

func TestStoppedUpdateUndoesNoValue(t *testing.T) {
	withRig(t, func(r *rig) {
		for _, kind := range names {
			for n := 1; n <= 2; n++ { // the value, and the tag
				name := fmt.Sprint(kind, n)
				r.put(source, name, 1, 1)
				r.migrate(0, fromAWS+name)
				r.put(source, name, 2, 2)
				if _, stopped := r.stop(n, lost, update+name); !stopped {
					r.Fatalf("%s has no write %d", name, n)
				}
				r.put(targetRegion, name, 3, 3)
				r.run(update + name)
				r.want(name, 3, 3)
			}
		}
	})
}

func TestSyncTagDoesNotObstructResuming(t *testing.T) {
	withRig(t, func(r *rig) {
		for _, name := range names {
			r.put(source, name, 1, 3)
			r.stop(2, denied, fromAWS+name)
			r.tag(targetRegion, name, obj{"Key": "kmsd:synced", "Value": "1 a b"})
			r.migrate(0, update+name, "1 to resume")
			r.want(name, 3, 3)
		}
	})
}

func TestUpdateFromVault(t *testing.T) {
	for engine, afterTargetChange := range map[string]int{"1": 1, "2": 0} {
		t.Run("KV"+engine, func(t *testing.T) {
			withRig(t, func(r *rig) {
				var number atomic.Int32
				address := r.serve(func(w http.ResponseWriter, request *http.Request) {
					data := obj{"n": number.Load()}
					switch path := request.URL.Path; {
					case strings.HasPrefix(path, "/v1/sys/"):
						data = obj{"path": "secret/", "type": "kv", "accessor": "kv_1", "options": obj{"version": engine}}
					case request.FormValue("list") == "true":
						data = obj{"keys": []string{"db"}}
					case path == "/v1/secret/metadata/db":
						data = obj{"versions": obj{fmt.Sprint(number.Load()): obj{}}}
					case path == "/v1/secret/data/db":
						data = obj{"data": data}
					}
					json.NewEncoder(w).Encode(obj{"data": data})
				})
				r.env = map[string]string{"VAULT_ADDR": address, "VAULT_TOKEN": "token"}
				for range 2 {
					want := fmt.Sprintf(`{"n":%d}`, number.Add(1))
					r.migrate(0, fromVault+" --update")
					if got := r.current("db"); got != want {
						r.Errorf("db serves %v, want %s", got, want)
					}
					r.migrateWithoutWrites(0, fromVault+" --update", "1 unchanged")
				}
				r.put(targetRegion, "db", 9, 9)
				r.migrateWithoutWrites(afterTargetChange, fromVault+" --update")
			})
		})
	}
}
