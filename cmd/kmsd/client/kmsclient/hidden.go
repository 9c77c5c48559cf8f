package kmsclient

import "os"

// hiddenAdvice is for a command below kmsd run, where another login would not help.
const hiddenAdvice = "The AWS profiles are hidden, as kmsd run does for its program. Pass --keep-credentials to the kmsd run that starts this command."

// profilesHidden reports whether the environment is one from which kmsd run has withheld its credentials.
func (o Options) profilesHidden() bool {
	return o.Getenv("AWS_CONFIG_FILE") == os.DevNull && o.Getenv("AWS_SHARED_CREDENTIALS_FILE") == os.DevNull
}
