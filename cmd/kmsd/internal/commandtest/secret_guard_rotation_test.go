package commandtest

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestSecretPutChangesNoRotatedField(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const put, oldFile = "secret put db --env-file -", "TOKEN=leaked\nLOG=info"
		s.line(0, oldFile, put)
		for range 10 { // the file's token is no longer among the compared versions
			s.line(0, "", "secret rotate db --field TOKEN")
		}
		rotated := s.line(0, "", "secret get db").out
		for _, flags := range []string{"", " --replace", " --replace --key shop"} {
			s.wantAbsent(s.line(3, oldFile, put+flags, `change or remove the field "TOKEN"`, "--field .*: kmsd secret edit db"), "leaked")
			s.line(3, "LOG=info", put+flags, `change or remove the field "TOKEN"`)
			s.line(3, "text", "secret put db"+flags, `change or remove the field "TOKEN"`)
			s.line(3, "", "secret put db"+s.valueFlag(`{"TOKEN":"leaked","LOG":"info"}`)+flags, `change or remove the field "TOKEN"`)
		}
		s.asUserDenied(`["secretsmanager:GetSecretValue"]`, func() { s.line(3, oldFile, put, "could not be read for a comparison") })
		s.wantSecret("db", rotated)

		newFile := strings.Replace(s.line(0, "", "secret get db --env").out, "info", "debug", 1)
		s.wantNotes(s.line(0, newFile, put), `Changed fields: "LOG"`+"\n")
		s.line(0, "reset", "secret put db --field TOKEN")
		s.wantSecret("db", `{"LOG":"debug","TOKEN":"reset"}`)
		s.line(0, "promoted", "secret put staging --field TOKEN")
		s.line(0, "", "secret put db --from staging --field TOKEN")
		s.wantSecret("db", `{"LOG":"debug","TOKEN":"promoted"}`)
	})
}

func TestSecretPutChangesNoRotatedPassword(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		endpoint := s.requireEndpointFlag()
		put := "secret put db" + endpoint
		s.line(0, "leaked", put)
		s.line(0, "", "secret rotate db --every 30d"+endpoint)
		rotated := s.line(0, "", "secret get db"+endpoint).out
		s.line(3, `{"password":"leaked"}`, put+" --replace", "rotates the whole value")
		refusal := s.line(3, "leaked", put+" --replace", "rotates the whole value")
		s.line(0, "", "secret get db"+endpoint, "^"+rotated+"$")
		s.wantNotes(s.line(0, rotated, put+" --key shop"), "")

		s.pasteAfter(refusal, "To get a new value: ")
		s.pasteAfter(refusal, "first end the rotation: ")
		s.line(0, "reset", put, storedSilently)
		s.line(0, "", "secret get db"+endpoint, "^reset$")
	})
}

func TestSecretPutChangesNothingThatAnEndpointRotates(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		failAt := s.registerRotator()
		const put, oldFile = "secret put db --replace", `{"user":"u","pw":"old"}`
		s.line(0, oldFile, put)
		s.line(0, "", "secret rotate db --function db --every 7d")
		rotated := s.line(0, "", "secret get db").out
		s.line(3, oldFile, put, "an endpoint rotates the secret", "--field")
		s.line(0, rotated, put, "already has")
		s.line(0, "reset", "secret put db --field pw")

		failAt.Store("testSecret") // the database may have the pending password
		s.line(1, "", "secret rotate db")
		pending := s.line(0, "", "secret get db --version AWSPENDING").out
		s.line(3, `{"user":"u","pw":"reset","host":"h"}`, put, "unfinished rotation")
		s.wantSecret("db", `{"user":"u","pw":"reset"}`)
		s.line(0, "", "secret get db --version AWSPENDING", "^"+pending+"$")
		s.line(0, "", "secret rotate db --off --discard")
		s.line(0, oldFile, put, "^Stored")
		time.Sleep(10 * time.Second) // until the endpoint has answered
	})
}

func TestSecretPutWarnsOfASimultaneousRotation(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const put, callAfterCheck = "secret put db --replace --env-file -", 3
		s.line(0, "password=old", put)
		s.scheduleRotation("db")
		racing := s.beforeCall(callAfterCheck, func() { s.line(0, "", "secret rotate db") })
		s.pasteAfter(s.line(0, "password=old\nLOG=info", put+racing, `this changed the field "password"`), "undo this: ")
		s.line(0, "", "secret get db --env", `^password=\w{32}\n$`)
	})
}
