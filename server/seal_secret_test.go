package server_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/test/kit/testcluster"
)

// sealWithFile gives a node the settings of a key file.
func sealWithFile(t *testing.T, cfg *server.Config) {
	path := t.TempDir() + "/seal.key"
	file, err := seal.CreateFile(path)
	check(t, err)
	_, err = cluster.ChangeSeal(context.Background(), cfg.DataDir, cfg.Seal, func() (seal.Sealer, error) { return file, nil })
	check(t, err)
	settings := &config.Config{Data: cfg.DataDir, Seal: "file:" + path, SealOnSameDisk: true, SealInMemory: true}
	cfg.Seal = file
	cfg.Seals, err = settings.Seals()
	check(t, err)
	cfg.SetSettings(settings)
}

func TestPodWarnsWhileItsSecretIsLost(t *testing.T) {
	t.Parallel()
	var isLost atomic.Bool
	inPod := func(cfg *server.Config) {
		sealWithFile(t, cfg)
		cfg.RemovedDirs = cfg.DataDir + "/removed-*"
		cfg.SealSecret = "own-seal"
		cfg.CheckSealSecret = func(context.Context) error {
			if isLost.Load() {
				return errors.New("it was deleted")
			}
			return nil
		}
	}
	testcluster.Run(t, testcluster.Options{Size: 1, AdjustNode: inPod}, func(t *testing.T, c *testcluster.Cluster) {
		for _, lost := range []bool{false, true, false} {
			isLost.Store(lost)
			time.Sleep(12 * time.Second)
			c.NewKey(0)
			fixes := fmt.Sprint(mustIn(t, c, "kmsd", "GetStatus", obj{})["fixes"])
			for _, text := range []string{doctor.WarnSealFails.ID, "it was deleted", "Secret own-seal", "-- kmsd backup create -o - >"} {
				if strings.Contains(fixes, text) != lost {
					t.Errorf("the Secret is lost: %t, so want %q: %[1]t, in %[3]s", lost, text, fixes)
				}
			}
		}
	})
}
