package commandtest

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// wantNotes checks that a write has printed exactly this on standard error, and one line on standard output.
func (s *appSite) wantNotes(got result, notes string) {
	s.t.Helper()
	if got.err != notes || !regexp.MustCompile(`^(Stored|\S+ is at) .*\n$`).MatchString(got.out) {
		s.t.Errorf("got %+v, want the notes %q", got, notes)
	}
}

func TestSecretPutNamesAColleaguesFields(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("shop/")
		bob, carol := members[0], members[1]
		const put = "secret put shop/env --env-file -"
		var file string
		s.as(carol, func() {
			s.wantNotes(s.line(0, "API_KEY=leaked\nHOST=db\nLOG=info", put), "")
			file = s.line(0, "", "secret get shop/env --env").out
		})
		s.as(bob, func() {
			s.wantNotes(s.line(0, strings.Replace(file, "leaked", "fresh", 1), put), `Changed fields: "API_KEY"`+"\n")
		})
		s.as(carol, func() {
			edited := strings.Replace(file, "info", "debug", 1) + "NEW=1\n"
			s.line(2, edited, put, `would return the field "API_KEY" to an earlier value`)
			s.wantNotes(s.line(0, edited, put+" --replace"), `Changed fields: "API_KEY", "LOG"`+"\n"+`Added fields: "NEW"`+"\n")
			s.wantNotes(s.line(0, "", "secret rollback shop/env"), `Changed fields: "API_KEY", "LOG"`+"\n"+`Removed fields: "NEW"`+"\n")
			s.wantSecret("shop/env", `{"API_KEY":"fresh","HOST":"db","LOG":"info"}`)
			s.wantNotes(s.line(0, "", "secret rollback shop/env --to AWSCURRENT"), "")
		})
	})
}

func TestSecretRollbackWarnsOfARotatedField(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const warning = `warning: this changed the field "TOKEN", which the built-in function rotates`
		const file = "TOKEN=leaked\nLOG=info"
		endpoint := s.requireEndpointFlag()
		for name, schedule := range map[string]string{"once": "", "scheduled": " --every 30d"} {
			secret := " " + name + endpoint
			s.line(0, file, "secret put --env-file -"+secret)
			s.line(0, "", "secret rotate --field TOKEN"+schedule+secret)
			rotated := s.line(0, "", "secret get --env"+secret).out
			got := s.line(0, "", "secret rollback"+secret, `^.*\nChanged fields: "TOKEN"\n`, warning)
			s.wantAbsent(got, "leaked")
			s.pasteAfter(got, "undo this: ")
			s.line(0, "", "secret get --env"+secret, "^"+rotated+"$")
			s.wantNotes(s.line(0, strings.Replace(rotated, "info", "debug", 1), "secret put --env-file -"+secret), `Changed fields: "LOG"`+"\n")
			s.line(0, "", "secret rotate --off"+secret)
			s.wantNotes(s.line(0, file, "secret put --replace --env-file -"+secret), `Changed fields: "LOG", "TOKEN"`+"\n")
		}
		s.line(0, "LOG=info", "secret put new --env-file -"+endpoint)
		first := regexp.MustCompile(`(?m)^\S+-\S+`).FindString(s.line(0, "", "secret history new"+endpoint).out)
		s.line(0, "", "secret put new --field password --generate"+endpoint)
		s.line(0, "", "secret rotate new --every 30d"+endpoint)
		s.line(0, "", "secret rollback new"+endpoint, `this changed the field "password"`)
		s.line(0, "", "secret rollback new --to "+first+endpoint, `Removed fields: "password"`, "the next rotation will fail")
	})
}

func TestSecretRollbackWarnsOfARotatedPassword(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "leaked", "secret put db")
		s.line(0, "", "secret rotate db")
		rotated := s.line(0, "", "secret get db").out
		s.pasteAfter(s.line(0, "", "secret rollback db", "warning: this changed a password"), "undo this: ")
		s.wantSecret("db", rotated)
	})
}

