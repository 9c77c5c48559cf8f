package pkcs11agent

import _ "github.com/kmsd/kmsd/test/kit/testhost" // hides the developer's settings
