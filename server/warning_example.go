package server

import (
	"bytes"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/service"
)

// fixDevSecret replaces the cluster instead of its root credential, without which kmsd dev does not start again.
const fixDevSecret = "env -u KMSD_ROOT_ACCESS_KEY_ID -u KMSD_ROOT_SECRET_ACCESS_KEY kmsd dev --data NEW-DIRECTORY"

// isExampleSecret reports whether a secret access key is one of those in AWS's documentation.
func isExampleSecret(secret []byte) bool { return bytes.HasSuffix(secret, []byte("EXAMPLEKEY")) }

// exampleSecretWarnings reports the root access keys that have AWS's example secret. Only kmsd dev lets anyone
// choose such a secret, and only for the operator account, but backups and joins carry it to other nodes.
// An inactive key counts, because it can be activated again.
func (n *Server) exampleSecretWarnings() (out []warning) {
	view := n.cluster.State().View()
	meta := view.Meta()
	if meta == nil {
		return nil
	}
	for _, key := range view.AccessKeys(meta.OperatorAccount, awstypes.PrincipalRoot, "") {
		if n.hasExampleSecret(key) {
			w := doctor.WarnExampleSecret.New(doctor.WarnExampleSecret.Title + ": anyone who can connect has full access with " + key.ID)
			out = append(out, withFix(w, n.cfg.exampleSecretFix()))
		}
	}
	return out
}

func (n *Server) hasExampleSecret(key *fsm.AccessKey) bool {
	secret, err := n.cluster.Keyring().Open(service.SecretPurpose, key.ID, key.Secret)
	defer kmscrypto.Wipe(secret)
	return err == nil && isExampleSecret(secret)
}

func (c *Config) exampleSecretFix() string {
	if c.InProcess {
		return fixDevSecret
	}
	return c.host().AsRoot("root-credential reset")
}
