package kmsclient

import (
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// profileAdvice names the setting behind those errors of the SDK that have no type and do not name it.
var profileAdvice = []struct{ sign, advice string }{
	{"failed to find SSO session section", "The profile's sso_session must name a section [sso-session NAME] of the AWS config file."},
	{"partial credentials found", "A profile needs both aws_access_key_id and aws_secret_access_key, in the same file."},
	{"only one credential type", "Keep one of source_profile, credential_source, credential_process and web_identity_token_file."},
}

// explainProfile names the setting for which the SDK has refused to load a profile. It returns other errors unchanged.
func explainProfile(err error) error {
	if role, ok := errors.AsType[config.SharedConfigAssumeRoleError](err); ok {
		problem := "does not exist"
		if role.Err == nil {
			problem = "has no credentials"
		}
		return fmt.Errorf("source_profile names the profile %s, which %s", safetext.ShellWord(role.Profile), problem)
	}
	for _, known := range profileAdvice {
		if strings.Contains(err.Error(), known.sign) {
			return fmt.Errorf("%w\n%s", err, known.advice)
		}
	}
	return err
}
