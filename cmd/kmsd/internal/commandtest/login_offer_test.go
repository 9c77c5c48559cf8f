package commandtest

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// logInAs saves the root's login under a name.
func (s *appSite) logInAs(laptop *servedNode, profile string) {
	key := s.created.AccessKeyID + " " + s.created.SecretAccessKey
	got := laptop.runWithInput(key, "login", s.env["AWS_ENDPOINT_URL"], "--region", testRegion, "--ca-bundle", s.created.CAFile, "--profile", profile)
	s.wantPrinted(got, cli.ExitOK, "Saved the profile.*AWS CLI before 2.13 and boto3 before 1.28 call Amazon")
}

func TestErrorsAboutCredentialsOfferALogin(t *testing.T) {
	sweep.Long(t)
	withNetworkCustody(t, func(t *testing.T, s *appSite) {
		url := s.env["AWS_ENDPOINT_URL"]
		endpoint := " --endpoint " + url + " --ca-bundle " + s.created.CAFile
		for _, profile := range []string{"kmsd", "prod"} {
			laptop := s.newLaptop()
			s.logInAs(laptop, profile)
			laptop.addAWSProfile("work")
			flag := "--profile " + profile
			type offer struct {
				variables, line string
				code            int
				flags           string
			}
			offers := []offer{
				{"", "token create" + endpoint, cli.ExitUsage, flag},
				{"", "restore-agreement " + s.key + endpoint, cli.ExitUsage, flag},
				{"", "key list" + endpoint, cli.ExitUsage, flag},
				{"", "secret list" + endpoint, cli.ExitUsage, flag},
				{"", "console" + endpoint, cli.ExitUsage, flag},
				{"", "encrypt --key shop --region " + testRegion + endpoint, cli.ExitFailed, flag},
				{"", "secret list --profile work" + endpoint, cli.ExitRefused, flag},
				{"", "token create", cli.ExitUsage, "--endpoint " + url + " " + flag},
			}
			if profile == "prod" { // commands select the default login automatically, or name the variables that hide it
				offers = append(offers,
					offer{"", "restore-agreement " + s.key, cli.ExitUsage, "--endpoint " + url + " " + flag},
					offer{"", "secret list", cli.ExitUsage, flag},
					offer{"", "console", cli.ExitUsage, "--endpoint " + url + " " + flag},
					offer{"AWS_ENDPOINT_URL=" + url + "/", "whoami", cli.ExitUsage, flag},
					offer{keyForAWS, "whoami" + endpoint, cli.ExitRefused, flag},
					offer{keyForAWS, "members" + endpoint, cli.ExitRefused, flag},
				)
			}
			for _, c := range offers {
				got := laptop.runWithVariables(c.variables, "text", c.line)
				if got.code != c.code || !strings.HasSuffix(got.err, c.flags+"\n") || strings.Count(got.err, flag) != 1 {
					t.Errorf("%+v: got %+v", c, got)
				}
				if got := laptop.runWithVariables(c.variables, "text", c.line+" "+c.flags); got.code != cli.ExitOK {
					t.Errorf("%+v: got %+v with the offered flags", c, got)
				}
			}
		}
	})
}

func TestADefaultProfileWithMFAOffersALogin(t *testing.T) {
	withNetworkCustody(t, func(t *testing.T, s *appSite) {
		url := s.env["AWS_ENDPOINT_URL"]
		laptop := s.newLaptop()
		s.logInAs(laptop, "kmsd")
		laptop.addAWSProfile("work")
		path := laptop.env["AWS_CONFIG_FILE"]
		const withMFA = "\n[default]\nrole_arn = arn:aws:iam::123456789012:role/a\nsource_profile = work\nmfa_serial = a\n"
		mustWork(t, os.WriteFile(path, []byte(savedIn(path).out+withMFA), 0o600))
		for _, line := range []string{"secret list", "whoami", "key list", "members", "encrypt --key shop", "token create", "members --endpoint " + url} {
			got := laptop.runWithVariables("", "text", line)
			offer := regexp.MustCompile(`mfa_serial(?s:.*)login.*[Aa]dd:? (.*--profile kmsd)\n$`).FindStringSubmatch(got.err)
			if offer == nil {
				t.Errorf("%s: got %+v", line, got)
			} else if got := laptop.runWithVariables("", "text", line+" "+offer[1]); got.code != cli.ExitOK {
				t.Errorf("%s: got %+v with %s", line, got, offer[1])
			}
		}
		s.wantAbsent(laptop.run("secret", "list", "--endpoint", "https://"+s.freeAddr()), "--profile")
	})
}

