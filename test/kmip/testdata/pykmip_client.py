"""Uses PyKMIP's client with the configuration file in the first argument.

"work" runs every job in each KMIP version, and prints the ID of a key that remains.
"locked ID" expects that key to be refused.
"""

import os
import sys

from cryptography.hazmat.primitives import padding, serialization
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from kmip.core import enums
from kmip.core.factories.attributes import AttributeFactory
from kmip.pie import objects
from kmip.pie.client import ProxyKmipClient
from kmip.pie.exceptions import KmipOperationFailure

AES = enums.CryptographicAlgorithm.AES
Mask = enums.CryptographicUsageMask
Reason = enums.ResultReason
Version = enums.KMIPVersion
MESSAGE = b"a message of more than one block"
attribute = AttributeFactory().create_attribute


def connect(version=None):
    return ProxyKmipClient(config_file=sys.argv[1], kmip_version=version)


def refused(reason, call, *args):
    try:
        call(*args)
    except KmipOperationFailure as failure:
        assert failure.reason == reason, failure
    else:
        raise AssertionError(f"{call.__name__} succeeded, want {reason}")


def attributes(client, uid):
    # Without names, the response has attributes that PyKMIP cannot decode, such as Original Creation Date.
    names = ["State", "Name", "Cryptographic Length"]
    return {a.attribute_name.value: a.attribute_value for a in client.get_attributes(uid, names)[1]}


def locate(client, name):
    return client.locate(attributes=[attribute(enums.AttributeType.NAME, name)])


def retire(client, uid):
    client.revoke(enums.RevocationReasonCode.CESSATION_OF_OPERATION, uid)
    client.destroy(uid)


def lifecycle(client):
    uid = client.create(AES, 256, name="volume")
    assert locate(client, "volume") == [uid]
    assert len(client.get(uid).value) == 32
    assert attributes(client, uid)["State"].value == enums.State.PRE_ACTIVE
    client.activate(uid)
    found = attributes(client, uid)
    assert found["State"].value == enums.State.ACTIVE
    assert found["Cryptographic Length"].value == 256
    assert found["Name"].name_value.value == "volume"
    assert set(client.get_attribute_list(uid)) >= set(found)
    refused(Reason.PERMISSION_DENIED, client.destroy, uid)
    retire(client, uid)
    assert locate(client, "volume") == []


def rename(client):
    uid = client.create(AES, 128, name="old")
    client.modify_attribute(uid, attribute=attribute(enums.AttributeType.NAME, "new"))
    assert (locate(client, "old"), locate(client, "new")) == ([], [uid])
    client.delete_attribute(uid, attribute_name="Name")
    assert locate(client, "new") == []
    client.destroy(uid)


def register(client):
    keys = [os.urandom(32), os.urandom(32)]  # both get PyKMIP's default name
    uids = [client.register(objects.SymmetricKey(AES, 256, key)) for key in keys]
    assert [client.get(uid).value for uid in uids] == keys


def truenas(client):
    """The calls with which TrueNAS stores a dataset's password."""
    secret = objects.SecretData(b"correct horse", enums.SecretDataType.PASSWORD, name="tank/photos")
    uid = client.register(secret)
    client.activate(uid)
    assert client.get(uid).value == b"correct horse"
    retire(client, uid)


def key_pair(client):
    uids = client.create_key_pair(
        enums.CryptographicAlgorithm.RSA, 2048, public_usage_mask=[Mask.VERIFY], private_usage_mask=[Mask.SIGN]
    )
    public = serialization.load_der_public_key(client.get(uids[0]).value)
    private = serialization.load_der_private_key(client.get(uids[1]).value, None)
    assert public.key_size == 2048
    assert private.public_key().public_numbers() == public.public_numbers()


def encrypt(client):
    uid = client.create(AES, 256, cryptographic_usage_mask=[Mask.ENCRYPT, Mask.DECRYPT])
    client.activate(uid)
    cbc = {
        "cryptographic_algorithm": AES,
        "block_cipher_mode": enums.BlockCipherMode.CBC,
        "padding_method": enums.PaddingMethod.PKCS5,
    }
    ciphertext, iv = client.encrypt(MESSAGE, uid, {**cbc, "random_iv": True})
    assert client.decrypt(ciphertext, uid, cbc, iv) == MESSAGE
    padder = padding.PKCS7(128).padder()
    local = Cipher(algorithms.AES(client.get(uid).value), modes.CBC(iv)).encryptor()
    assert ciphertext == local.update(padder.update(MESSAGE) + padder.finalize())
    return uid


def work():
    for version in Version.KMIP_1_0, Version.KMIP_1_1, Version.KMIP_1_2, Version.KMIP_1_3, Version.KMIP_1_4:
        with connect(version) as client:
            for job in lifecycle, rename, register, truenas:
                job(client)
    with connect() as client:
        refused(Reason.ITEM_NOT_FOUND, client.get, "no-such-object")
        key_pair(client)
        print(encrypt(client))


def locked(uid):
    with connect() as client:
        refused(Reason.PERMISSION_DENIED, client.get, uid)
        refused(Reason.PERMISSION_DENIED, client.create, AES, 256)


{"work": work, "locked": locked}[sys.argv[2]](*sys.argv[3:])
