package migratecmd_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestSecretWhoseListLacksItsCurrentVersionIsRefused(t *testing.T) {
	withRig(t, func(r *rig) {
		r.call(source, "secretsmanager:CreateSecret", obj{"Name": "empty"})
		r.migrateWithoutWrites(0, fromAWS, "skipped .*it has no value")

		r.put(otherSource, "replica", 1, 1)
		r.call(otherSource, "secretsmanager:ReplicateSecretToRegions", obj{"SecretId": "replica", "AddReplicaRegions": []obj{{"Region": source}}})
		r.replaceInResponses("ListSecretVersionIds", `"Versions"`, `"Absent"`)
		for _, flags := range []string{"", "--update", "--current-only"} {
			r.migrate(1, fromAWS+flags, "refused +secret +replica .*--from-region "+otherSource, "skipped +secret +empty")
		}

		r.put(source, "db", 1, 2)
		r.replaceInResponses("ListSecretVersionIds", "AWSCURRENT", "AWSPENDING")
		r.migrate(1, fromAWS+"db", "lacks the current one: run the command again")
		r.equal("the secret", r.current("db"), nil)
	})
}

func TestSecretThatRotatesWhileItIsReadIsCopied(t *testing.T) {
	withRig(t, func(r *rig) {
		r.put(source, "db", 1, 1)
		next := 2
		r.intercept(func(w http.ResponseWriter, request *http.Request) {
			if operation(request) == "ListSecretVersionIds" && strings.Contains(request.Header.Get("Authorization"), source) {
				r.put(source, "db", next, next)
				next++
			}
			r.node.ServeHTTP(w, request)
		})
		r.migrate(0, fromAWS)
		r.want("db", 3, 3)
	})
}

func TestSecretOfAnAWSServiceIsCopiedAndNeverTagged(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.put(atAWS, "rds!db", 1, 1)
		arn := r.call(atAWS, "secretsmanager:DescribeSecret", obj{"SecretId": "rds!db"})["ARN"].(string)
		r.replaceInResponses("DescribeSecret", `"ARN": ?"`+arn+`"`, `$0, "OwningService": "rds"`)
		r.migrate(0, forth, "create .*AWS keeps rotating it")
		r.migrate(0, forth+"--update", "unchanged .*AWS keeps rotating it")
		r.want("rds!db", 1, 1)

		r.migrate(0, back+"--update")
		r.put(targetRegion, "rds!db", 2, 2)
		r.migrate(0, back+"--update")
		r.equal("its tags", r.call(atAWS, "secretsmanager:DescribeSecret", obj{"SecretId": arn})["Tags"], nil)
	})
}
