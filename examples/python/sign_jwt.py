"""Prints a JWT that the P-256 key alias/jwt has signed, and that is valid for five minutes. Usage: sign_jwt.py SUBJECT"""

import base64
import hashlib
import json
import os
import sys
import time

import boto3
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

kms = boto3.client("kms", endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def sign(claims: dict[str, object]) -> str:
    # Sign with the key's ID, because the alias may move in between. A busy service can keep the ID for a minute.
    key_id = kms.describe_key(KeyId="alias/jwt")["KeyMetadata"]["KeyId"]
    header = {"alg": "ES256", "typ": "JWT", "kid": key_id}
    text = ".".join(encode(json.dumps(part).encode()) for part in (header, claims))
    digest = hashlib.sha256(text.encode()).digest()
    der = kms.sign(KeyId=key_id, Message=digest, MessageType="DIGEST", SigningAlgorithm="ECDSA_SHA_256")["Signature"]
    r, s = decode_dss_signature(der)  # KMS returns DER, but a JWT has the two numbers, in 32 bytes each.
    return text + "." + encode(r.to_bytes(32, "big") + s.to_bytes(32, "big"))


print(sign({"sub": sys.argv[1], "exp": int(time.time()) + 300}))
