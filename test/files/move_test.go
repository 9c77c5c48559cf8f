package files_test

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// A move has two clusters with the same account ID and Region, which are the profiles source and target.
type move struct {
	source, target cluster
	profiles       string // the path of the AWS configuration
}

func startMove(t testing.TB) move {
	m := move{source: cluster{realcluster.Start(t, 1)}, target: cluster{realcluster.Start(t, 1)}}
	m.profiles = writeFile(t, []byte(m.source.profile("source")+m.target.profile("target")))
	return m
}

func (c cluster) profile(name string) string {
	return fmt.Sprintf("[profile %s]\nendpoint_url = %s\nca_bundle = %s\nregion = %s\naws_access_key_id = %s\naws_secret_access_key = %s\n",
		name, c.Nodes[0].Endpoint, c.CAFile, realcluster.Region, c.AccessKeyID, c.SecretAccessKey)
}

func (m move) withProfiles(cmd *exec.Cmd) *exec.Cmd {
	cmd.Env = append(cmd.Env, "AWS_CONFIG_FILE="+m.profiles)
	return cmd
}

func TestSDKReadsAFileThroughoutAMoveAndBack(t *testing.T) {
	m := startMove(t)
	keys := map[cluster]string{m.source: m.source.NewKey("alias/shop"), m.target: m.target.NewKey("alias/shop")}
	s := sample{Keys: []string{keys[m.source]}, Context: map[string]string{"app": "shop"}, Suite: signedSuite, FrameLength: 4096, size: 5000}
	path := writeFile(t, m.source.newGoSDK(t).encrypt(t, s))
	opens := func(c cluster) {
		s.Keys = []string{keys[c]}
		c.newGoSDK(t).decrypt(t, s, readFile(t, path))
		wantBytes(t, "kmsd decrypt", succeed(t, c.Command("kmsd", "decrypt", path), nil), randomBytes(s.size))
	}
	moveFile := func(profile string, from, to cluster) {
		succeed(t, m.withProfiles(to.Command("kmsd", "rewrap", "--from-profile", profile, "--keep-other-keys", "--key", "shop", path)), nil)
		opens(from)
		opens(to)
		to.Run("kmsd", "rewrap", "--from-key", keys[from], "--from-key", keys[to], "--key", "shop", path)
		opens(to)
		fail(t, from.Command("kmsd", "decrypt", path), nil, "does not exist")
	}
	moveFile("source", m.source, m.target)
	moveFile("target", m.target, m.source)
}
