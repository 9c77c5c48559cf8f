package files_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// OpenSSL makes each key, so this also shows that the import keeps it.
func TestOpenSSLVerifiesSignatures(t *testing.T) {
	t.Parallel()
	c := realcluster.Start(t, 1)
	c.Run("sh", "-ec", `cd "$0"; seq 100000 >large; echo x >small
check() { name=$1 digest=$2; shift 2
	openssl "$@" >key.pem; openssl pkey -in key.pem -pubout >public.pem
	kmsd key import $name key.pem; kmsd sign --key $name -o sig large
	openssl dgst $digest -verify public.pem -signature sig large
	openssl dgst $digest -sign key.pem -out sig large; kmsd verify --key $name --signature sig large
}
check p256 -sha256 ecparam -genkey -name prime256v1
check p384 -sha384 ecparam -genkey -name secp384r1
check p521 -sha512 ecparam -genkey -name secp521r1
check k256 -sha256 genpkey -algorithm EC -pkeyopt ec_paramgen_curve:secp256k1
check rsa -sha256 genrsa -traditional 2048
openssl genpkey -algorithm ED25519 | kmsd key import ed -
kmsd key public ed >public.pem; kmsd sign --key ed -o sig small
openssl pkeyutl -verify -pubin -inkey public.pem -rawin -in small -sigfile sig`, t.TempDir())
}