func TestSecretWritesHideTheEndOfWrappedBase64(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const put = "secret put db --env-file -"
		const replace = put + " --replace"
		s.line(0, "KEY=old", put)
		for _, end := range []string{"SsKujJiW9bMjWdwJPAlcMw==", "SsKujJiW9bMjWdwJPAl="} {
			s.wantAbsent(s.line(0, "databaseUrl=\nKEY=firstline\n"+end, replace, `Added fields: \(one whose name.*\), "databaseUrl"`), "SsKu")
			s.wantAbsent(s.line(2, "KEY=old", put, `remove the fields \(one whose name.*\), "databaseUrl"`), "SsKu")
			s.wantAbsent(s.line(0, "KEY=old", replace, `Removed fields: \(one whose name.*\), "databaseUrl"`), "SsKu")
			s.wantAbsent(s.line(0, "", "secret rollback db", "Added fields"), "SsKu")
			s.line(0, "KEY=old", replace)
		}
	})
}

func TestSecretRollbackReadsTheReplacedVersionByID(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"A":"1"}`, "secret put db")
		likeALabel := "AWS" + strings.Repeat("1", 32)
		s.do("secretsmanager:PutSecretValue", appInput{"SecretId": "db", "SecretString": `{"A":"2"}`, "ClientRequestToken": likeALabel}, nil)
		s.wantNotes(s.line(0, "", "secret rollback db"), `Changed fields: "A"`+"\n")
	})
}

func TestSecretRollbackGivesUpAReadThatHangs(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"A":"1"}`, "secret put db")
		s.line(0, `{"A":"2"}`, "secret put db")
		const readOfReplaced = 5
		hanging := s.beforeCall(readOfReplaced, func() { time.Sleep(time.Minute) })
		start := time.Now()
		s.wantNotes(s.line(0, "", "secret rollback db"+hanging), "")
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("the rollback took %s of virtual time", took)
		}
		s.wantSecret("db", `{"A":"1"}`)
		time.Sleep(time.Minute) // lets the proxy finish
	})
}

func TestSecretWritesNameNothingThatTheyCannotRead(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"A":"1"}`, "secret put db")
		s.asUserDenied(`["secretsmanager:GetSecretValue"]`, func() {
			s.wantNotes(s.line(0, `{"A":"2","B":"2"}`, "secret put db"), "")
			s.wantAbsent(s.line(0, "", "secret rollback db", "could not check that version"), "fields")
		})
		s.wantSecret("db", `{"A":"1"}`)

		s.line(0, `{"A":"1"}`, "secret put other --key shop")
		s.createdKey("lost")
		s.line(0, `{"A":"2"}`, "secret put other --key lost")
		s.line(0, "", "key disable lost --yes")
		s.wantNotes(s.line(0, "", "secret rollback other"), "")
		s.wantSecret("other", `{"A":"1"}`)

		s.line(0, "text", "secret put plain")
		s.wantNotes(s.line(0, `{"A":"1"}`, "secret put plain --replace"), "")
		s.wantNotes(s.line(0, "", "secret rollback plain"), `Removed fields: "A"`+"\n")
	})
}

func TestSuggestedCommandsReachTheSameSecret(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const value, other = `{"password":"1"}`, " --region ap-south-1"
		s.line(0, value, "secret put db")
		s.line(0, "", "secret rotate db --every 30d")
		arn := regexp.MustCompile(`arn:[^"]+`).FindString(s.line(0, value, "secret put db --json"+other).out)
		endpoint := s.requireEndpointFlag()
		for _, secret := range []string{arn + endpoint, "db" + other + endpoint} {
			s.line(0, "", "secret rotate --every 30d "+secret)
			before := s.line(0, "", "secret get "+secret).out
			s.pasteAfter(s.line(0, "", "secret rollback "+secret), "undo this: ")
			s.line(0, "", "secret get "+secret, "^"+before+"$")
			s.pasteAfter(s.line(0, "", "secret put --remove-field password "+secret), "To end the schedule: ")
			s.line(0, "", "secret rollback "+secret)
			s.line(0, "", "secret get "+secret, "^"+before+"$")
			s.line(0, "", "secret list"+other+endpoint, `db .* -\n$`)
			s.line(0, "", "secret list"+endpoint, `db .* scheduled\n$`)
		}
	})
}