func TestErrorsOfferNoUnsuitableLogin(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		url := s.env["AWS_ENDPOINT_URL"]
		endpoint := " --endpoint " + url + " --ca-bundle " + s.created.CAFile
		laptop := s.newLaptop()
		s.logInAs(laptop, "prod")
		laptop.addAWSProfile("revoked")
		laptop.addAWSProfile("aws")
		path := laptop.env["AWS_CONFIG_FILE"]
		others := "\n[profile revoked]\nendpoint_url = " + url + "\n[profile aws]\nendpoint_url = https://kms.us-east-1.amazonaws.com\n" +
			"[profile empty]\nendpoint_url = " + url + "\n"
		mustWork(t, os.WriteFile(path, []byte(savedIn(path).out+others), 0o600))
		ownKey := "AWS_ACCESS_KEY_ID=" + s.created.AccessKeyID + " AWS_SECRET_ACCESS_KEY=" + s.created.SecretAccessKey
		for why, c := range map[string][2]string{
			"another cluster":       {"", "secret list --endpoint https://" + s.freeAddr()},
			"another person":        {"", "secret list --profile revoked" + endpoint},
			"accepted credentials":  {ownKey, "secret get absent" + endpoint},
			"no need of any at all": {keyForAWS, "token create --data " + s.data},
		} {
			if got := laptop.runWithVariables(c[0], "", c[1]); got.code == cli.ExitOK || strings.Contains(got.err, "--profile prod") {
				t.Errorf("%s: got %+v", why, got)
			}
		}
		if got := laptop.run("secret", "list"); strings.Count(got.err, "For your login") != 2 {
			t.Errorf("got %+v, want only prod and revoked", got)
		}
	})
}

func TestARejectedKeyInVariablesOffersTheLogin(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		stale := keyForAWS + " AWS_CA_BUNDLE=" + s.created.CAFile + " AWS_REGION=" + testRegion + " AWS_ENDPOINT_URL=" + s.env["AWS_ENDPOINT_URL"]
		for _, profile := range []string{"kmsd", "prod"} {
			laptop := s.newLaptop()
			s.logInAs(laptop, profile)
			flag := " --profile " + profile
			for command, rest := range map[string]string{
				"whoami": "", "key list": "", "secret get db": "", "encrypt --key shop": "", "audit search": "", "run": " --env A=secret:db -- true",
			} {
				got := laptop.runWithVariables(stale, "text", command+rest)
				isOffered := strings.Contains(got.err, "To use your login for this endpoint instead, add"+flag+"\n")
				if !isOffered || strings.Contains(got.err, "with your rights") != (command == "run") {
					t.Errorf("%s: got %+v", command, got)
				}
				if command == "run" {
					continue // this kit cannot start programs
				}
				if got := laptop.runWithVariables(stale, "text", command+flag+rest); got.code != cli.ExitOK {
					t.Errorf("%s: got %+v with%s", command, got, flag)
				}
			}
		}
		other := s.newLaptop()
		s.logInAs(other, "kmsd")
		path := other.env["AWS_CONFIG_FILE"]
		elsewhere := strings.ReplaceAll(savedIn(path).out, s.env["AWS_ENDPOINT_URL"], "https://"+s.freeAddr())
		mustWork(t, os.WriteFile(path, []byte(elsewhere), 0o600))
		if got := other.runWithVariables(stale, "", "key list"); got.code != cli.ExitRefused || strings.Contains(got.err, "--profile") {
			t.Errorf("got %+v with a login for another cluster", got)
		}
	})
}

func TestARejectedLoginIsNotOffered(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		laptop := s.newLaptop()
		s.logInAs(laptop, "kmsd")
		path := laptop.env["AWS_SHARED_CREDENTIALS_FILE"]
		wrong := strings.ReplaceAll(savedIn(path).out, s.created.SecretAccessKey, "wrong")
		mustWork(t, os.WriteFile(path, []byte(wrong), 0o600))
		for _, line := range []string{"whoami", "key list", "audit search", "members", "console"} {
			if got := laptop.runWithVariables("", "", line); got.code != cli.ExitRefused || strings.Contains(got.err, "--profile") {
				t.Errorf("%s: got %+v", line, got)
			}
		}
	})
}
