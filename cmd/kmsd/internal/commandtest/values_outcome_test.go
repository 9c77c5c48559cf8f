package commandtest

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

const parameterStoredSilently = `^Stored /p as version \d+\. It is .*\n$`

func TestParameterPutLosesNoTypeOrKeyByOmission(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "v", "parameter put /p", parameterStoredSilently)
		byAnother := func(line string) {
			s.asUserDenied(`["iam:*"]`, func() { s.line(0, "theirs", line, parameterStoredSilently) })
		}
		s.line(0, "v", "parameter put /p --type String", parameterStoredSilently)
		for range 2 { // the caller has chosen that type
			s.line(0, "v", "parameter put /p", parameterStoredSilently, "String without a key")
		}
		s.line(0, "v", "parameter put /p --type SecureString", parameterStoredSilently)
		byAnother("parameter put /p --type String")
		s.line(0, "v", "parameter put /p --type String", parameterStoredSilently) // a write is not yet a change
		s.line(2, "new", "parameter put /p", "once a SecureString under alias/aws/ssm, and would now be a String", "--key alias/aws/ssm .* --type String")
		s.line(0, "v", "parameter put /p --type SecureString", parameterStoredSilently)
		s.line(0, "v", "parameter put /p", parameterStoredSilently)

		var managed struct{ KeyMetadata struct{ Arn string } }
		s.do("kms:DescribeKey", appInput{"KeyId": "alias/aws/ssm"}, &managed)
		for _, flag := range []string{"--type String", "--key alias/aws/ssm", "--key " + managed.KeyMetadata.Arn} {
			s.line(0, "v", "parameter put /p --key alias/shop", parameterStoredSilently)
			for range 2 { // the second version hides the change from a comparison with the previous one
				s.line(0, "theirs", "parameter put /p "+flag, parameterStoredSilently)
				s.line(2, "new", "parameter put /p", "nothing was stored.* once a SecureString under alias/shop", "Pass --key alias/shop .* or "+flag+" if")
				s.line(2, "new", "parameter put /p --type SecureString", "Pass --key alias/shop ")
			}
			s.line(0, "", "parameter get /p", "^theirs$")
		}
		s.asUserDenied(`["ssm:GetParameterHistory"]`, func() { s.line(0, "v", "parameter put /p", "Stored", "could not check") })
		s.line(0, "v", "parameter put /p --key alias/shop --json", `"type": "SecureString"`, `"keyId": "alias/shop"`)
		s.line(0, "v", "parameter put /p", parameterStoredSilently, "alias/shop")
	})
}

func TestParameterPutAllowsAMoveBetweenOwnKeys(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "v", "parameter put /p --key shop", parameterStoredSilently)
		s.putParameter("/p", s.key) // the same key by another name
		s.line(0, "v", "parameter put /p", parameterStoredSilently)
		s.createdKey("next")
		s.putParameter("/p", "alias/next")
		s.line(0, "v", "parameter put /p", "Stored", "warning: .* to a SecureString under alias/next.* --key "+s.key)
		s.asUserDenied(`["kms:DescribeKey"]`, func() { s.line(0, "v", "parameter put /p", parameterStoredSilently) })

		s.line(0, "v", "parameter put /p --type String")
		s.putParameter("/p", s.key)
		s.line(0, "v", "parameter put /p", "Stored", "warning: .* from a String .* --key alias/next")
		s.line(0, "v", "parameter put /p --type String")
		s.putParameter("/p", s.key)
		s.line(0, "v", "parameter put /p", parameterStoredSilently)
	})
}

func TestSecretRollbackIgnoresDates(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "good", "secret put db")
		s.line(0, "bad", "secret put db")
		date := regexp.MustCompile(`"CreatedDate":\d\d\d`)
		fastClock := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			response := httptest.NewRecorder()
			node.ServeHTTP(response, r)
			body := response.Body.String()
			if first := date.FindString(body); first != "" {
				body = strings.Replace(body, first, `"CreatedDate":999`, 1)
			}
			maps.Copy(w.Header(), response.Header())
			w.WriteHeader(response.Code)
			w.Write([]byte(body))
		})
		s.line(0, "", "secret rollback db --endpoint "+fastClock, " of 2001-")
		s.line(1, "", "secret rollback db --endpoint "+fastClock, "nothing was changed")
		s.line(0, "", "secret get db", "^good$")
	})
}

func TestSecretRollbackRefusesAnUnreadableVersion(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		rollback := "secret rollback db --to " + strings.Repeat("1", 32)
		s.line(0, "2", "secret put db")
		s.line(0, "3", "secret put db")
		s.line(0, "4", "secret put db --key alias/aws/secretsmanager")
		s.line(0, "", "key disable shop --yes")
		s.line(3, "", rollback, "unreadable", "kmsd key enable")
		s.line(0, "", "secret get db", "^4$")
		s.line(0, "", "key enable shop")
		s.line(0, "", rollback, `^db is at version .*\n$`)
		s.asUserDenied(`["secretsmanager:GetSecretValue"]`, func() { s.line(0, "", rollback, "could not check") })
		s.line(0, "", "secret get db", "^v$")
	})
}

func TestSecretCommandsReportAFailedReplica(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const there = " --region ap-south-1"
		replicate := appInput{"SecretId": "db", "AddReplicaRegions": []appInput{{"Region": "ap-south-1", "KmsKeyId": "alias/far"}}}
		s.line(0, "", "key create far"+there)
		s.line(0, "1", "secret put db")
		s.do("secretsmanager:ReplicateSecretToRegions", replicate, nil)
		s.line(0, "2", "secret put db", `^Stored .*\n$`)
		s.asUserDenied(`["kms:*"]`, func() {
			s.line(0, "3", "secret put db", "Stored", "replicate-secret-to-regions .* Region=ap-south-1,KmsKeyId=alias/far")
			s.line(0, "3", "secret put db", "already has", "old value")
			s.line(0, "4", "secret put db")
			s.line(0, "", "secret rollback db", "old value")
		})
		s.line(0, "", "secret get db"+there, "^2$")
		s.asUserDenied(`["secretsmanager:DescribeSecret"]`, func() { s.line(0, "3", "secret put db", "could not check") })
		s.do("secretsmanager:ReplicateSecretToRegions", replicate, nil)
		s.line(0, "", "secret get db"+there, "^3$")
		s.line(0, "3", "secret put db", `^db already has .*\n$`)
	})
}
