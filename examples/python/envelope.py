"""Encrypts a message with a data key, and decrypts it again."""

import os

import boto3
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

KEY = "alias/orders"
kms = boto3.client("kms", endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def encrypt(context: dict[str, str], message: bytes) -> tuple[bytes, bytes, bytes]:
    """Returns what you store: the encrypted data key, a nonce and the ciphertext."""
    key = kms.generate_data_key(KeyId=KEY, KeySpec="AES_256", EncryptionContext=context)
    nonce = os.urandom(12)
    return key["CiphertextBlob"], nonce, AESGCM(key["Plaintext"]).encrypt(nonce, message, None)


def decrypt(context: dict[str, str], encrypted_key: bytes, nonce: bytes, ciphertext: bytes) -> bytes:
    key = kms.decrypt(KeyId=KEY, CiphertextBlob=encrypted_key, EncryptionContext=context)
    return AESGCM(key["Plaintext"]).decrypt(nonce, ciphertext, None)


order = {"order": "1042"}
stored = encrypt(order, b"hello")
print(decrypt(order, *stored).decode())
