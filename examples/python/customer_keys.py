"""Gives each customer a key. Usage: customer_keys.py add|encrypt|decrypt|erase CUSTOMER"""

import os
import sys

import boto3

PREFIX = "prod/pay/tenants/"
kms = boto3.client("kms", endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def add(alias: str) -> None:
    """Can be repeated. A crash or a simultaneous call can leave an unused key without a name."""
    try:
        key = kms.describe_key(KeyId=alias)["KeyMetadata"]
    except kms.exceptions.NotFoundException:
        key = kms.create_key(Tags=[{"TagKey": "kmsd:prefix", "TagValue": PREFIX}])["KeyMetadata"]
        try:
            kms.create_alias(AliasName=alias, TargetKeyId=key["KeyId"])
        except kms.exceptions.AlreadyExistsException:  # The other call's key is the customer's.
            key = kms.describe_key(KeyId=alias)["KeyMetadata"]
    if key["KeyState"] != "Enabled":
        sys.exit(key["KeyState"])
    kms.enable_key_rotation(KeyId=key["KeyId"])  # Yearly. A key that already rotates keeps its schedule.


def encrypt(alias: str) -> None:
    """Takes up to 4 KB. For more, see envelope.py."""
    sys.stdout.buffer.write(kms.encrypt(KeyId=alias, Plaintext=sys.stdin.buffer.read())["CiphertextBlob"])


def decrypt(alias: str) -> None:
    """Names the key, so that another customer's ciphertext is refused."""
    sys.stdout.buffer.write(kms.decrypt(KeyId=alias, CiphertextBlob=sys.stdin.buffer.read())["Plaintext"])


def erase(alias: str) -> None:
    """Needs --delete-keys, and --key to look up the name. Can be repeated until the key is destroyed."""
    key = kms.describe_key(KeyId=alias)["KeyMetadata"]
    if key["KeyState"] != "PendingDeletion":
        kms.schedule_key_deletion(KeyId=key["KeyId"], PendingWindowInDays=7)


command, customer = sys.argv[1:]
try:
    {"add": add, "encrypt": encrypt, "decrypt": decrypt, "erase": erase}[command](f"alias/{PREFIX}{customer}")
except kms.exceptions.ClientError as error:
    sys.exit(error.response["Error"]["Code"])
