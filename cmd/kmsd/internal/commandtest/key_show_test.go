package commandtest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestKeyShowHasUseAndRotation(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.wantAbsent(s.line(0, "", "key show shop", "Last rotated +never", "Last used +never", `Can use +\S+:root\nGrants +none`), "Not ")
		s.line(0, "x", "encrypt --key shop")
		s.all(0, "key rotate shop", "app create checkout --key shop", "app create job --no-rights", "key share shop --app job --only encrypt")
		grant := s.line(0, "", "app create granted --no-rights")
		s.do("kms:CreateGrant", appInput{
			"KeyId": s.key, "GranteePrincipal": "arn:aws:iam::" + s.account + ":user/kmsd-app/granted", "Operations": []string{"Decrypt"},
			"Constraints": appInput{"EncryptionContextSubset": appInput{"tenant": "a"}},
		}, nil)
		s.wantWorking(false, grant)
		story := []string{
			`Last rotated +2000-01-01T`, `Last used +2000-01-01T\S+ \(GenerateDataKey\)`, `Grants +1\n`, `Not listed +files, disks or databases under this key\n`,
			`/checkout\n`, `/job \(encrypt\)\n`, `/granted \(decrypt; under conditions\)\n`,
		}
		s.line(0, "", "key show shop", story...)
		s.line(2, "no", "key delete shop", story...)
		s.line(0, "", "key show shop --json", `"lastRotation": \{\s+"date": "2000`, `"operation": "GenerateDataKey"`, `"count": 1\s`, `"principal": "\S+/checkout"`)
		s.line(0, "", "key create signer --type signing")
		s.wantAbsent(s.line(0, "", "key show signer"), "Not ", "Last rotated")

		s.as(s.kmsd(0, "user create audit --auditor"), func() {
			endpoint := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
			s.wantAbsent(s.line(0, "", "key show shop", story...), "Not checked", "/audit")
			s.line(0, "", "key list --json"+endpoint, `"lastRotation": "2000-01-01T`)
			s.line(0, "", "key list --sort lastRotation"+endpoint, `LAST ROTATED .*\n.*alias/shop .* 2000-01-01 +2000-01-01 .*\n.*alias/signer .* never +- `)
		})
	})
}

func TestKeyShowHasOneLineForWhatIsDenied(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		member := s.kmsd(0, "user create bob --no-rights")
		s.kmsd(0, "key share shop --user bob")
		s.as(member, func() {
			const line = `\nNot checked +aliases, rotation, last rotation, tags, shares, last use, who can use it, grants, callers, ` +
				`secrets, parameters, KMIP objects \(no permission\)\n`
			got := s.line(0, "", "key show shop", line)
			s.wantAbsent(got, "none", "never", "not authorized")
			if lines := strings.Count(got.out, "\n"); lines != 6 {
				t.Errorf("got %d lines, want 6:\n%s", lines, got.out)
			}
			s.line(0, "", "key show shop --json", `"lastUse": \{\s+"incomplete": "no permission`, `"canUse": \{\s+"items": \[\],\s+"incomplete"`)
		})
	})
}

func TestKeyShowHasValuesThatFollowAMovedAlias(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", "alias/shop")
		s.putParameter("/token", "alias/shop")
		s.all(0, "key alias shop old", "key create next")
		s.line(0, "yes", "key alias next shop --move", `Loses access +none\nStore the name +secret db\n +parameter /token\n`, "key move-values")
		s.line(2, "no", "key delete next", `Secrets +db\nParameters +/token\n`)
	})
}

func TestKeyDisableDoesNotWaitForAnyLookup(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		hanging := s.proxyThrough(func(action string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if action == "DescribeKey" || action == "DisableKey" {
				node.ServeHTTP(w, r)
				return
			}
			<-r.Context().Done()
		})
		start := time.Now()
		got := s.kmsd(0, "key disable shop --yes --endpoint "+hanging, "shop is disabled", "who can use it", "no answer in time")
		s.wantAbsent(got, "none", "never")
		if took := time.Since(start); took > 4*time.Second {
			t.Errorf("the command took %s of virtual time", took)
		}
		s.line(0, "", "key show shop", "State +Disabled")
	})
}

func TestKeyShowStopsCountingGrants(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		page := `{"Truncated":true,"NextMarker":"more","Grants":[{}` + strings.Repeat(",{}", 99) + `]}`
		endless := s.proxyThrough(func(action string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if action != "ListGrants" {
				node.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Content-Type", "application/x-amz-json-1.1")
			w.Header().Set("X-Amzn-Requestid", "1")
			_, _ = w.Write([]byte(page))
		})
		s.line(0, "", "key show shop --endpoint "+endless, `Grants +more than 1000\n`)
	})
}
