package crypto

import "github.com/kmsd/kmsd/internal/awstypes"

// The memory use of opened keys, in units of 300 bytes. ML-DSA keeps the
// expanded matrix, and so uses about 100 KB.
var (
	privateWeights = map[awstypes.KeySpec]int{
		awstypes.RSA2048: 15, awstypes.RSA3072: 20, awstypes.RSA4096: 26,
		awstypes.ECCNistP256: 5, awstypes.ECCNistP384: 5, awstypes.ECCNistP521: 6, awstypes.ECCSecgP256K1: 2, awstypes.ECCNistEdwards25519: 2,
		awstypes.MLDSA44: 350, awstypes.MLDSA65: 350, awstypes.MLDSA87: 350,
		awstypes.MLKEM512: 19, awstypes.MLKEM768: 55, awstypes.MLKEM1024: 90,
	}
	publicWeights = map[awstypes.KeySpec]int{
		awstypes.RSA2048: 4, awstypes.RSA3072: 4, awstypes.RSA4096: 5,
		awstypes.ECCNistP256: 2, awstypes.ECCNistP384: 2, awstypes.ECCNistP521: 3, awstypes.ECCSecgP256K1: 2, awstypes.ECCNistEdwards25519: 1,
		awstypes.MLDSA44: 16, awstypes.MLDSA65: 18, awstypes.MLDSA87: 20,
		awstypes.MLKEM512: 15, awstypes.MLKEM768: 27, awstypes.MLKEM1024: 43,
	}
)

const macWeight = 4

func (k *PrivateKey) weight() int { return privateWeights[k.Spec()] }

func (k *PublicKey) weight() int { return publicWeights[k.Spec()] }

func (*MACKey) weight() int { return macWeight }
