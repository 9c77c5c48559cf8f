"""Decrypts with boto3 and its default retries, one call after another, in several independent clients.

Usage: reader.py ENDPOINT CLIENTS BASE64-CIPHERTEXT
It prints one JSON line for each call, and ends when its standard input does.
"""
import base64
import json
import os
import sys
import threading
import time

import boto3

endpoint, count, ciphertext = sys.argv[1], int(sys.argv[2]), base64.b64decode(sys.argv[3])


def call(number, client):
    began, error = time.time_ns(), ""
    try:
        client.decrypt(CiphertextBlob=ciphertext)
    except Exception as e:
        error = repr(e)
    line = json.dumps({"client": number, "began": began, "ended": time.time_ns(), "error": error})
    os.write(1, (line + "\n").encode())


def repeat(number, client):
    while True:
        time.sleep(0.1)
        call(number, client)


for number in range(count):
    client = boto3.client("kms", endpoint_url=endpoint)
    call(number, client)  # so that the clients connect in turn
    threading.Thread(target=repeat, args=(number, client), daemon=True).start()
sys.stdin.read()
