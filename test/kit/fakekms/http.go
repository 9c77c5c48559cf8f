package fakekms

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// ServeHTTP serves the three operations in AWS's JSON protocol, without authentication.
func (k *KMS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/x-amz-json-1.1")
	out, err := k.serve(r)
	var response any = map[string]any{"KeyId": out.KeyARN, "Plaintext": out.Plaintext, "CiphertextBlob": out.Ciphertext}
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		response = map[string]string{"__type": err.Error()}
	}
	_ = json.NewEncoder(w).Encode(response) // the client reports a broken response
}

func (k *KMS) serve(r *http.Request) (kmsclient.DataKey, error) {
	var in struct {
		KeyID                     string
		NumberOfBytes             int
		Plaintext, CiphertextBlob []byte
		EncryptionContext         map[string]string
	}
	if json.NewDecoder(r.Body).Decode(&in) != nil {
		return kmsclient.DataKey{}, errors.New("SerializationException")
	}
	switch r.Header.Get("X-Amz-Target") {
	case "TrentService.GenerateDataKey":
		return k.GenerateDataKey(r.Context(), in.KeyID, in.NumberOfBytes, in.EncryptionContext)
	case "TrentService.Encrypt":
		return k.Encrypt(r.Context(), in.KeyID, in.Plaintext, in.EncryptionContext)
	case "TrentService.Decrypt":
		return k.Decrypt(r.Context(), in.KeyID, in.CiphertextBlob, in.EncryptionContext)
	}
	return kmsclient.DataKey{}, errors.New("UnknownOperationException")
}
