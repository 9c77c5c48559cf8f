"""Gives each customer a key. Usage: customer_keys.py add|encrypt|decrypt CUSTOMER"""

import os
import sys

import boto3

PREFIX = "prod/pay/tenants/"
kms = boto3.client("kms", endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def add(alias: str) -> None:
    """Can be repeated. A crash or a simultaneous call can leave an unused key without a name."""
    try:
        state = kms.describe_key(KeyId=alias)["KeyMetadata"]["KeyState"]
        if state != "Enabled":
            sys.exit(state)
    except kms.exceptions.NotFoundException:
        key = kms.create_key(Tags=[{"TagKey": "kmsd:prefix", "TagValue": PREFIX}])
        try:
            kms.create_alias(AliasName=alias, TargetKeyId=key["KeyMetadata"]["KeyId"])
        except kms.exceptions.AlreadyExistsException:
            pass  # The other call's key is the customer's.


def encrypt(alias: str) -> None:
    """Takes up to 4 KB. For more, see envelope.py."""
    sys.stdout.buffer.write(kms.encrypt(KeyId=alias, Plaintext=sys.stdin.buffer.read())["CiphertextBlob"])


def decrypt(alias: str) -> None:
    """Names the key, so that another customer's ciphertext is refused."""
    sys.stdout.buffer.write(kms.decrypt(KeyId=alias, CiphertextBlob=sys.stdin.buffer.read())["Plaintext"])


command, customer = sys.argv[1:]
try:
    {"add": add, "encrypt": encrypt, "decrypt": decrypt}[command](f"alias/{PREFIX}{customer}")
except kms.exceptions.ClientError as error:
    sys.exit(error.response["Error"]["Code"])
