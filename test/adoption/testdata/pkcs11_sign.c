// Signs with a token's first private key, on one connection. For each number on standard input, it makes
// that many signatures and prints the last result. Usage: pkcs11_sign MODULE
#include <dlfcn.h>
#include <p11-kit/pkcs11.h>
#include <stdio.h>

int main(int argc, char **argv) {
  CK_FUNCTION_LIST *f;
  CK_SESSION_HANDLE session;
  CK_OBJECT_HANDLE key;
  CK_OBJECT_CLASS class = CKO_PRIVATE_KEY;
  CK_KEY_TYPE type;
  CK_ATTRIBUTE private = {CKA_CLASS, &class, sizeof class}, typeOf = {CKA_KEY_TYPE, &type, sizeof type};
  CK_ULONG count;
  CK_C_GetFunctionList load = argc == 2 ? dlsym(dlopen(argv[1], RTLD_NOW), "C_GetFunctionList") : NULL;
  if (!load || load(&f) || f->C_Initialize(NULL) || f->C_OpenSession(0, CKF_SERIAL_SESSION, NULL, NULL, &session) ||
      f->C_FindObjectsInit(session, &private, 1) || f->C_FindObjects(session, &key, 1, &count) ||
      f->C_GetAttributeValue(session, key, &typeOf, 1)) {
    return 1;
  }
  CK_RSA_PKCS_PSS_PARAMS pss = {CKM_SHA256, CKG_MGF1_SHA256, 32};
  CK_MECHANISM rsa = {CKM_RSA_PKCS_PSS, &pss, sizeof pss}, ecdsa = {CKM_ECDSA, NULL, 0};
  while (scanf("%lu", &count) == 1) {
    CK_RV result = CKR_OK;
    for (; count > 0 && result == CKR_OK; count--) {
      CK_BYTE digest[32] = {1}, signature[512];
      CK_ULONG size = sizeof signature;
      result = f->C_SignInit(session, type == CKK_RSA ? &rsa : &ecdsa, key);
      if (result == CKR_OK) {
        result = f->C_Sign(session, digest, sizeof digest, signature, &size);
      }
    }
    printf("%lu\n", result);
    fflush(stdout);
  }
  return 0;
}
