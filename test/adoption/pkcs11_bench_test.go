//go:build slow

package adoption

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// BenchmarkPKCS11Agent compares C programs that sign through the agent with as many clients of the AWS SDK for Go.
func BenchmarkPKCS11Agent(b *testing.B) {
	c, program := realcluster.Start(b, 3), buildSigningProgram(b)
	for spec, algorithm := range map[string]types.SigningAlgorithmSpec{"ECC_NIST_P256": "ECDSA_SHA_256", "RSA_2048": "RSASSA_PSS_SHA_256"} {
		c.Run("kmsd", "key", "create", spec, "--type", spec)
		socket := filepath.Join(testhost.SocketDir(b), "s")
		agent := realcluster.StartDaemon(b, c.Command("kmsd", "pkcs11-agent", "--key", spec, "--socket", socket))
		realcluster.Until(b, "the agent", func() bool { return strings.Contains(agent.Output(), "listening") })
		in := &kms.SignInput{KeyId: new("alias/" + spec), SigningAlgorithm: algorithm, MessageType: types.MessageTypeDigest, Message: make([]byte, 32)}
		for _, callers := range []int{1, 16} {
			clients, programs := make([]*kms.Client, callers), make([]*signingProgram, callers)
			for i := range callers {
				clients[i], programs[i] = c.KMS(), startSigningProgram(b, program, socket)
			}
			benchmarkCallers(b, fmt.Sprint(spec, "-by-", callers, "/direct"), callers, func(b *testing.B, caller, count int) {
				for range count {
					if _, err := clients[caller].Sign(b.Context(), in); err != nil {
						b.Error(err)
						return
					}
				}
			})
			benchmarkCallers(b, fmt.Sprint(spec, "-by-", callers, "/agent"), callers, func(b *testing.B, caller, count int) {
				if result := programs[caller].sign(count); result != 0 {
					b.Errorf("the program got %d", result)
				}
			})
		}
	}
}

// benchmarkCallers divides the signatures among some callers.
func benchmarkCallers(b *testing.B, name string, callers int, sign func(b *testing.B, caller, count int)) {
	b.Run(name, func(b *testing.B) {
		var all sync.WaitGroup
		for i := range callers {
			all.Go(func() { sign(b, i, (b.N+i)/callers) })
		}
		all.Wait()
	})
}
