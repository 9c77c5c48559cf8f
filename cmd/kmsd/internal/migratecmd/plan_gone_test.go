package migratecmd_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
)

func TestUpdateNamesWhatIsGoneFromAWS(t *testing.T) {
	withRig(t, func(r *rig) {
		long := "shop/" + strings.Repeat("x", 300) // too long for a tag
		for _, name := range []string{"shop/db", "shop/old", long, "/shop/token", "blog/old"} {
			r.put(source, name, 1, 1)
		}
		r.put(otherSource, "shop/other", 1, 1)
		r.put(targetRegion, "shop/own", 1, 1)
		const from = fromAWS + "--key shop "
		r.migrate(0, from)
		r.migrate(0, from+"--prefix copy/")
		r.migrate(0, from+"--from-region "+otherSource)
		r.migrate(0, from+"--update", "Plan: 5 unchanged")

		for _, name := range []string{"shop/old", long, "blog/old"} {
			r.call(source, "secretsmanager:DeleteSecret", obj{"SecretId": name, "ForceDeleteWithoutRecovery": true})
		}
		r.call(source, "ssm:DeleteParameter", obj{"Name": "/shop/token"})
		r.migrateWithoutWrites(1, from+"--update shop/", "Plan: 3 refused, 1 unchanged", "refused +secret +shop/old .*gone from the source",
			"kmsd secret delete shop/old\n", "kmsd parameter delete /shop/token\n")
		r.migrate(1, from+"--update --prefix copy/ --only parameters", "Plan: 1 refused\\.", "kmsd parameter delete /copy/shop/token\n")
		r.migrate(1, from+"--update --exact blog/old", "Plan: 1 refused\\.")
		r.want("shop/old", 1, 1)

		r.call(targetRegion, "secretsmanager:DeleteSecret", obj{"SecretId": "shop/old"})
		r.call(targetRegion, "secretsmanager:UntagResource", obj{"SecretId": long, "TagKeys": []string{"kmsd:source"}})
		r.call(targetRegion, "ssm:DeleteParameter", obj{"Name": "/shop/token"})
		r.migrate(0, from+"--update shop/", "Plan: 1 unchanged")

		r.call(source, "secretsmanager:DeleteSecret", obj{"SecretId": "shop/db"})
		r.migrate(1, from+"--update shop/", "or restore it there.\n +kmsd secret delete shop/db\n")
	})
}

func TestUpdateNamesWhatIsGoneFromVault(t *testing.T) {
	withRig(t, func(r *rig) {
		folders := map[string][]string{"shop/": {"db", "old token", "inner/"}, "shop/inner/": {"key"}, "shopping/": {"list"}}
		address := r.serve(func(w http.ResponseWriter, request *http.Request) {
			path := strings.TrimPrefix(request.URL.Path, "/v1/secret/")
			data := obj{"value": "password"}
			switch {
			case strings.HasPrefix(path, "/v1/sys/"):
				data = obj{"path": "secret/", "type": "kv", "accessor": "kv_1"}
			case folders[path] != nil:
				data = obj{"keys": folders[path]}
			case strings.HasSuffix(path, "/"):
				http.Error(w, `{"errors": []}`, http.StatusForbidden)
				return
			case !strings.Contains(path, "/"):
				http.Error(w, `{"errors": []}`, http.StatusNotFound)
				return
			}
			json.NewEncoder(w).Encode(obj{"data": data})
		})
		r.env = map[string]string{"VAULT_ADDR": address, "VAULT_TOKEN": "token"}
		r.migrate(0, fromVault+"/shop", "3 copied")
		r.migrate(0, fromVault+"/shopping", "1 copied")

		folders["shop/"] = []string{"db", "inner/"}
		r.migrate(1, fromVault+"/shop --update", "Plan: 1 refused, 2 unchanged", "kmsd secret delete shop/old_token\n")
		delete(folders, "shop/inner/")
		r.migrate(1, fromVault+"/shop --update", "Plan: 2 refused, 1 unchanged", "shop/inner/ .*listing the folder")

		folders["shop/inner/"] = []string{"key"}
		r.intercept(func(w http.ResponseWriter, request *http.Request) {
			if operation(request) == "ListSecrets" {
				refuse(w, http.StatusBadRequest, "AccessDeniedException")
				return
			}
			r.node.ServeHTTP(w, request)
		})
		var warnings strings.Builder
		r.stderr = &warnings
		r.migrate(0, fromVault+"/shop --update", "Plan: 2 unchanged")
		if !strings.Contains(warnings.String(), "secrets that are gone from the source are not named") {
			t.Errorf("got the warnings %q", &warnings)
		}
	})
}
