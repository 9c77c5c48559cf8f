package pkcs11agent

// These numbers and their names are from the PKCS #11 Base Specification 2.40.

// Return values.
const (
	ckrOK                      = 0x00
	ckrFunctionFailed          = 0x06
	ckrArgumentsBad            = 0x07
	ckrAttributeTypeInvalid    = 0x12
	ckrDataLenRange            = 0x21
	ckrFunctionNotSupported    = 0x54
	ckrKeyHandleInvalid        = 0x60
	ckrKeyTypeInconsistent     = 0x63
	ckrMechanismInvalid        = 0x70
	ckrMechanismParamInvalid   = 0x71
	ckrObjectHandleInvalid     = 0x82
	ckrOperationNotInitialized = 0x91
	ckrSessionCount            = 0xb1
	ckrSessionHandleInvalid    = 0xb3
	ckrBufferTooSmall          = 0x150
)

// Attributes.
const (
	ckaClass               = 0x000
	ckaToken               = 0x001
	ckaPrivate             = 0x002
	ckaLabel               = 0x003
	ckaValue               = 0x011
	ckaCertificateType     = 0x080
	ckaIssuer              = 0x081
	ckaSerialNumber        = 0x082
	ckaTrusted             = 0x086
	ckaCertificateCategory = 0x087
	ckaKeyType             = 0x100
	ckaSubject             = 0x101
	ckaID                  = 0x102
	ckaSensitive           = 0x103
	ckaEncrypt             = 0x104
	ckaDecrypt             = 0x105
	ckaWrap                = 0x106
	ckaUnwrap              = 0x107
	ckaSign                = 0x108
	ckaSignRecover         = 0x109
	ckaVerify              = 0x10a
	ckaVerifyRecover       = 0x10b
	ckaDerive              = 0x10c
	ckaModulus             = 0x120
	ckaModulusBits         = 0x121
	ckaPublicExponent      = 0x122
	ckaPublicKeyInfo       = 0x129
	ckaExtractable         = 0x162
	ckaModifiable          = 0x170
	ckaECParams            = 0x180
	ckaECPoint             = 0x181
	ckaAlwaysAuthenticate  = 0x202
)

// Classes and types of objects.
const (
	ckoCertificate = 1
	ckoPublicKey   = 2
	ckoPrivateKey  = 3
	ckkRSA         = 0
	ckkEC          = 3
	ckcX509        = 0
)

// Mechanisms, and the mask generation functions of PSS.
const (
	ckmRSAPKCS    = 0x0001
	ckmRSAX509    = 0x0003
	ckmRSAPKCSPSS = 0x000d
	ckmSHA256     = 0x0250
	ckmSHA384     = 0x0260
	ckmSHA512     = 0x0270
	ckmECDSA      = 0x1041
	ckgMGF1SHA256 = 2
	ckgMGF1SHA384 = 3
	ckgMGF1SHA512 = 4
)

// Flags of slots, tokens, sessions and mechanisms, and the states of sessions.
const (
	ckfTokenPresent     = 0x1
	ckfWriteProtected   = 0x2
	ckfTokenInitialized = 0x400
	ckfRWSession        = 0x2
	ckfSign             = 0x800
	ckfECPrimeField     = 0x100000
	ckfECNamedCurve     = 0x800000
	ckfECUncompress     = 0x1000000
	cksROPublicSession  = 0
	cksRWPublicSession  = 2
)
